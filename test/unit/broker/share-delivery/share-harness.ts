import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import type { Offset } from '../../../../src/common/base/int64.ts';
import { LoadedSlice, type AbortedTransaction } from '../../../../src/broker/log/read/fetch-data-info.ts';
import { Errors, KafkaError } from '../../../../src/common/protocol/errors.ts';
import {
  ControlRecordType,
  endTransactionMarkerBatch,
} from '../../../../src/common/record/control-records.ts';
import {
  type RecordBatchOptions,
  RecordBatchBuilder,
} from '../../../../src/common/record/record-batch-builder.ts';
import { batchesOf, RecordBatch } from '../../../../src/common/record/record-batch.ts';
import type { UnreadableBatch } from '../../../../src/common/record/unreadable-batch.ts';
import {
  DeadLetterQueue,
  type DeadLetterTopic,
  type DeadLetterTopics,
} from '../../../../src/broker/share-delivery/dead-letter-queue.ts';
import type {
  ShareFetchParams,
  ShareFetchResult,
} from '../../../../src/broker/share-delivery/share-fetch.ts';
import {
  type ShareDeliveryConfig,
  shareDeliveryConfig,
} from '../../../../src/broker/share-delivery/delivery-config.ts';
import type { ShareLog, ShareLogEvent, ShareLogs } from '../../../../src/broker/share-delivery/share-log.ts';
import { SharePartitionManager } from '../../../../src/broker/share-delivery/share-partition-manager.ts';
import type { ShareSession } from '../../../../src/broker/share-delivery/share-session.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { MemoryPersister } from './memory-persister.ts';

export const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAEA';
export const PARTITION = { topic: 't', topicId: TOPIC_ID, partition: 0 };
export const GROUP = 'g';

const BROKER: Readonly<Record<string, number>> = {
  'group.share.record.lock.duration.ms': 30_000,
  'group.share.min.record.lock.duration.ms': 1_000,
  'group.share.max.record.lock.duration.ms': 60_000,
  'group.share.delivery.count.limit': 5,
  'group.share.min.delivery.count.limit': 2,
  'group.share.max.delivery.count.limit': 10,
  'group.share.partition.max.record.locks': 2_000,
  'group.share.min.partition.max.record.locks': 1,
  'group.share.max.partition.max.record.locks': 10_000,
};

/** The log of one partition, in memory. */
export class TestLog implements ShareLogs {
  leaderEpoch: number | undefined = 3;
  startOffset = 0;
  endOffset = 0;
  /** The start offset of each leader epoch. */
  epochs = [{ epoch: 3, startOffset: 0 }];
  readonly lossEpochs: number[] = [];
  /** The error of reads. */
  failure: KafkaError | undefined;
  /** The end for readers of committed transactions; `undefined`: all. */
  lastStableOffset: number | undefined;
  readonly batches: RecordBatch[] = [];
  readonly aborted: (AbortedTransaction & { readonly lastOffset: number })[] = [];
  /** The batches that were reported as unreadable. */
  readonly unreadable: UnreadableBatch[] = [];
  readCount = 0;
  /** What all reads have given, bytes. */
  readBytes = 0;
  private readonly listeners = new Set<(event: ShareLogEvent) => void>();

  tell(event: ShareLogEvent): void {
    for (const listener of [...this.listeners]) listener(event);
  }

  /** Appends one batch with a record for each `key=value`; no `=`: a record without a key. */
  append(records: readonly string[], options: RecordBatchOptions = {}): void {
    const builder = new RecordBatchBuilder({ ...options, baseOffset: this.endOffset });
    for (const record of records) {
      const [key, value] = record.includes('=') ? record.split('=') : [undefined, record];
      const bytes = key === undefined ? null : Buffer.from(key);
      builder.append({ timestamp: 1_700_000_000_000, key: bytes, value: Buffer.from(value!), headers: [] });
    }
    this.add(builder.build());
  }

  endTransaction(producerId: number, isCommit: boolean): void {
    const type = isCommit ? ControlRecordType.COMMIT : ControlRecordType.ABORT;
    const timestamp = 1_700_000_000_000;
    const marker = endTransactionMarkerBatch({
      producerId,
      producerEpoch: 0,
      type,
      coordinatorEpoch: 0,
      timestamp,
    });
    new RecordBatch(marker).setBaseOffset(this.endOffset);
    this.add(marker);
  }

  /** Loses the records from `offset` on, as after an unclean election, and begins a new leader epoch there. */
  loseFrom(offset: number): void {
    this.batches.splice(this.batches.findIndex(batch => batch.lastOffset >= offset));
    this.endOffset = offset;
    this.lossEpochs.push(this.leaderEpoch! + 2);
    this.elect();
  }

  /** Begins a new leader epoch at the end of the log, after another broker has led the partition. */
  elect(): void {
    this.leaderEpoch! += 2;
    const earlier = this.epochs.filter(({ startOffset }) => startOffset < this.endOffset);
    this.epochs = [...earlier, { epoch: this.leaderEpoch!, startOffset: this.endOffset }];
    this.tell('role');
  }

  add(bytes: Buffer): void {
    const batch = new RecordBatch(bytes);
    this.batches.push(batch);
    this.endOffset = Number(batch.nextOffset);
    this.tell('records');
  }

  open(): ShareLog {
    const log = this;
    if (this.leaderEpoch === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
    let listening: ((event: ShareLogEvent) => void) | undefined;
    return {
      get leaderEpoch() {
        return log.leaderEpoch;
      },
      get logStartOffset() {
        return log.startOffset;
      },
      get logEndOffset() {
        return log.endOffset;
      },

      get epochs() {
        return log.epochs;
      },
      lossEpochs: log.lossEpochs,
      unreadable: { maxBytes: 2 ** 27, report: batch => void log.unreadable.push(batch) },
      endOffset: isolation =>
        isolation === 'txnCommitted' ? (log.lastStableOffset ?? log.endOffset) : log.endOffset,
      read(offset, maxBytes, isolation) {
        log.readCount++;
        if (log.failure !== undefined) throw log.failure;
        if (offset < log.startOffset) throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE);
        const end = isolation === 'txnCommitted' ? (log.lastStableOffset ?? log.endOffset) : log.endOffset;
        const found: Buffer[] = [];
        let size = 0;
        for (const batch of log.batches) {
          if (batch.lastOffset < offset || batch.lastOffset >= end) continue;
          if (found.length > 0 && size + batch.sizeInBytes > maxBytes) break;
          found.push(batch.bytes);
          size += batch.sizeInBytes;
        }
        log.readBytes += size;
        return {
          fetchOffset: { offset, segmentBaseOffset: 0, relativePositionInSegment: 0 },
          slices: found.map(each => new LoadedSlice(each)),
          sizeInBytes: size,
          abortedTransactions:
            isolation === 'txnCommitted'
              ? log.aborted.filter(({ lastOffset }) => lastOffset >= offset)
              : undefined,
        };
      },
      offsetForTimestamp: async timestamp =>
        log.batches.find(batch => batch.maxTimestamp >= timestamp)?.baseOffset,
      listen(listener) {
        listening = listener;
        log.listeners.add(listener);
      },
      close() {
        if (listening !== undefined) log.listeners.delete(listening);
      },
    };
  }
}

/** Dead-letter topics that keep their records. */
export class TestDeadLetters implements DeadLetterTopics {
  namePrefix = 'dlq.';
  createsTopics: boolean | undefined;
  readonly topics = new Map<string, DeadLetterTopic>();
  readonly records: {
    topic: string;
    partition: number;
    key: string | null;
    value: string | null;
    headers: Record<string, string>;
  }[] = [];
  /** Returns the error code of an append. */
  errorOf: (batch: RecordBatch) => number = () => Errors.NONE;

  find(topic: string): DeadLetterTopic | undefined {
    return this.topics.get(topic);
  }

  close(): void {}

  async create(topic: string, isEnabled = true): Promise<void> {
    this.topics.set(topic, { partitionCount: 1, isEnabled, maxMessageBytes: 1_000_000 });
  }

  async append(topic: string, partition: number, records: Buffer): Promise<void> {
    if (records.length > this.topics.get(topic)!.maxMessageBytes)
      throw new KafkaError(Errors.MESSAGE_TOO_LARGE);
    for (const batch of batchesOf(records)) {
      const code = this.errorOf(batch);
      if (code !== Errors.NONE) throw new KafkaError(code);
      for (const { key, value, headers } of batch.records()) {
        this.records.push({
          topic,
          partition,
          key: key?.toString() ?? null,
          value: value?.toString() ?? null,
          headers: Object.fromEntries(headers.map(({ key, value: text }) => [key, String(text)])),
        });
      }
    }
  }
}

/** Share groups of one partition, with a clock that the test moves. */
export class ShareWorld {
  readonly runtime: ManualRuntime;
  readonly logger = new MemoryLogger();
  readonly log = new TestLog();
  readonly persister = new MemoryPersister();
  readonly deadLetters = new TestDeadLetters();
  /** Without a back-off and without dead letters, unless a test changes or deletes these keys. */
  readonly config = new Map<string, string>([
    ['share.auto.offset.reset', 'earliest'],
    ['share.release.backoff.mode', 'off'],
    ['errors.deadletterqueue.topic.name', ''],
  ]);
  storesArchiving = true;
  maxSessions = 10;
  readonly manager: SharePartitionManager;

  /** With `logs` the groups read those, and not {@link log}. */
  constructor(runtime = new ManualRuntime(), logs?: ShareLogs) {
    this.runtime = runtime;
    const { logger, persister } = this;
    const broker = { int: (key: string) => BROKER[key]!, string: () => this.deadLetters.namePrefix };
    this.manager = new SharePartitionManager({
      runtime,
      logger,
      persister,
      logs: logs ?? this.log,
      deadLetters: new DeadLetterQueue(runtime, logger, this.deadLetters),
      config: (): ShareDeliveryConfig => shareDeliveryConfig(broker, this.config, this.storesArchiving),
      maxSessions: () => this.maxSessions,
      keySecret: [1, 2],
    });
  }

  member(memberId: string): TestMember {
    return new TestMember(this, memberId);
  }
}

/** A consumer of a share group, as far as the broker sees it. */
export class TestMember {
  readonly memberId: string;
  disconnect: () => void = () => {};
  private readonly world: ShareWorld;
  session: ShareSession | undefined;

  constructor(world: ShareWorld, memberId: string) {
    this.world = world;
    this.memberId = memberId;
  }

  join(): this {
    this.session = this.world.manager.openSession({
      groupId: GROUP,
      memberId: this.memberId,
      epoch: 0,
      partitions: [PARTITION],
      forgotten: [],
      hasAcknowledgements: false,
      onDisconnect: callback => {
        this.disconnect = callback;
        return () => {};
      },
    });
    return this;
  }

  /** Begins a fetch. Its result is there when the fetch is answered. */
  begin(params: Partial<ShareFetchParams> = {}) {
    if (this.session === undefined) this.join();
    const fetch: { result: readonly ShareFetchResult[] | undefined; cancel: () => void } = {
      result: undefined,
      cancel: () => {},
    };
    const defaults = {
      memberId: this.memberId,
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes: 1_000_000,
      maxRecords: 500,
      isStrict: false,
      batchSize: 500,
    };
    fetch.cancel = this.world.manager.fetch(GROUP, { ...defaults, ...params }, [PARTITION], result => {
      fetch.result = result;
    });
    return fetch;
  }

  /**
   * The records that a fetch acquires at once, as `offset:value` or `offset:value:deliveryCount` if it is not the first;
   * none if it would wait.
   */
  async fetch(params: Partial<ShareFetchParams> = {}): Promise<string[]> {
    const fetch = this.begin(params);
    await this.world.runtime.settle();
    fetch.cancel();
    return recordsOf(fetch.result ?? []);
  }

  async acknowledge(type: number, first: Offset, last: Offset = first): Promise<void> {
    await this.world.manager.acknowledge(GROUP, this.memberId, PARTITION, [
      { firstOffset: first, lastOffset: last, acknowledgeTypes: [type] },
    ]);
  }

  async leave(): Promise<void> {
    await this.world.manager.endSession(this.session!);
    this.session = undefined;
  }
}

/** As a consumer reads an answer: only records in the acquired ranges count. Errors are their codes. */
export function recordsOf(results: readonly ShareFetchResult[]): string[] {
  return results.flatMap(({ error, records = [], acquired = [] }) => {
    if (error !== undefined) return [`error ${error.code}`];
    const found: string[] = [];
    for (const batch of records.flatMap(each => [...batchesOf(each)])) {
      if (batch.isControlBatch) continue;
      for (const { offset, value } of batch.records()) {
        const range = acquired.find(
          ({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset,
        );
        if (range === undefined) continue;
        found.push(`${offset}:${value}${range.deliveryCount === 1 ? '' : `:${range.deliveryCount}`}`);
      }
    }
    return found;
  });
}
