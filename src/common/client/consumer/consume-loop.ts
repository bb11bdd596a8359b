import { add64 } from '../../base/int64.ts';
import { isRetriable, KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { GroupMember, isRebalance, type MemberOptions } from './group-member.ts';
import type { ReadRecord } from './fetched-records.ts';
import { LATEST, type Position, positionsAt } from '../cluster/list-offsets.ts';
import type { PartitionWatch } from './partition-watch.ts';
import { type ReaderOptions, RecordReader } from './record-reader.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { commitOffsets, committedOffsets } from '../cluster/group-offsets.ts';

/** The callbacks and options of a loop that consumes records. */
export interface ConsumeOptions extends ReaderOptions {
  /**
   * Called with the records of one poll, in order. Resolves to the number of records that it has processed; fewer than
   * all ends the loop. If it rejects, no more offsets are committed, because earlier records may be lost too, as in a
   * pipe without a reader.
   */
  readonly take: (records: readonly ReadRecord[]) => Promise<number>;
  /** Called before each poll. True ends the loop. */
  readonly isOver: () => boolean;
  /** If set, partitions that are created later are read too. The caller must have called its `look` once. */
  readonly watch?: PartitionWatch | undefined;
}

/** The options for consuming as a member of a group. */
export interface GroupConsumeOptions extends ConsumeOptions, MemberOptions {
  /** Whether the offsets of processed records are committed. Default: true. */
  readonly commits?: boolean;
  readonly commitPeriodMs?: number;
  /** Called when partitions are assigned to this member; `onRevoked` when they are revoked. */
  readonly onAssigned?: (partitions: readonly TopicPartition[]) => void;
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void;
  readonly onCommitted?: (positions: readonly Position[]) => void;
}

/** The longest poll. It limits how late the loop notices `isOver`. */
const WAIT_MS = 250;
const COMMIT_MS = 5_000;

/** Consumes partitions from the given positions, without a group. */
export async function consumePartitions(
  client: ClusterClient,
  positions: readonly Position[],
  options: ConsumeOptions & { readonly afterPoll?: (positions: readonly Position[]) => boolean },
): Promise<void> {
  let reader = new RecordReader(client, positions, options);
  while (!options.isOver()) {
    const added = (await options.watch?.lookIfDue()) ?? [];
    if (added.length > 0) {
      // Read a new partition from offset 0: all its records are new. If the first are deleted, `reset` applies.
      const starts = added.map(({ topic, partition }) => ({ topic, partition, offset: 0 }));
      reader = new RecordReader(client, [...reader.next, ...starts], options);
    }
    const records = await reader.poll(WAIT_MS);
    if ((await options.take(records)) < records.length) return;
    if (options.afterPoll?.(reader.next) === true) return;
  }
}

/**
 * Consumes topics as a member of a group. It starts at the committed offsets, or at `options.reset` if there are none.
 * It commits every few seconds and at the end, unless `commits` is false.
 */
export async function consumeInGroup(
  client: ClusterClient,
  group: string,
  topics: readonly string[],
  options: GroupConsumeOptions,
): Promise<void> {
  const member = new GroupMember(client, group, options);
  let isEnough = false;
  try {
    while (!isEnough && !options.isOver()) {
      const partitions = await member.join(options.watch?.topics ?? topics);
      options.onAssigned?.(partitions);
      const positions = await startOf(client, group, partitions, options);
      isEnough = await consumeGeneration(client, group, member, positions, options);
      options.onRevoked?.(partitions);
    }
  } catch (error) {
    // Unless the cluster is unavailable, leave, so that the group need not wait for the session timeout.
    if (!(error instanceof KafkaError && isRetriable(error.code))) await member.leave().catch(ignoreRefusal);
    throw error;
  }
  await member.leave();
}

/** Consumes during one generation. Resolves to false when a rebalance is needed, and to true when the loop ends. */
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
      const records = await reader.poll(WAIT_MS).catch(async error => {
        // A failed read, as at an unreadable batch, does not affect the records that were processed before it.
        await commit().catch(ignoreRefusal);
        throw error;
      });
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
    // The commit succeeds until the next generation starts. If it fails, the next owner reads these records again.
    await commit().catch(ignoreRefusal);
    return false;
  }
}

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}

/** The position after the last of `records` in each partition. */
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
  options: ReaderOptions,
): Promise<Position[]> {
  const committed = await committedOffsets(client, group);
  const known = partitions.flatMap(({ topic, partition }) => {
    const found = committed.get(partitionKey(topic, partition));
    return found === undefined ? [] : [{ topic, partition, offset: found.offset }];
  });
  const others = partitions.filter(({ topic, partition }) => !committed.has(partitionKey(topic, partition)));
  return [...known, ...(await positionsAt(client, others, options.reset ?? LATEST, options))];
}
