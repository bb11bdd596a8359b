import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CheckpointFile } from '../../../src/broker/log/disk/checkpoint-file.ts';
import {
  HIGH_WATERMARK_CHECKPOINT,
  LEADER_EPOCH_CHECKPOINT,
  MANIFEST,
  offsetPrefix,
  PARTITION_METADATA,
  RECOVERY_POINT_CHECKPOINT,
} from '../../../src/broker/log/format/log-file-names.ts';
import { formatEpochs, parseEpochs } from '../../../src/broker/log/state/leader-epoch-file-cache.ts';
import type { MetadataImage } from '../../../src/broker/metadata/image/metadata-image.ts';
import { InternalTopic } from '../../../src/broker/metadata/topic-name.ts';
import { METADATA_DIRECTORY } from '../../../src/broker/quorum/metadata-log-names.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { type ClusterNode, type ClusterOptions, ClusterProcess } from '../processes/cluster-process.ts';
import { createTopic } from '../processes/cluster-process-admin.ts';
import { checkpointEntries } from '../logs/log-directory-files.ts';
import type { History } from './history.ts';
import { firstProducerIdOf, MetadataHistory } from './metadata-history.ts';
import { PartitionHistory, RECORDS_PER_BATCH } from './partition-history.ts';

/*
 * A cluster of processes that gets weeks older in seconds, because its history is written into the directories of its
 * stopped nodes. The files have Kafka's formats, so the nodes may be of any release or of Apache Kafka. It differs from a
 * real old cluster in this:
 *
 * - Retention keeps the whole metadata log, as if its limits were higher.
 * - Brokers keep their registrations, and the time stands still within a term.
 * - The segments of partitions come without indexes and producer snapshots, which the next start builds.
 */

export const OLD_TOPIC = 'orders';
export const OLD_PARTITIONS = 6;
export const ALL_TOPICS = [OLD_TOPIC, InternalTopic.CONSUMER_OFFSETS, InternalTopic.TRANSACTION_STATE];

const PROPERTIES = {
  'metadata.max.retention.ms': '-1',
  'metadata.max.retention.bytes': '-1',
  'transaction.state.log.num.partitions': '4',
};

/** An idle node needs less CPU time than this in a second. */
const IDLE_CPU_SECONDS = 0.055;
const QUIET_WITHIN_SECONDS = 120;

export class OldCluster {
  readonly cluster: ClusterProcess;
  /** The committed records that the histories have given to each partition. Their keys count from 0. */
  records = 0;

  private constructor(cluster: ClusterProcess) {
    this.cluster = cluster;
  }

  /** Returns a running cluster that has gone through `history`. It needs three brokers. */
  static async start(options: ClusterOptions, history: History): Promise<OldCluster> {
    const cluster = await ClusterProcess.create({
      ...options,
      properties: { ...PROPERTIES, ...options.properties },
    });
    try {
      await cluster.start();
      await createTopic(cluster, {
        name: OLD_TOPIC,
        partitions: OLD_PARTITIONS,
        configs: { 'retention.ms': '-1' },
      });
      for (const keyType of [0, 1]) {
        await cluster.eventually('a coordinator', 90_000, async client => {
          const found = await client.send(FIND_COORDINATOR, 3, {
            key: 'any',
            keyType,
          });
          return found.errorCode === 0 || undefined;
        });
      }
      await cluster.waitUntilHealthy(ALL_TOPICS);
      const old = new OldCluster(cluster);
      await old.age(history);
      await cluster.waitUntilHealthy(ALL_TOPICS);
      return old;
    } catch (error) {
      await cluster.dispose();
      throw error;
    }
  }

  /** Stops the running nodes, gives them `history`, and starts them again. The other nodes were away for that time. */
  async age(history: History): Promise<void> {
    const { nodes } = this.cluster;
    const present = nodes.filter(({ process }) => process.running);
    // A broker of Apache Kafka does not stop without the quorum, so it must be among the last nodes of the cluster.
    for (const { process } of present.toReversed()) await process.stop();
    const endMs = Date.now();
    const folders = present.map(({ process }) => join(process.dataDirectory, METADATA_DIRECTORY));
    const logs = folders.map(folder => ({ folder, log: new MetadataHistory(folder) }));
    const { folder, log } = logs.toSorted(
      (a, b) => b.log.epoch - a.log.epoch || b.log.offset - a.log.offset,
    )[0]!;
    this.agePartitions(log.image, present, history, endMs);
    const voterIds = nodes.filter(({ roles }) => roles.includes('controller')).map(({ id }) => id);
    log.append(
      history,
      endMs,
      present.map(({ id }) => id),
      voterIds,
    );
    for (const other of folders) if (other !== folder) copyMetadataLog(folder, other);
    this.records += history.batches * RECORDS_PER_BATCH;
    await Promise.all(present.map(({ process }) => process.start()));
    await this.untilQuiet();
  }

  /** Waits until the running nodes are idle: they have done the work that a real cluster does during its history. */
  async untilQuiet(): Promise<void> {
    const running = this.cluster.nodes.filter(({ process }) => process.running);
    const used = () => running.map(({ process }) => process.cpuSeconds());
    for (let seconds = 0; seconds < QUIET_WITHIN_SECONDS; seconds++) {
      const before = used();
      await sleep(1_000);
      if (used().every((each, slot) => each - before[slot]! < IDLE_CPU_SECONDS)) return;
    }
    throw new Error(`the nodes are still busy after ${QUIET_WITHIN_SECONDS} s`);
  }

  private agePartitions(
    image: MetadataImage,
    present: readonly ClusterNode[],
    history: History,
    endMs: number,
  ): void {
    const brokers = present.filter(({ roles }) => roles.includes('broker'));
    const ends = new Map(brokers.map(({ id, process }) => [id, endsIn(process.dataDirectory)]));
    for (const { name: topic, partitions } of image.topics.topics()) {
      partitions.forEach(({ replicas, leaderEpoch }, partition) => {
        const holders = brokers.filter(({ id }) => replicas.includes(id));
        const key = `${topic} ${partition}`;
        const [end = 0, ...others] = new Set(holders.map(({ id }) => ends.get(id)!.get(key) ?? 0));
        if (others.length > 0)
          throw new Error(`the replicas of ${topic}-${partition} differ: stop its clients first`);
        const start = {
          topic,
          partition,
          partitionCount: partitions.length,
          offset: end || history.firstOffset,
          leaderEpoch,
          producerId: firstProducerIdOf(image),
          firstKey: this.records,
        };
        const added = new PartitionHistory(start, history, endMs);
        if (added.batches.length === 0) return;
        for (const { id, process } of holders) {
          addSegment(join(process.dataDirectory, `${topic}-${partition}`), added, end === 0);
          ends.get(id)!.set(key, added.offset);
        }
      });
    }
    for (const { id, process } of brokers) {
      const content = CheckpointFile.format([...ends.get(id)!].map(([key, end]) => `${key} ${end}`));
      for (const name of [RECOVERY_POINT_CHECKPOINT, HIGH_WATERMARK_CHECKPOINT])
        writeFileSync(join(process.dataDirectory, name), content);
      rmSync(join(process.dataDirectory, 'clean-stop-checkpoint'), { force: true });
    }
  }
}

/** The end of each log of a broker that has stopped cleanly, by `topic partition`. */
function endsIn(dataDirectory: string): Map<string, number> {
  const entries = checkpointEntries(readFileSync(join(dataDirectory, RECOVERY_POINT_CHECKPOINT)));
  return new Map(entries.map(line => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ')[2])]));
}

function addSegment(folder: string, { batches, epochs }: PartitionHistory, isEmpty: boolean): void {
  const { startOffset } = epochs[0]!;
  const prefix = offsetPrefix(startOffset);
  for (const name of readdirSync(folder)) {
    const isOfEmptySegment = name.startsWith(prefix) && !name.endsWith('.snapshot');
    if (isEmpty ? name !== PARTITION_METADATA : name === MANIFEST || isOfEmptySegment)
      rmSync(join(folder, name));
  }
  writeFileSync(join(folder, `${prefix}.log`), Buffer.concat(batches));
  const path = join(folder, LEADER_EPOCH_CHECKPOINT);
  const earlier = existsSync(path) ? parseEpochs(readFileSync(path), path) : [];
  writeFileSync(path, formatEpochs([...earlier.filter(each => each.startOffset < startOffset), ...epochs]));
}

/** Replaces the log in `to`. A broker's `topic-history` is its own. */
function copyMetadataLog(from: string, to: string): void {
  const filesOf = (folder: string) => readdirSync(folder).filter(name => name !== 'topic-history');
  for (const name of filesOf(to)) rmSync(join(to, name));
  for (const name of filesOf(from)) copyFileSync(join(from, name), join(to, name));
}
