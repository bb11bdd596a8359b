import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { TargetName } from '../../support/processes/broker-target.ts';
import { activeSegmentStart, cleanedUpTo } from '../../support/logs/log-directory-files.ts';
import type { BulkClient } from './bulk-client.ts';
import { type DrawnPartition, PRODUCER_IDS } from './drawn-partition.ts';
import { CHECKPOINT_MS, type Files, type NodeFolder, readFiles } from './node-folder.ts';

/** The cleanup policy of each topic, at first and in the end. */
const POLICIES: Readonly<Record<string, readonly [string, string]>> = {
  plain: ['delete', 'delete'],
  trimmed: ['delete', 'delete'],
  transactional: ['delete', 'delete'],
  compacted: ['compact', 'compact'],
  'compacted-transactional': ['compact', 'compact'],
  'once-compacted': ['compact', 'delete'],
  'newly-compacted': ['delete', 'compact'],
};
export const TOPICS = Object.keys(POLICIES);

const SEGMENT_BYTES = 3_000;
/** No log is dirtier than this. The cleaner runs only when it is told to, so it explains no missing batch. */
const CLEANER_OFF = { 'min.cleanable.dirty.ratio': '1' };
const CLEANER_ON = { 'min.cleanable.dirty.ratio': '0' };

/** The brokers that write a directory one after the other, and how the last one ends. */
export interface Plan {
  readonly writers: readonly [TargetName, TargetName, TargetName];
  readonly ending: 'stop' | 'kill';
  /** Whether Odradek, as the last writer, syncs each write. No fault can tear those bytes then. */
  readonly isDurable?: boolean;
}

/** The files of each partition by its name, and the checkpoints of each log directory by its path. */
export type Snapshot = ReadonlyMap<string, Files>;

export interface Snapshots {
  /** From before the first compaction. */
  readonly early: Snapshot;
  /** From the clean stop before the last writer, so all of these bytes were synced. */
  readonly late: Snapshot;
}

export const isCheckpoint = (name: string): boolean => name.endsWith('-checkpoint');

/** Fills the partitions in three leader epochs. The second writer compacts twice, which merges segments. */
export async function writeHistory(
  node: NodeFolder,
  partitions: readonly DrawnPartition[],
  { writers, ending, isDurable }: Plan,
): Promise<Snapshots> {
  const snapshot = (): Snapshot =>
    new Map([
      ...partitions.map(({ name }) => [name, readFiles(node.folderOf(name))] as const),
      ...node.logDirectories.map(path => [path, readFiles(path, isCheckpoint)] as const),
    ]);
  let client = await node.start(writers[0]);
  for (const topic of TOPICS) {
    await client.createTopic(topic, partitions.filter(each => each.topic === topic).length, {
      'cleanup.policy': POLICIES[topic]![0],
      'internal.segment.bytes': String(SEGMENT_BYTES),
      ...CLEANER_OFF,
    });
  }
  await write(client, partitions, 14);
  await node.end(ending);
  const early = snapshot();

  client = await node.start(writers[1]);
  const compacted = partitions.filter(({ topic }) => POLICIES[topic]![0] === 'compact');
  for (const steps of [3, 8]) {
    await write(client, partitions, steps);
    await compact(node, client, compacted);
  }
  const trimmed = partitions.filter(({ topic }) => topic === 'trimmed');
  for (const partition of trimmed) partition.deletedBelow = partition.random.below(partition.records.size);
  await client.deleteRecords(trimmed);
  for (const topic of TOPICS) await client.configure(topic, { 'cleanup.policy': POLICIES[topic]![1] });
  await node.end('stop');
  const late = snapshot();

  client = await node.start(writers[2], isDurable === true ? {} : { 'log.durability': 'page-cache' });
  await write(client, partitions, 7);
  await sleep(2 * CHECKPOINT_MS);
  // Half of the logs end above their checkpointed high watermark.
  await write(
    client,
    partitions.filter(({ random }) => random.chance(0.5)),
    2,
  );
  await node.end(ending);
  return { early, late };
}

/** Writes `steps` batches to each partition, and markers between them. */
async function write(
  client: BulkClient,
  partitions: readonly DrawnPartition[],
  steps: number,
): Promise<void> {
  await client.startOffsets(partitions);
  const producerIds = [undefined, ...PRODUCER_IDS];
  for (let step = 0; step < steps; step++) {
    const drawn = partitions.map(({ topic, random }) =>
      topic.endsWith('transactional') ? random.pick(producerIds) : undefined,
    );
    for (const producerId of producerIds) {
      const some = partitions.filter((_, index) => drawn[index] === producerId);
      expect((await client.produce(some, producerId)).size, 'acknowledged batches').toBe(some.length);
      if (producerId === undefined) continue;
      for (const isCommit of [false, true])
        await client.endTransactions(
          partitions.filter(({ random }) => random.chance(0.2)),
          producerId,
          isCommit,
        );
    }
  }
}

async function compact(
  node: NodeFolder,
  client: BulkClient,
  partitions: readonly DrawnPartition[],
): Promise<void> {
  // An open transaction would hold up the cleaner.
  for (const producerId of PRODUCER_IDS) await client.endTransactions(partitions, producerId, true);
  const topics = new Set(partitions.map(({ topic }) => topic));
  for (const topic of topics) await client.configure(topic, CLEANER_ON);
  const isDirty = ({ name, topic, index }: DrawnPartition): boolean => {
    const directory = node.logDirectoryOf(name);
    return Math.max(0, cleanedUpTo(directory, topic, index)) < activeSegmentStart(directory, topic, index);
  };
  await expect
    .poll(() => partitions.find(isDirty)?.name, { interval: 200, timeout: 180_000 })
    .toBeUndefined();
  for (const topic of topics) await client.configure(topic, CLEANER_OFF);
}
