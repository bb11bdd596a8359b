import type { Uuid } from '../../../src/common/base/uuid.ts';

/*
 * The ledger of a cluster has what its clients have sent, and what they were told. Nothing in it comes from a broker's
 * memory or files, or from the store. Its times are those of a right wall clock, and `Infinity` stands for "never".
 */

export interface LedgerTopic {
  readonly name: string;
  readonly id: Uuid;
  readonly isCompacted: boolean;
  /** When a client first heard of it. */
  readonly createdMs: number;
  /** When a client first asked for its deletion, and when a client was told that it is deleted. */
  deleteSentMs: number;
  deletedMs: number;
  readonly trims: { readonly partition: number; readonly offset: number; readonly sentMs: number }[];
}

export interface LedgerRecord {
  /** Unique among all clusters of a run. The record carries it in a header. */
  readonly id: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly key: string;
  /** `null` for a tombstone. */
  readonly value: string | null;
  readonly timestamp?: number;
  /** `undefined` unless a broker has acknowledged the record. */
  offset: number | undefined;
}

/** A group's offset in partition 0 of {@link INPUT_TOPIC}. */
export interface GroupCommit {
  /** Unique as a record's id. The commit carries it as its metadata. */
  readonly id: string;
  readonly group: string;
  readonly offset: number;
}

/** A transaction, a plain batch or a plain commit. It takes effect as a whole or not at all. */
export interface Write {
  /** A writer makes one write after the other, and is the only one to use its keys and its group. */
  readonly writer: string;
  readonly isTransaction: boolean;
  readonly records: LedgerRecord[];
  commit: GroupCommit | undefined;
  /** When the request was sent that makes it take effect. A transaction without such a request is aborted. */
  sentMs: number;
  /** When the writer was told that it has taken effect. */
  toldMs: number;
}

/** A cluster as a `read_committed` client finds it. */
export interface Reading {
  readonly partitions: readonly ReadPartition[];
  readonly commits: readonly GroupCommit[];
}

export interface ReadPartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly endOffset: number;
  readonly records: readonly (Pick<LedgerRecord, 'id' | 'key' | 'value' | 'timestamp'> & {
    readonly offset: number;
  })[];
}

/** The topic whose offsets the groups commit. */
export const INPUT_TOPIC = 'plain';

export class Ledger {
  readonly topics = new Map<Uuid, LedgerTopic>();
  readonly writes: Write[] = [];
  private readonly cluster: string;
  private ids = 0;

  constructor(cluster: string) {
    this.cluster = cluster;
  }

  newId(): string {
    return `${this.cluster}:${++this.ids}`;
  }

  /** Notes that a topic exists, unless that is known. */
  topic(name: string, id: Uuid, isCompacted: boolean, nowMs: number): LedgerTopic {
    const never = { deleteSentMs: Infinity, deletedMs: Infinity };
    const topic = this.topics.get(id) ?? { name, id, isCompacted, createdMs: nowMs, ...never, trims: [] };
    this.topics.set(id, topic);
    return topic;
  }

  begin(writer: string, isTransaction: boolean): Write {
    const write = {
      writer,
      isTransaction,
      records: [],
      commit: undefined,
      sentMs: Infinity,
      toldMs: Infinity,
    };
    this.writes.push(write);
    return write;
  }

  /** The offset behind the last acknowledged record of a partition. */
  endOf(topicId: Uuid, partition: number): number {
    let end = 0;
    for (const { records } of this.writes)
      for (const record of records)
        if (record.topicId === topicId && record.partition === partition)
          end = Math.max(end, (record.offset ?? -1) + 1);
    return end;
  }

  /** Begins the ledger of a restored cluster with what a client has read there. */
  inherit({ partitions, commits }: Reading, isCompacted: (topic: string) => boolean): void {
    const given = { writer: 'the restore', isTransaction: false, sentMs: -Infinity, toldMs: -Infinity };
    for (const { topic, topicId, partition, records } of partitions) {
      this.topic(topic, topicId, isCompacted(topic), -Infinity);
      for (const record of records)
        this.writes.push({ ...given, records: [{ ...record, topicId, partition }], commit: undefined });
    }
    for (const commit of commits) this.writes.push({ ...given, records: [], commit });
  }
}
