import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import type { Offset } from '../../../../../src/common/base/int64.ts';
import type { EpochEntry } from '../../../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { type AbortedTransaction, LoadedSlice } from '../../../../../src/broker/log/read/fetch-data-info.ts';
import type { TimestampAndOffset } from '../../../../../src/broker/log/read/log-offset-lookup.ts';
import type { RemoteLog, RemoteRead } from '../../../../../src/broker/tiered/local/remote-log.ts';
import type { SegmentUpload } from '../../../../../src/broker/tiered/local/segment-upload.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf, type RecordBatch } from '../../../../../src/common/record/record-batch.ts';

interface StoredSegment {
  readonly partition: number;
  readonly copy: SegmentUpload;
  readonly batches: readonly RecordBatch[];
  readonly history: readonly EpochEntry[];
}

/** The remote segments of one topic, in memory. A test says when they are copied, and how the store answers. */
export class FakeTier {
  readonly segments: StoredSegment[] = [];
  readonly reads: RemoteRead[] = [];
  isLoaded = true;
  mayRead = true;
  /** Each request to the store waits for it, and fails if it rejects. */
  beforeRequest: (partition: number) => Promise<void> | void = () => {};
  /** The aborted transactions, by partition. */
  private readonly aborted = new Map<number, (AbortedTransaction & { lastOffset: Offset })[]>();

  /** Copies the closed segments of `log` that are missing here, up to the offset `upTo`. */
  async copy(log: UnifiedLog, upTo: Offset = log.lastStableOffset): Promise<void> {
    const { partition } = log.topicPartition;
    for (const { baseOffset, nextOffset } of tierOf(log).closedSegments(log.logStartOffset)) {
      if (nextOffset > upTo || this.of(log).isCopied(baseOffset, nextOffset)) continue;
      const copy = (await tierOf(log).openUpload(baseOffset))!;
      const bytes = Buffer.alloc(copy.sizeInBytes);
      await copy.read(bytes, 0);
      copy.close();
      const history = log.epochEntries.filter(({ startOffset }) => startOffset < nextOffset);
      this.segments.push({ partition, copy, batches: [...batchesOf(bytes)], history });
      const aborted = await log.queries.collectAbortedTxns(baseOffset, nextOffset);
      this.aborted.set(partition, [...(this.aborted.get(partition) ?? []), ...aborted]);
    }
  }

  readonly of = (log: UnifiedLog): RemoteLog => {
    const { partition } = log.topicPartition;
    const all = this.segments.filter(segment => segment.partition === partition);
    const isOwn = ({ lastOffset, partitionLeaderEpoch }: RecordBatch): boolean =>
      lastOffset < log.logEndOffset && log.epochs.epochForOffset(lastOffset) === partitionLeaderEpoch;
    const own = this.isLoaded ? all.filter(({ batches }) => isOwn(batches.at(-1)!)) : [];
    const batches = [
      ...new Map(own.flatMap(each => each.batches).map(each => [each.baseOffset, each])).values(),
    ];
    const request = async (): Promise<void> => {
      if (!this.isLoaded) throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE);
      await this.beforeRequest(partition);
    };
    const records = async (): Promise<TimestampAndOffset[]> => {
      await request();
      return batches
        .flatMap(batch =>
          Array.from(batch.records(), ({ offset, timestamp }) => ({
            offset,
            timestamp,
            leaderEpoch: batch.partitionLeaderEpoch,
          })),
        )
        .filter(({ offset }) => offset >= log.logStartOffset && offset < log.localLogStartOffset);
    };
    const last = batches.at(-1);
    return {
      isLoaded: this.isLoaded,
      mayRead: this.mayRead,
      lastCopied: last && { offset: last.lastOffset, leaderEpoch: last.partitionLeaderEpoch },
      isCopied(from, to) {
        let next = from;
        for (const batch of batches)
          if (batch.baseOffset <= next && next < batch.nextOffset) next = batch.nextOffset;
        return next >= to;
      },
      isConfirmed: () => true,
      read: async read => {
        this.reads.push(read);
        await request();
        return this.read(partition, batches, read, log.localLogStartOffset);
      },
      offsetByTimestamp: async target => (await records()).find(({ timestamp }) => timestamp >= target),
      async offsetOfMaxTimestamp(atLeast, below) {
        const found = (await records()).filter(
          ({ timestamp, offset }) => timestamp >= atLeast && offset < below,
        );
        return found.find(({ timestamp }) => found.every(other => other.timestamp <= timestamp));
      },
      async stateAfter(offset, leaderEpoch) {
        await request();
        const found = all.find(segment =>
          segment.batches.some(
            each =>
              each.baseOffset <= offset &&
              offset <= each.lastOffset &&
              each.partitionLeaderEpoch === leaderEpoch,
          ),
        );
        if (found === undefined) throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `no segment has ${offset}`);
        const { nextOffset, indexes } = found.copy;
        return { nextOffset, epochs: found.history, producerSnapshot: indexes.producerSnapshot };
      },
    };
  };

  private read(partition: number, batches: readonly RecordBatch[], read: RemoteRead, end: Offset) {
    const { startOffset: offset, maxOffset, maxBytes, onlyCommitted } = read;
    const slices: LoadedSlice[] = [];
    let sizeInBytes = 0;
    for (const batch of batches.filter(({ lastOffset }) => lastOffset >= offset && lastOffset < end)) {
      if (batch.lastOffset >= maxOffset || (sizeInBytes > 0 && sizeInBytes + batch.sizeInBytes > maxBytes))
        break;
      slices.push(new LoadedSlice(batch.bytes));
      sizeInBytes += batch.sizeInBytes;
    }
    if (slices.length === 0) return undefined;
    const aborted = new Map(this.aborted.get(partition)?.map(each => [each.firstOffset, each]));
    const abortedTransactions = [...aborted.values()]
      .filter(({ lastOffset }) => lastOffset >= offset)
      .map(({ producerId, firstOffset }) => ({ producerId, firstOffset }));
    const fetchOffset = { offset, segmentBaseOffset: offset, relativePositionInSegment: 0 };
    return {
      fetchOffset,
      slices,
      sizeInBytes,
      abortedTransactions: onlyCommitted ? abortedTransactions : undefined,
    };
  }
}
