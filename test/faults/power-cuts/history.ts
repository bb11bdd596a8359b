import { crc32 } from 'node:zlib';
import type { ReadRecord } from '../../../src/common/client/consumer/fetched-records.ts';
import type { RecordInput } from '../../../src/common/record/record.ts';
import type { Entry, Outcome, Policy } from '../../support/ledger/entries.ts';

interface Topic {
  readonly partitions: number;
  /** The number of replicas in a cluster of three. Default: 3. */
  readonly replicas?: number;
  readonly configs?: Readonly<Record<string, string>>;
  readonly policy?: Policy;
}

const SMALL_SEGMENTS = { 'segment.bytes': `${2 ** 20}` };

export const TOPICS = {
  small: { partitions: 18 },
  /** Two producers write to each partition, so that small writes arrive while a large one is synced. */
  mixed: { partitions: 3, configs: SMALL_SEGMENTS, policy: { mayReorder: true } },
  /** With the cluster's minimum of two replicas in sync, `cluster status` would warn that none may fail. */
  moving: { partitions: 2, replicas: 2, configs: { ...SMALL_SEGMENTS, 'min.insync.replicas': '1' } },
  compacted: {
    partitions: 2,
    configs: { 'cleanup.policy': 'compact', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0.01' },
    policy: { isCompacted: true },
  },
  transactions: { partitions: 3, policy: { mayReorder: true } },
  shared: { partitions: 1 },
} satisfies Record<string, Topic>;

export type TopicName = keyof typeof TOPICS;
export const TOPIC_NAMES = Object.keys(TOPICS) as TopicName[];
export const topicOf = (name: TopicName): Topic => TOPICS[name];

export function partitionsOf(topic: TopicName): { topic: TopicName; partition: number }[] {
  return Array.from({ length: TOPICS[topic].partitions }, (_, partition) => ({ topic, partition }));
}

/** A write whose offset and outcome are filled in when its producer learns them. */
export interface OpenWrite extends Entry {
  offset?: number | undefined;
  outcome: Outcome;
}

/** All that the brokers have told the clients. */
export class History {
  readonly written = listsByTopic<OpenWrite>();
  /** The {@link sightingOf} each record that the consumer with `read_uncommitted` has got. */
  readonly seen = listsByTopic<Entry>();
  /** The {@link sightingOf} each record of the topic `transactions` that the consumer with `read_committed` has got. */
  readonly seenCommitted: Entry[] = [];
  /** The acknowledged offset of each partition of the topic `small`, by group. No commit replaces another one. */
  readonly commits = new Map<string, number[]>();
  /** The offsets that the share group was given again after it had accepted them. */
  readonly redelivered: number[] = [];
}

function listsByTopic<Item>(): Record<TopicName, Item[]> {
  return Object.fromEntries(TOPIC_NAMES.map(name => [name, [] as Item[]])) as Record<TopicName, Item[]>;
}

const LABEL_BYTES = 32;

/** The key and a digest of the value, which takes little memory and is readable in a message. */
export function contentOf({ key, value }: Pick<RecordInput, 'key' | 'value'>): Entry {
  return {
    key: key?.toString(),
    value: value && `${value.toString('latin1', 0, LABEL_BYTES).trim()} ${crc32(value).toString(16)}`,
  };
}

export function entryOf(record: ReadRecord): Entry {
  return { ...contentOf(record), partition: record.partition, offset: Number(record.offset) };
}

/**
 * An entry that includes the time of the append. If a cut takes back a record that a consumer has seen, the producer's
 * retry puts the same content at the same offset, and only that time differs. The offset tells equal tombstones apart.
 */
export function sightingOf(record: ReadRecord): Entry {
  const entry = entryOf(record);
  return { ...entry, value: `${entry.value} appended ${record.timestamp} as ${entry.offset}` };
}
