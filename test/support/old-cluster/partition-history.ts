import { coordinatorPartitionOf } from '../../../src/broker/coordinator/runtime/coordinator-partition.ts';
import { TransactionState } from '../../../src/broker/coordinator/transaction/transaction-state.ts';
import type { EpochEntry } from '../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { InternalTopic } from '../../../src/broker/metadata/topic-name.ts';
import { encodeKey, encodeValue } from '../../../src/common/protocol/coordinator-record-codec.ts';
import {
  GroupMetadataKey,
  GroupMetadataValue,
  OffsetCommitKey,
  OffsetCommitValue,
} from '../../../src/common/protocol/records/group-records.ts';
import {
  TransactionLogKey,
  TransactionLogValue,
} from '../../../src/common/protocol/records/transaction-records.ts';
import { ControlRecordType, endTransactionMarkerBatch } from '../../../src/common/record/control-records.ts';
import {
  RecordBatchBuilder,
  type RecordBatchOptions,
} from '../../../src/common/record/record-batch-builder.ts';
import { type History, startOfTerm } from './history.ts';

export const RECORDS_PER_BATCH = 10;
/** One producer in so many writes a transaction that it aborts, and one that it commits. */
const TRANSACTIONAL_EVERY = 10;
/** Compaction has removed the records and the tombstones of all but one in so many groups and transactional ids. */
const UNCOMPACTED_EVERY = 3;
const PADDING = '.'.repeat(80);

/** A partition before its history. */
export interface PartitionStart {
  readonly topic: string;
  readonly partition: number;
  readonly partitionCount: number;
  readonly offset: number;
  readonly leaderEpoch: number;
  /** The first of the ids that the history may give to producers. */
  readonly producerId: number;
  /** The number of the first record, which is its key. */
  readonly firstKey: number;
}

type Entry = readonly [key: Buffer, value: Buffer | null];

/** The batches that a partition gets in a history, as one segment. */
export class PartitionHistory {
  readonly batches: Buffer[] = [];
  readonly epochs: EpochEntry[] = [];
  offset: number;
  private readonly start: PartitionStart;
  private epoch = 0;
  private timestamp = 0;

  constructor(start: PartitionStart, history: History, endMs: number) {
    this.start = start;
    this.offset = start.offset;
    const { terms, batches } = history;
    for (let term = 0; term < terms; term++) {
      this.epoch = start.leaderEpoch + term + 1;
      this.timestamp = startOfTerm(history, term, endMs);
      const [from, to] = [term, term + 1].map(each => Math.floor((each * batches) / terms));
      if (!start.topic.startsWith('__')) this.produce(from!, to!, term, terms > 1);
      else if (terms > 1 && term % UNCOMPACTED_EVERY === 0)
        this.comeAndGo(`gone-${start.producerId + term}`, term);
    }
  }

  private produce(from: number, to: number, term: number, hasPast: boolean): void {
    const producer = { producerId: this.start.producerId + term, producerEpoch: 0 };
    const isTransactional = hasPast && term % TRANSACTIONAL_EVERY === 0;
    let baseSequence = 0;
    const send = (entries: readonly Entry[]): void => {
      this.add(entries, { ...producer, baseSequence, isTransactional });
      baseSequence += entries.length;
    };
    const end = (type: typeof ControlRecordType.ABORT | typeof ControlRecordType.COMMIT): void => {
      const position = {
        baseOffset: this.offset++,
        timestamp: this.timestamp,
        partitionLeaderEpoch: this.epoch,
      };
      this.batches.push(endTransactionMarkerBatch({ ...producer, ...position, type, coordinatorEpoch: 0 }));
    };
    if (isTransactional) {
      send([[Buffer.from('aborted'), Buffer.from(PADDING)]]);
      end(ControlRecordType.ABORT);
    }
    for (let batch = from; batch < to; batch++) {
      const first = this.start.firstKey + batch * RECORDS_PER_BATCH;
      send(
        Array.from({ length: RECORDS_PER_BATCH }, (_, slot) => [
          Buffer.from(`${first + slot}`),
          Buffer.from(PADDING),
        ]),
      );
    }
    if (isTransactional) end(ControlRecordType.COMMIT);
  }

  /** Writes the records of a group or of a transactional id, and then their tombstones. */
  private comeAndGo(name: string, term: number): void {
    const { topic, partition, partitionCount } = this.start;
    if (coordinatorPartitionOf(name, partitionCount) !== partition) return;
    const entries =
      topic === InternalTopic.CONSUMER_OFFSETS ? this.group(name) : this.transactionalId(name, term);
    this.add(entries);
    this.add(entries.map(([key]) => [key, null]));
  }

  private group(group: string): Entry[] {
    const commit = { offset: 1, metadata: '', commitTimestamp: this.timestamp };
    const empty = { protocolType: 'consumer', generation: 2, protocol: null, leader: null, members: [] };
    return [
      [
        encodeKey(OffsetCommitKey, { group, topic: group, partition: 0 }),
        encodeValue(OffsetCommitValue, 3, commit),
      ],
      [encodeKey(GroupMetadataKey, { group }), encodeValue(GroupMetadataValue, 3, empty)],
    ];
  }

  private transactionalId(transactionalId: string, term: number): Entry[] {
    const value = encodeValue(TransactionLogValue, 0, {
      producerId: this.start.producerId + term,
      producerEpoch: 0,
      transactionTimeoutMs: 60_000,
      transactionStatus: TransactionState.COMPLETE_COMMIT,
      transactionPartitions: [],
      transactionLastUpdateTimestampMs: this.timestamp,
      transactionStartTimestampMs: this.timestamp,
    });
    return [[encodeKey(TransactionLogKey, { transactionalId }), value]];
  }

  private add(entries: readonly Entry[], options: RecordBatchOptions = {}): void {
    const { offset, epoch, timestamp } = this;
    if (this.epochs.at(-1)?.epoch !== epoch) this.epochs.push({ epoch, startOffset: offset });
    const builder = new RecordBatchBuilder({ ...options, baseOffset: offset, partitionLeaderEpoch: epoch });
    for (const [key, value] of entries) builder.append({ timestamp, key, value });
    this.batches.push(builder.build());
    this.offset += entries.length;
  }
}
