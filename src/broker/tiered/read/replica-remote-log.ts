import {
  add64,
  max64,
  min64,
  type LeaderEpoch,
  type Offset,
  type Timestamp,
} from '../../../common/base/int64.ts';
import { CorruptCheckpointError } from '../../log/disk/checkpoint-file.ts';
import { type EpochEntry, parseEpochs } from '../../log/state/leader-epoch-file-cache.ts';
import { type FetchDataInfo, LoadedSlice } from '../../log/read/fetch-data-info.ts';
import type { TimestampAndOffset } from '../../log/read/log-offset-lookup.ts';
import { greatestRecord } from '../../log/read/time-search.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';
import type { KeptCopy, LastCopied, RemoteLog, RemoteRead } from '../local/remote-log.ts';
import { withoutRecords } from '../local/remote-reads.ts';
import type { RemoteState } from '../../log/remote-part.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { PartitionSegments, SegmentCatalog } from '../catalog/segment-catalog.ts';
import { epochAt, Lineage, mergeEpochs, type ReplicaHistory } from '../lineage.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import { type EvidenceSource, SegmentEvidence } from '../segment-evidence.ts';
import { StoreError } from '../store/object-store.ts';
import { abortedTransactionsOf, searchOf } from './remote-lookups.ts';
import { CHUNK_BYTES } from './range-cache.ts';
import type { ReadHint } from './read-hints.ts';
import type { RemoteReader } from './remote-reader.ts';
import { type CheckedBatches, SegmentCursor, STEP_BYTES_MIN } from './segment-cursor.ts';

/** Nothing is downloaded early for a reader that has stayed away for so long: it might expire unread. */
const SLOW_READER_MS = 10_000;
/** The part of a read that may be downloaded twice, because the cache cannot keep it. */
const WASTED_SHARE_MAX = 1 / 8;

/** Offsets that only lost segments had. `to` is exclusive. */
export interface LostRange {
  readonly from: Offset;
  readonly to: Offset;
  /** The fault of the first of these segments. */
  readonly reason: string;
}

/** The remote part of one replica: the segments of the catalog that agree with its leader epochs. */
export class ReplicaRemoteLog implements RemoteLog {
  readonly partition: TopicIdPartition;
  readonly evidence: SegmentEvidence;
  /** Whether the latest attempt to start after the tier was refused, because the log has the last copy of records. */
  private isHeldBack = false;
  private readonly log: UnifiedLog;
  private readonly clock: Clock;
  private readonly catalog: SegmentCatalog;
  private readonly reader: RemoteReader;
  private readonly isInDoubt: (segment: RemoteSegment) => boolean;
  private known:
    | (ReplicaHistory & { readonly all: PartitionSegments; readonly lineage: Lineage })
    | undefined;
  private sound: { readonly of: Lineage; readonly lost: unknown; readonly lineage: Lineage } | undefined;

  /** `log` must have a topic id. `isInDoubt` tells whether a deletion of a segment may be on its way to the catalog. */
  constructor(
    log: UnifiedLog,
    source: EvidenceSource,
    reader: RemoteReader,
    isInDoubt: (segment: RemoteSegment) => boolean,
  ) {
    this.partition = { topicId: log.topicId!, ...log.topicPartition };
    this.log = log;
    this.evidence = new SegmentEvidence(this.partition, source);
    this.clock = source.clock;
    this.catalog = source.catalog;
    this.reader = reader;
    this.isInDoubt = isInDoubt;
  }

  /** The segments that the catalog lists; `undefined` until it has loaded the partition. */
  get lineage(): Lineage | undefined {
    const all = this.catalog.of(this.partition);
    if (all === undefined) return undefined;
    const { known } = this;
    const { epochEntries, logEndOffset } = this.log;
    const isSame =
      known?.all === all &&
      known.epochs.length === epochEntries.length &&
      known.epochs.every((entry, slot) => entry === epochEntries[slot]) &&
      known.lineage.holdsFor(logEndOffset);
    if (isSame) return known.lineage;
    const history = { epochs: [...epochEntries], logEndOffset };
    this.known = { all, lineage: new Lineage(all.segments, history), ...history };
    return this.known.lineage;
  }

  /** {@link lineage} without the segments that the store is known to lack. */
  get soundLineage(): Lineage | undefined {
    const { lineage, sound } = this;
    const { lost } = this.evidence;
    if (lineage === undefined || lost.size === 0) return lineage;
    if (sound?.of === lineage && sound.lost === lost) return sound.lineage;
    this.sound = { of: lineage, lost, lineage: this.withoutLost(lineage.segments, this.known!) };
    return this.sound.lineage;
  }

  /** {@link soundLineage}, with the epochs of the remote segments where the replica has lost its own. */
  get repairLineage(): Lineage | undefined {
    const { corruption, manifest, epochEntries, logEndOffset } = this.log;
    const ranges = corruption.all.filter(each => manifest.hasLostEpochsOf(each));
    const segments = this.catalog.of(this.partition)?.segments;
    if (segments === undefined || ranges.length === 0) return this.soundLineage;
    const isHidden = ({ epoch, startOffset }: EpochEntry): boolean => {
      const end = ranges.find(
        each => each.firstOffset <= startOffset && startOffset < each.endOffset,
      )?.endOffset;
      return end !== undefined && (end >= logEndOffset || epoch <= (corruption.epochAt(end) ?? epoch));
    };
    const epochs = mergeEpochs([...epochEntries, ...segments.flatMap(each => each.epochs.filter(isHidden))]);
    return this.withoutLost(segments, { epochs, logEndOffset });
  }

  /** The finished segments that the store is known to lack, by start offset. */
  get lostSegments(): RemoteSegment[] {
    const { lost } = this.evidence;
    const all = lost.size === 0 ? undefined : this.catalog.of(this.partition)?.segments;
    return (all ?? []).filter(({ id, state }) => state === SegmentState.COPY_FINISHED && lost.has(id));
  }

  /** The first offsets in [`from`, `to`) that were in the store, and are not any more. */
  lostRange(from: Offset, to: Offset, sound = this.soundLineage): LostRange | undefined {
    if (sound === undefined) return undefined;
    let range: LostRange | undefined;
    for (const { id, startOffset, endOffset } of this.lostSegments) {
      const start = sound.firstMissingFrom(max64(startOffset, from));
      const end = min64(
        min64(add64(endOffset, 1), to),
        sound.chain[sound.slotFrom(start)]?.startOffset ?? to,
      );
      if (start >= end) continue;
      if (range !== undefined && start > range.to) break;
      range ??= { from: start, to: end, reason: this.evidence.lost.get(id)! };
      range = { ...range, to: max64(range.to, end) };
    }
    return range;
  }

  get keptCopy(): KeptCopy | undefined {
    const { log, evidence, isHeldBack } = this;
    const kept =
      evidence.lost.size === 0 ? undefined : this.lostRange(log.localLogStartOffset, log.logEndOffset);
    return kept && { firstOffset: kept.from, lastOffset: add64(kept.to, -1), isHeldBack };
  }

  private withoutLost(segments: readonly RemoteSegment[], history: ReplicaHistory): Lineage {
    const present = segments.filter(({ id }) => !this.evidence.lost.has(id));
    return new Lineage(present, history);
  }

  get isLoaded(): boolean {
    return this.catalog.of(this.partition) !== undefined;
  }

  get lastCopied(): LastCopied | undefined {
    return this.lineage?.lastCopied;
  }

  isCopied(from: Offset, to: Offset): boolean {
    const lineage = this.soundLineage;
    if (lineage === undefined || lineage.firstMissingFrom(from) < to) return false;
    return !lineage.holdersOf(from, to).some(this.isInDoubt);
  }

  isConfirmed(from: Offset, to: Offset): boolean {
    const holders = this.soundLineage?.holdersOf(from, to) ?? [];
    return holders.filter(each => !this.evidence.isConfirmed(each)).length === 0;
  }

  get mayRead(): boolean {
    return this.reader.mayRead;
  }

  read(request: RemoteRead): Promise<FetchDataInfo | undefined> {
    const { startOffset } = request;
    return this.run(startOffset, async () => {
      const hint = this.reader.hints.at(this.partition, startOffset);
      const { stepBytes, aheadBytes } = this.sizesOf(request, hint);
      for (let offset = startOffset; offset < this.log.localLogStartOffset;) {
        const segment = await this.segmentWith(offset);
        const place = hint?.segmentId === segment.id ? { position: hint.position, offset } : undefined;
        const cursor =
          place === undefined
            ? await SegmentCursor.before(this.reader, segment, offset)
            : new SegmentCursor(this.reader, segment, place);
        // The downloads ahead of a reader begin beside its second read, not after it.
        if (place !== undefined && hint?.aheadBytes === 0)
          this.readAhead(segment, place.position, aheadBytes);
        for (let read: CheckedBatches | undefined; (read = await cursor.next(stepBytes));) {
          try {
            const wanted = read.batches.filter(batch => batch.lastOffset >= offset);
            if (wanted.length > 0)
              return await this.answer(request, segment, read, fitting(wanted, request), aheadBytes);
          } finally {
            read.memory.release();
          }
        }
        offset = add64(segment.endOffset, 1);
      }
      return undefined;
    });
  }

  /**
   * The bytes that a read takes at once, and the bytes that are downloaded ahead of it. A step ends within a batch, and
   * the next read needs that rest. If a large rest would be lost, the step is 0: exactly one batch.
   */
  private sizesOf(
    { maxBytes, aheadBytesMax = 0 }: RemoteRead,
    hint: ReadHint | undefined,
  ): { stepBytes: number; aheadBytes: number } {
    const stepBytes = Math.max(maxBytes, STEP_BYTES_MIN);
    // A consumer of few partitions saves a round trip if its first download also serves its next reads.
    const firstBytes = this.reader.hasRoomForRest ? aheadBytesMax >> 4 : 0;
    if (hint === undefined) return { stepBytes: Math.max(stepBytes, firstBytes), aheadBytes: 0 };
    if (this.clock.monotonicMs() - hint.endedMs < SLOW_READER_MS) {
      const aheadBytes = Math.min(aheadBytesMax, 2 * Math.max(hint.aheadBytes, CHUNK_BYTES));
      if (aheadBytes >= Math.min(stepBytes, CHUNK_BYTES)) return { stepBytes, aheadBytes };
      if (this.reader.hasRoomForRest) return { stepBytes, aheadBytes: 0 };
    }
    return { stepBytes: hint.batchBytes > maxBytes * WASTED_SHARE_MAX ? 0 : maxBytes, aheadBytes: 0 };
  }

  private readAhead(segment: RemoteSegment, position: number, aheadBytes: number): void {
    const lineage = this.loadedLineage();
    const slot = lineage.slotFrom(segment.endOffset);
    if (lineage.chain[slot]?.id === segment.id)
      this.reader.readAhead(lineage.chain, slot, position, aheadBytes);
  }

  private async answer(
    request: RemoteRead,
    segment: RemoteSegment,
    { memory, position }: CheckedBatches,
    batches: readonly RecordBatch[],
    aheadBytes: number,
  ): Promise<FetchDataInfo> {
    const { log, reader } = this;
    const empty = withoutRecords(request);
    if (batches.length === 0) return empty;
    const { end, nextOffset } = batches.at(-1)!;
    reader.hints.move(this.partition, request.startOffset, nextOffset, {
      segmentId: segment.id,
      position: position + end,
      aheadBytes,
      batchBytes: batches.reduce((most, { sizeInBytes }) => Math.max(most, sizeInBytes), 0),
      endedMs: this.clock.monotonicMs(),
    });
    reader.keepRest(segment, position + end, position + memory.bytes.length);
    this.readAhead(segment, position + end, aheadBytes);
    const needsAborted = request.onlyCommitted && batches.some(batch => batch.isTransactional);
    const abortedTransactions = needsAborted
      ? await abortedTransactionsOf(reader, log, offset => this.segmentWith(offset, hasAborts), [
          max64(request.startOffset, batches[0]!.baseOffset),
          nextOffset,
        ])
      : empty.abortedTransactions;
    const slice = new LoadedSlice(memory.bytes.subarray(batches[0]!.position, end));
    reader.countRead(slice.sizeInBytes);
    return { ...empty, slices: [slice], sizeInBytes: slice.sizeInBytes, abortedTransactions };
  }

  offsetByTimestamp(target: Timestamp): Promise<TimestampAndOffset | undefined> {
    const { log } = this;
    return this.run(undefined, async () => {
      // Segments can expire, and the local start can rise, during each wait.
      for (let next: Offset = 0; (next = max64(next, log.logStartOffset)) < log.localLogStartOffset;) {
        const segment = await this.segmentWith(next, each => each.maxTimestamp >= target);
        const found =
          segment.maxTimestamp < target
            ? undefined
            : await runInTurns(searchOf(this.reader, segment, log.unreadable).first(target, next));
        if (found !== undefined) return found;
        next = add64(segment.endOffset, 1);
      }
      return undefined;
    });
  }

  offsetOfMaxTimestamp(atLeast: Timestamp, below: Offset): Promise<TimestampAndOffset | undefined> {
    return this.run(undefined, async () => {
      const { logStartOffset, localLogStartOffset, unreadable } = this.log;
      const end = min64(below, localLogStartOffset);
      const segments = this.loadedLineage().chain.filter(
        each => each.endOffset >= logStartOffset && each.startOffset < end && each.maxTimestamp >= atLeast,
      );
      const found = await runInTurns(
        greatestRecord(segments, each => searchOf(this.reader, each, unreadable), [logStartOffset, below]),
      );
      return found !== undefined && found.timestamp >= atLeast ? found : undefined;
    });
  }

  stateAfter(offset: Offset, leaderEpoch: LeaderEpoch): Promise<RemoteState> {
    const { catalog, partition, reader } = this;
    return this.run(undefined, async () => {
      await this.catchUp();
      let first: RemoteSegment | undefined;
      for (const segment of catalog.of(partition)?.segments ?? []) {
        const hasIt = offset <= segment.endOffset && epochAt(segment.epochs, offset) === leaderEpoch;
        if (!hasIt || segment.state !== SegmentState.COPY_FINISHED) continue;
        if (this.evidence.lost.has(segment.id)) continue;
        if (first === undefined || segment.endOffset < first.endOffset) first = segment;
      }
      if (first === undefined) {
        throw new StoreError(
          'not-found',
          `no remote segment has offset ${offset} in leader epoch ${leaderEpoch}`,
        );
      }
      const [epochs, snapshot] = await Promise.all([
        this.epochsOf(first),
        reader.index(first, 'producerSnapshot'),
      ]);
      const nextOffset = add64(first.endOffset, 1);
      await this.checkReplaceable({ epochs, logEndOffset: nextOffset });
      return { nextOffset, epochs, producerSnapshot: snapshot?.length ? snapshot : undefined };
    });
  }

  /** A replica that starts after the tier drops its local segments. Rejects if the store has lost their copies. */
  private async checkReplaceable(history: ReplicaHistory): Promise<void> {
    const { localLogStartOffset: from, logEndOffset: to } = this.log;
    const segments = (): readonly RemoteSegment[] => this.catalog.of(this.partition)?.segments ?? [];
    const copies = new Lineage(segments(), history).segments.filter(
      ({ startOffset, endOffset }) => from < to && startOffset < to && endOffset >= from,
    );
    if (copies.length > 0) await this.evidence.check(copies, false);
    const lost = this.lostRange(from, to, this.withoutLost(segments(), history));
    this.isHeldBack = lost !== undefined;
    if (lost === undefined) return;
    throw new StoreError(
      'not-found',
      `this replica keeps its log and does not catch up, because the store lacks the offsets ${lost.from} to ` +
        `${add64(lost.to, -1)}: ${lost.reason}`,
    );
  }

  /**
   * The leader epochs that were stored with `segment`, from the log start of that time on. Rejects with `StoreError`.
   */
  async epochsOf(segment: RemoteSegment): Promise<EpochEntry[]> {
    const content = await this.reader.index(segment, 'leaderEpochs');
    try {
      const epochs = parseEpochs(content ?? Buffer.alloc(0), 'its leader epochs');
      if (epochAt(epochs, segment.endOffset) === epochAt(segment.epochs, segment.endOffset)) return epochs;
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError)) throw error;
    }
    throw await this.reader.corrupt(segment, 'its file of leader epochs does not fit it');
  }

  /** A failure after the log start has passed `offset` comes from the deletion of the segment. */
  private run<Result>(offset: Offset | undefined, read: () => Promise<Result>): Promise<Result> {
    return this.reader.run(this.partition, () =>
      read().catch((error: unknown) => {
        if (offset === undefined) throw error;
        if (offset >= this.log.logStartOffset) {
          const isOfObject = error instanceof StoreError && ['not-found', 'corrupt'].includes(error.failure);
          const [segment] = this.soundLineage?.holdersOf(offset, add64(offset, 1)) ?? [];
          if (isOfObject && segment !== undefined) this.evidence.suspect(segment);
          throw error;
        }
        throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, `offset ${offset} has expired meanwhile`);
      }),
    );
  }

  private loadedLineage(): Lineage {
    const { lineage } = this;
    if (lineage === undefined) throw this.notLoadedError();
    return lineage;
  }

  private notLoadedError(): KafkaError {
    const reason = this.catalog.problem ?? 'they are being read';
    return new KafkaError(
      Errors.REPLICA_NOT_AVAILABLE,
      `this broker does not know the remote segments yet: ${reason}`,
    );
  }

  private catchUp(): Promise<void> {
    return this.catalog.catchUp(this.partition).catch(() => Promise.reject(this.notLoadedError()));
  }

  /**
   * The segment that has `offset`, or a later one if all before that are unwanted. If the catalog has no segment with
   * `offset`, it is brought up to date first.
   */
  private segmentWith(
    offset: Offset,
    isWanted: (segment: RemoteSegment) => boolean = () => true,
  ): RemoteSegment | Promise<RemoteSegment> {
    const find = (): RemoteSegment | undefined => {
      const lineage = this.loadedLineage();
      const sound = this.soundLineage!.firstWanted(offset, this.log.localLogStartOffset, isWanted);
      // A lost segment is tried if no other one has the offset: it may be back, or lack only an index.
      return sound ?? lineage.holdersOf(offset, add64(offset, 1))[0];
    };
    const segment = find();
    if (segment !== undefined) return segment;
    return this.catchUp().then(() => {
      const found = find();
      if (found !== undefined) return found;
      const lineage = this.loadedLineage();
      const later = lineage.chain[lineage.slotFrom(offset)];
      const { localLogStartOffset } = this.log;
      const end = min64(later?.startOffset ?? localLogStartOffset, localLogStartOffset);
      throw new StoreError(
        'not-found',
        `neither the tier nor this broker has the offsets ${offset} to ${add64(end, -1)}. ` +
          `If they are lost, let consumers continue at offset ${end}`,
      );
    });
  }
}

function hasAborts({ isTxnIndexEmpty }: RemoteSegment): boolean {
  return !isTxnIndexEmpty;
}

/** The leading batches that a read may return. */
function fitting(
  batches: readonly RecordBatch[],
  { maxBytes, maxOffset, minOneMessage }: RemoteRead,
): RecordBatch[] {
  const start = batches[0]!.position;
  return batches.filter(
    (batch, slot) =>
      batch.lastOffset < maxOffset && (batch.end - start <= maxBytes || (slot === 0 && minOneMessage)),
  );
}
