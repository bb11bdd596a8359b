import { add64 } from '../../base/int64.ts';
import { KafkaError } from '../../protocol/errors.ts';
import { prepareCodecs } from '../../compression/codecs.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { GroupMember, isRebalance, type MemberOptions } from './group-member.ts';
import type { ReadRecord } from './fetched-records.ts';
import { type EARLIEST, LATEST, type Position, positionsAt } from '../cluster/list-offsets.ts';
import type { PartitionWatch } from './partition-watch.ts';
import { type ReaderOptions, RecordReader } from './record-reader.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { commitOffsets, committedOffsets } from '../cluster/group-offsets.ts';

/** How records are taken from a cluster until somebody has enough. */
export interface ConsumeOptions extends ReaderOptions {
  /**
   * Called with the records of one answer, in order. Resolves to how many were taken; fewer than all end it. If it
   * rejects, nothing more is committed: a pipe whose reader has gone may have dropped earlier records too.
   */
  readonly take: (records: readonly ReadRecord[]) => Promise<number>;
  /** Called before each look for records: whether to end now. */
  readonly isOver: () => boolean;
  /** Given: partitions that it finds later are read too. It must have had its first look. */
  readonly watch?: PartitionWatch | undefined;
}

/** The same as a member of a group. */
export interface GroupConsumeOptions extends ConsumeOptions, MemberOptions {
  /** What was taken is committed; default true. */
  readonly commits?: boolean;
  readonly commitPeriodMs?: number;
  /** Called when the group has given partitions to this member, and when it takes them back. */
  readonly onAssigned?: (partitions: readonly TopicPartition[]) => void;
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void;
  readonly onCommitted?: (positions: readonly Position[]) => void;
}

/** A wait for records may be as long as it takes to notice that it is over. */
const WAIT_MS = 250;
const COMMIT_MS = 5_000;

/** Reads partitions from positions on. */
export async function consumePartitions(
  client: ClusterClient,
  positions: readonly Position[],
  options: ConsumeOptions & { readonly afterPoll?: (positions: readonly Position[]) => boolean },
): Promise<void> {
  await prepareCodecs();
  let reader = new RecordReader(client, positions, options);
  while (!options.isOver()) {
    const added = (await options.watch?.lookIfDue()) ?? [];
    if (added.length > 0) {
      // All records of a new partition are newer than the start of the reader. If the first of them are gone, `reset` counts.
      const starts = added.map(({ topic, partition }) => ({ topic, partition, offset: 0 }));
      reader = new RecordReader(client, [...reader.next, ...starts], options);
    }
    const records = await reader.poll(WAIT_MS);
    if ((await options.take(records)) < records.length) return;
    if (options.afterPoll?.(reader.next) === true) return;
  }
}

/**
 * Reads topics as a member of a group: from where the group has got to, or from `options.reset` on where it has not
 * begun. What was taken is committed every few seconds and at the end, unless `commits` is false.
 */
export async function consumeInGroup(
  client: ClusterClient,
  group: string,
  topics: readonly string[],
  options: GroupConsumeOptions,
): Promise<void> {
  await prepareCodecs();
  const member = new GroupMember(client, group, options);
  let isEnough = false;
  try {
    while (!isEnough && !options.isOver()) {
      const partitions = await member.join(options.watch?.topics ?? topics);
      options.onAssigned?.(partitions);
      const positions = await startOf(client, group, partitions, options.reset ?? LATEST);
      isEnough = await consumeGeneration(client, group, member, positions, options);
      options.onRevoked?.(partitions);
    }
  } catch (error) {
    // The tool has failed, not the cluster: the group need not wait for the end of this member's session.
    if (!(error instanceof KafkaError)) await member.leave().catch(ignoreRefusal);
    throw error;
  }
  await member.leave();
}

/** Reads until the group changes, or all that was wanted is there: then it resolves to true. */
async function consumeGeneration(
  client: ClusterClient,
  group: string,
  member: GroupMember,
  positions: readonly Position[],
  options: GroupConsumeOptions,
): Promise<boolean> {
  const reader = new RecordReader(client, positions, options);
  const taken = new Map<string, Position>(
    positions.map(each => [partitionKey(each.topic, each.partition), each]),
  );
  const committed = new Map(taken);
  const commit = async (): Promise<void> => {
    const changed = [...taken].filter(([key, position]) => committed.get(key) !== position);
    if (options.commits === false || changed.length === 0) return;
    await commitOffsets(
      client,
      group,
      changed.map(([, position]) => position),
      member.identity,
    );
    for (const [key, position] of changed) committed.set(key, position);
    options.onCommitted?.(changed.map(([, position]) => position));
  };
  const { clock } = client.runtime;
  const periodMs = options.commitPeriodMs ?? COMMIT_MS;
  let commitAtMs = clock.monotonicMs() + periodMs;
  try {
    while (!options.isOver()) {
      if (((await options.watch?.lookIfDue()) ?? []).length > 0) {
        await commit();
        return false;
      }
      await member.heartbeat();
      const records = await reader.poll(WAIT_MS);
      const count = await options.take(records);
      for (const position of count < records.length ? afterRecords(records.slice(0, count)) : reader.next) {
        const key = partitionKey(position.topic, position.partition);
        if (taken.get(key)?.offset !== position.offset) taken.set(key, position);
      }
      if (count < records.length) break;
      if (clock.monotonicMs() >= commitAtMs) {
        await commit();
        commitAtMs = clock.monotonicMs() + periodMs;
      }
    }
    await commit();
    return true;
  } catch (error) {
    if (!isRebalance(error)) throw error;
    // The group still takes the offsets of the generation that ends; after that, another member reads again from there.
    await commit().catch(ignoreRefusal);
    return false;
  }
}

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}

/** Where partitions go on after the last of `records`. */
function afterRecords(records: readonly ReadRecord[]): Position[] {
  const positions = new Map<string, Position>();
  for (const { topic, partition, offset } of records) {
    positions.set(partitionKey(topic, partition), { topic, partition, offset: add64(offset, 1) });
  }
  return [...positions.values()];
}

async function startOf(
  client: ClusterClient,
  group: string,
  partitions: readonly TopicPartition[],
  reset: typeof EARLIEST | typeof LATEST,
): Promise<Position[]> {
  const committed = await committedOffsets(client, group);
  const known = partitions.flatMap(({ topic, partition }) => {
    const found = committed.get(partitionKey(topic, partition));
    return found === undefined ? [] : [{ topic, partition, offset: found.offset }];
  });
  const others = partitions.filter(({ topic, partition }) => !committed.has(partitionKey(topic, partition)));
  return [...known, ...(await positionsAt(client, others, reset))];
}
