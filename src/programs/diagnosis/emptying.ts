import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { add64, type Int64, max64, min64, type Offset, sub64 } from '../../common/base/int64.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { deleteRecords } from '../../common/client/admin/delete-records.ts';
import type { TopicState } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, listOffsets } from '../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { SCHEMAS_TOPIC } from '../../common/schemas/topic/topic-records.ts';
import { refuseCopy } from './copies.ts';
import { counted } from './counted.ts';
import { ifGiven, orRefusal } from './refusals.ts';
import { someOf } from './some-of.ts';
import { waitingOffsets } from './waiting-offsets.ts';

/** A new partition, or one in an election, gets this long to find its leader. */
const LEADER_WAIT_MS = 5_000;

/** The offsets of a partition. Those from `start` to before `cut` are deleted. */
export interface Cut extends TopicPartition {
  readonly start: Offset;
  /** It is below `end` if a transaction is open. Deleting the beginning of that transaction would tear it apart. */
  readonly cut: Offset;
  readonly end: Offset;
}

/** The plan to empty a topic. */
export interface Emptying {
  readonly topic: TopicState;
  readonly cuts: readonly Cut[];
  /** The number of offsets to delete. Compaction and transaction markers make the number of records smaller. */
  readonly offsets: Int64;
  /** Whether records may be waiting for `delivery.delay.ms`. */
  readonly isDelayed: boolean;
  /** Whether later records are meant to stay. */
  readonly isPartial: boolean;
  readonly warnings: readonly string[];
}

/**
 * Changes nothing. The records from `before` on stay. Rejects with `ToolError` if the topic cannot be emptied, and
 * `KafkaError` if a leader is away.
 */
export async function planEmptying(
  client: ClusterClient,
  topic: TopicState,
  before?: Offset,
): Promise<Emptying> {
  const { name } = topic;
  if (topic.isInternal || name === InternalTopic.REMOTE_LOG_METADATA || name === SCHEMAS_TOPIC)
    throw new ToolError(`The cluster keeps its own state in ${name}, so that topic cannot be emptied.`);
  await refuseCopy(client, name);
  const keys = ['cleanup.policy', 'remote.storage.enable', 'delivery.delay.ms'];
  const entries = (await ifGiven(describeConfigs(client, ConfigType.topic, [name], { keys })))?.get(name);
  const [policy, tiered, delay] = keys.map(key =>
    entries?.find(each => each.name === key)?.value?.toLowerCase(),
  );
  if (policy?.includes('compact') && !policy.includes('delete')) {
    throw new ToolError(
      `Topic ${name} is compacted, and brokers refuse to empty such a topic. Write a tombstone for each key, or set ` +
        'cleanup.policy=compact,delete first. With that policy, retention.ms and retention.bytes delete records too.',
    );
  }
  const whole = await cutsOf(client, topic);
  const cuts = whole.map(each => ({ ...each, cut: max64(each.start, min64(each.cut, before ?? each.cut)) }));
  const waiting = (await waitingOffsets(client, [topic]))(topic);
  const isDelayed = waiting === null ? Number(delay) > 0 : waiting > 0;
  const held = whole.filter(({ cut, end }) => cut < min64(end, before ?? end));
  const warnings = [
    held.length > 0 &&
      `An open transaction keeps ${counted(total(held, 'cut', 'end'), 'offset')} in ${namesOf(held)}: its first ` +
        'record and all later ones stay. Empty the topic again when the transaction has ended.',
    policy?.includes('compact') &&
      'The topic is compacted, and no tombstones are written: applications keep the keys that they have read.',
    isDelayed &&
      `This keeps ${waiting === null ? 'the waiting records' : counted(waiting, 'waiting record')}. To delete records that are not due yet, delete delivery.delay.ms first.`,
    tiered?.trim() === 'true' && 'The records in remote storage are deleted too.',
  ];
  return {
    topic,
    cuts,
    offsets: total(cuts, 'start', 'cut'),
    isDelayed,
    isPartial: before !== undefined,
    warnings: warnings.filter(each => typeof each === 'string'),
  };
}

/** Deletes the offsets of the plan, and no later ones. Resolves to sentences on what has gone and what is left. */
export async function emptyTopic(client: ClusterClient, plan: Emptying): Promise<string> {
  const { topic, cuts, offsets } = plan;
  const wanted = cuts.filter(({ start, cut }) => start < cut);
  const points = wanted.map(({ topic, partition, cut }) => ({ topic, partition, offset: cut }));
  const results = await orRefusal(deleteRecords(client, points));
  const errorOf = ({ partition }: Cut) =>
    results instanceof KafkaError ? results : results.get(partitionKey(topic.name, partition));
  const failed = wanted.filter(each => errorOf(each) instanceof KafkaError);
  if (failed.length > 0) {
    const { code, message } = errorOf(failed[0]!) as KafkaError;
    const others = failed.length < wanted.length ? ' The other partitions are emptied.' : '';
    const reason =
      code === Errors.POLICY_VIOLATION
        ? 'Brokers refuse to empty a topic that is only compacted.'
        : `Records may be left in ${namesOf(failed)}.${others}`;
    throw new KafkaError(code, `${message}. ${reason}`);
  }
  const deleted = `Deleted ${counted(offsets, 'offset')} of ${topic.name}.`;
  if (plan.isPartial) return deleted;
  const waiting = (await waitingOffsets(client, [topic]))(topic);
  if (waiting) return `${deleted} The records that were not due are kept: ${waiting} still waiting.`;
  const now = await ifGiven(cutsOf(client, topic));
  if (now === undefined || waiting === null) return `${deleted} Any later records are kept.`;
  const left = now.filter(({ start, end }) => start < end);
  if (left.length === 0) return `${deleted} The topic is empty.`;
  const why = cuts.some(({ cut, end }) => cut < end) ? 'an open transaction or later writes' : 'later writes';
  return `${deleted} Kept ${counted(total(left, 'start', 'end'), 'offset')} of ${why} in ${namesOf(left)}.`;
}

async function cutsOf(client: ClusterClient, { name: topic, partitions }: TopicState): Promise<Cut[]> {
  const offsetsAt = async (timestamp: number, onlyCommitted = false): Promise<Offset[]> => {
    const queries = partitions.map(({ partition }) => ({ topic, partition, timestamp }));
    const found = await listOffsets(client, queries, { onlyCommitted, waitMs: LEADER_WAIT_MS });
    return queries.map(({ partition }) => {
      const answer = found.get(partitionKey(topic, partition))!;
      if (answer instanceof KafkaError) throw answer;
      return answer.offset;
    });
  };
  const starts = await offsetsAt(EARLIEST);
  const ends = await offsetsAt(LATEST);
  // Asked after the ends, so that a record that arrives in between does not look like an open transaction.
  const stables = await offsetsAt(LATEST, true);
  return partitions.map(({ partition }, index) => {
    const [start, end] = [starts[index]!, ends[index]!];
    return { topic, partition, start, cut: max64(start, min64(end, stables[index]!)), end };
  });
}

function total(cuts: readonly Cut[], from: 'start' | 'cut', to: 'cut' | 'end'): Int64 {
  return cuts.reduce<Int64>((sum, each) => add64(sum, sub64(each[to], each[from])), 0);
}

function namesOf(cuts: readonly Cut[]): string {
  return someOf(cuts.map(({ topic, partition }) => partitionKey(topic, partition)));
}
