import { invariant } from '../../../common/base/assert.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { remoteOf } from '../../tiered/local/log-tier.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { Lineage } from '../../tiered/lineage.ts';
import { type PartitionEntry, type Piece, SEALED } from '../format/backup-format.ts';
import { type UploadPlan, hasTransactions, isCleanerBehind, planUpload, TOP_LEVEL } from './upload-plan.ts';
import type { CleanerHolds } from './cleaner-holds.ts';
import { startsOf } from './earlier-starts.ts';
import { namedSegments } from '../format/named-segments.ts';
import { followsGap } from './offset-gaps.ts';
import { type Batches, matchPiece } from './piece-match.ts';
import { firstNeededOffset } from './stale-objects.ts';
import type { UnpublishedPieces } from './unpublished-pieces.ts';
import { mapLimited } from '../../../common/base/slots.ts';

const READ_BYTES = 1024 * 1024;
const EMPTY_READ_RETRIES = 3;
const WRITES_AT_ONCE = 4;
/** The most bytes of a topic in one round that share objects with other topics. A purge cannot free them. */
const MIXED_MAX_BYTES = 256 * 1024;
const ALL_TOPICS = '';
/** A round moves pieces of about this size at most, so that it does not end late. */
const MOVED_MAX_BYTES = 64 * 1024 * 1024;

/** The simulator lowers these sizes, because its logs are small. */
export const uploadSizes = {
  /** A piece of this size gets an object to itself, so that its space is freed as soon as its records go. */
  sealedMinBytes: 4 * 1024 * 1024,
  /** When the unwritten objects have this size together, the largest is written. It bounds the memory of an upload. */
  objectBytes: 8 * 1024 * 1024,
};

/** A partition that this broker leads, as it was at the start of a round. */
export interface LedPartition {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  /** The end of the log when `leaderEpoch` began; -1 if it is not known. */
  readonly epochStartOffset: Offset;
  readonly log: UnifiedLog;
  readonly highWatermark: Offset;
  /** Whether the broker still leads in `leaderEpoch`, with this log. */
  isStillLed(): boolean;
}

export interface UploadRound {
  readonly level: number;
  readonly capturedMs: number;
  readonly missing: ReadonlySet<string>;
  readonly unpublished: UnpublishedPieces;
  /** The objects that have bytes which no entry needs. Their pieces move to new objects. */
  readonly stale: ReadonlySet<string>;
  /** Returns the bytes of a piece; `undefined` if the store cannot give them now. */
  load(piece: Piece): Promise<Buffer | undefined>;
  /** Returns the name of a new object. */
  nextName(): string;
  put(name: string, content: Buffer): Promise<void>;
  lineageOf(log: UnifiedLog): Lineage | undefined;
  readonly holds: Pick<CleanerHolds, 'compactionOf' | 'startOf'>;
  pause(): Promise<void>;
}

interface Chunk extends Batches {
  /** Whether the log lacks offsets in this range, or from its end up to the limit of the read. */
  readonly hasGap: boolean;
}

interface SharedObject {
  readonly name: string;
  readonly parts: Buffer[];
  sizeInBytes: number;
}

/** Uploads the records of one round into objects. Small pieces share objects, but a busy topic gets its own. */
export class PartitionUploader {
  private readonly round: UploadRound;
  /** The objects that are being filled, by level and by topic id or {@link ALL_TOPICS}. */
  private readonly shared = new Map<string, SharedObject>();
  private unwrittenBytes = 0;
  private movedBytes = 0;
  /** The size of all small pieces of each topic. */
  private readonly smallBytes = new Map<Uuid, number>();

  constructor(round: UploadRound) {
    this.round = round;
  }

  /**
   * Returns the next entry of a partition, which is valid after {@link flush}. Rejects with `KafkaError` if the log
   * cannot be read, with `StoreError`, and with `InvariantError`.
   */
  async upload(led: LedPartition, previous: PartitionEntry | undefined): Promise<PartitionEntry> {
    const { round } = this;
    const { log, highWatermark } = led;
    // A deletion of records during the upload moves the log start, and cuts the epochs with it.
    const start = round.holds.startOf(log);
    const firstOffset = log.isTiered ? 0 : log.segments.first!.baseOffset;
    const allStarts = start && startsOf(start, firstOffset, previous, round.capturedMs);
    const starts = log.isTiered ? undefined : allStarts;
    // A tiered log keeps no deleted records for the round. With the earlier start, a restore names them as missing.
    const logStartOffset =
      starts?.baseOffset ?? min64(start?.offset ?? log.logStartOffset, log.logStartOffset);
    const epochs = [...(start?.epochs ?? log.epochEntries)];
    const isTransactional = hasTransactions(log);
    const lineage = this.lineageOf(log);
    if (lineage === 'not-loaded' && previous === undefined && log.segments.size > 1)
      throw new KafkaError(
        Errors.REPLICA_NOT_AVAILABLE,
        'it is not known yet which segments are in the tier',
      );
    const { level, missing, capturedMs: nowMs } = round;
    const compaction = round.holds.compactionOf(log);
    const deleted = starts && { ...starts, isSameEpoch: previous?.leaderEpoch === led.leaderEpoch };
    const facts = { log, lineage, highWatermark, isTransactional, previous, missing };
    const request = { ...facts, compaction, deleted, level, nowMs };
    if (isCleanerBehind(request)) log.requestCompaction(previous!.cleanOffset);
    const planAt = (level: number): UploadPlan => planUpload({ ...request, level });
    let plan = planAt(level);
    let chunk = await this.read(log, plan.from, plan.endOffset);
    const isLarge = chunk.bytes.length >= uploadSizes.sealedMinBytes;
    if (isLarge && plan.kept.length > 0 && plan.kept.at(-1)!.level !== SEALED) {
      // Small pieces before a sealed one would never be merged, and would keep their shared objects alive.
      plan = planAt(TOP_LEVEL);
      chunk = await this.read(log, plan.from, plan.endOffset);
    }
    let uploaded = await this.uploadFrom(chunk, led, plan, previous);
    if (uploaded === undefined) {
      plan = { ...plan, kept: [], from: starts?.readableFrom ?? plan.baseOffset };
      uploaded = (await this.uploadFrom(
        await this.read(log, plan.from, plan.endOffset),
        led,
        plan,
        previous,
      ))!;
    }
    const cleanedTo = uploaded.hasGap ? this.cleanedTo(log) : plan.kept.length > 0 ? previous!.cleanedTo : 0;
    const { cleanOffset, removedOffset } = plan.kept.length > 0 ? previous! : compaction;
    const earlierStarts = allStarts?.earlierStarts ?? [];
    const neededFrom = firstNeededOffset({ earlierStarts, logStartOffset });
    const all = [...plan.kept, ...uploaded.pieces];
    const pieces = round.stale.size === 0 ? all : await this.moveStale(led.topicId, all, neededFrom);
    if (!led.isStillLed()) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
    assertPieces(plan, uploaded.pieces, round.missing);
    const { baseOffset } = plan;
    const endOffset = max64(plan.endOffset, uploaded.pieces.at(-1)?.endOffset ?? 0);
    return {
      ...this.leftOut(led),
      isLeftOut: false,
      isTransactional,
      logStartOffset,
      baseOffset,
      endOffset,
      epochs,
      pieces,
      cleanedTo,
      cleanOffset,
      removedOffset,
      earlierStarts,
      ...namedSegments(lineage, { logStartOffset, baseOffset }, previous),
    };
  }

  /** The entry of a partition whose records the backup does not hold. */
  leftOut({
    topicId,
    partition,
    leaderEpoch,
    epochStartOffset,
    log,
    highWatermark,
  }: LedPartition): PartitionEntry {
    return {
      topicId,
      partition,
      leaderEpoch,
      capturedMs: this.round.capturedMs,
      isLeftOut: true,
      isTransactional: false,
      logStartOffset: min64(log.logStartOffset, highWatermark),
      baseOffset: highWatermark,
      endOffset: highWatermark,
      epochs: [...log.epochEntries],
      pieces: [],
      cleanedTo: 0,
      cleanOffset: 0,
      removedOffset: 0,
      earlierStarts: [],
      epochStartOffset,
      pinnedLosses: [],
      ...namedSegments(this.lineageOf(log), {
        logStartOffset: log.logStartOffset,
        baseOffset: highWatermark,
      }),
    };
  }

  /** Writes the shared objects that are being filled. */
  async flush(): Promise<void> {
    await mapLimited([...this.shared], WRITES_AT_ONCE, each => this.write(each));
  }

  private write([owner, { name, parts, sizeInBytes }]: [string, SharedObject]): Promise<void> {
    this.shared.delete(owner);
    this.unwrittenBytes -= sizeInBytes;
    return this.round.put(name, Buffer.concat(parts));
  }

  /**
   * Stores `first` and the rest of the plan. Resolves with `undefined` if the new pieces cannot follow the kept ones:
   * compaction may have removed a tombstone or a marker that the kept records need. A log that is read from its start
   * again saves the upload of each large piece of `previous` that has not changed.
   */
  private async uploadFrom(first: Chunk, led: LedPartition, plan: UploadPlan, previous?: PartitionEntry) {
    const { log } = led;
    const { unpublished, capturedMs, missing, level } = this.round;
    const isLarge = first.bytes.length >= uploadSizes.sealedMinBytes;
    const former = (isLarge && plan.kept.length === 0 ? (previous?.pieces ?? []) : []).filter(
      each =>
        each.level === SEALED && each.sizeInBytes >= uploadSizes.sealedMinBytes && !missing.has(each.object),
    );
    const pieces: Piece[] = [];
    let hasGap = false;
    for (let chunk = first; ; chunk = await this.read(log, pieces.at(-1)!.endOffset, plan.endOffset)) {
      // A tiered log is not compacted. Its kept pieces may have records that the tier has lost.
      hasGap ||= chunk.hasGap && !log.isTiered;
      if (hasGap && plan.kept.length > 0) return undefined;
      if (chunk.bytes.length === 0) return { pieces, hasGap };
      const match = unpublished.match(led, chunk);
      const { head, piece } = match.piece === undefined ? matchPiece(former, match.head) : match;
      const stored = piece ?? (await this.store(led.topicId, head, isLarge ? SEALED : level));
      pieces.push({ ...stored, capturedMs });
      unpublished.add(led, pieces.at(-1)!);
    }
  }

  /**
   * Copies the pieces in stale objects to new ones, without the batches below `neededFrom`. The bytes come from the
   * store, so the entry means the same as before, whatever has become of the log.
   */
  private async moveStale(topicId: Uuid, pieces: readonly Piece[], neededFrom: Offset): Promise<Piece[]> {
    const moved = [...pieces];
    for (const [slot, piece] of pieces.entries()) {
      if (!this.round.stale.has(piece.object) || this.movedBytes >= MOVED_MAX_BYTES) continue;
      this.movedBytes += piece.sizeInBytes;
      const bytes = await this.round.load(piece);
      const first = bytes && Iterator.from(storedBatchesOf(bytes)).find(each => each.nextOffset > neededFrom);
      if (first === undefined) continue;
      const startOffset = max64(piece.startOffset, neededFrom);
      const rest = { bytes: bytes!.subarray(first.position), startOffset, endOffset: piece.endOffset };
      moved[slot] = { ...(await this.store(topicId, rest, piece.level)), capturedMs: piece.capturedMs };
    }
    return moved;
  }

  /** Call it after the last read of an upload that has gaps. */
  private cleanedTo(log: UnifiedLog): Offset {
    const { upperBound, isOverrun } = this.round.holds.compactionOf(log);
    if (isOverrun) throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, 'it was compacted during the copy');
    return upperBound;
  }

  private lineageOf(log: UnifiedLog): Lineage | 'not-loaded' | undefined {
    return log.isTiered ? (this.round.lineageOf(log) ?? 'not-loaded') : undefined;
  }

  private async store(
    topicId: Uuid,
    { bytes, startOffset, endOffset }: Batches,
    level: number,
  ): Promise<Omit<Piece, 'capturedMs'>> {
    const { round } = this;
    const piece = { sizeInBytes: bytes.length, crc: crc32c(bytes), startOffset, endOffset, level };
    if (level === SEALED) {
      const object = round.nextName();
      await round.put(object, bytes);
      return { ...piece, object, position: 0 };
    }
    const smallBytes = (this.smallBytes.get(topicId) ?? 0) + bytes.length;
    this.smallBytes.set(topicId, smallBytes);
    // The pieces of one level are merged in the same round, so that their object is freed as a whole.
    const owner = `${level} ${smallBytes > MIXED_MAX_BYTES ? topicId : ALL_TOPICS}`;
    const shared = this.shared.get(owner) ?? { name: round.nextName(), parts: [], sizeInBytes: 0 };
    this.shared.set(owner, shared);
    const position = shared.sizeInBytes;
    shared.parts.push(bytes);
    shared.sizeInBytes += bytes.length;
    this.unwrittenBytes += bytes.length;
    if (this.unwrittenBytes >= uploadSizes.objectBytes)
      await this.write([...this.shared].reduce((a, b) => (b[1].sizeInBytes > a[1].sizeInBytes ? b : a)));
    return { ...piece, object: shared.name, position };
  }

  /** Reads the batches from `startOffset` on that begin below `limit`, up to about the size of an object. */
  private async read(log: UnifiedLog, startOffset: Offset, limit: Offset): Promise<Chunk> {
    const parts: Buffer[] = [];
    let size = 0;
    let endOffset = startOffset;
    let hasGap = false;
    while (endOffset < limit && size < uploadSizes.objectBytes) {
      let bytes = await readBatches(log, endOffset, limit);
      // A read returns nothing if the cleaner replaces its segment meanwhile.
      for (let retry = 0; bytes.length === 0 && retry < EMPTY_READ_RETRIES; retry++)
        bytes = await readBatches(log, endOffset, limit);
      if (bytes.length === 0 && log.segments.active.writtenBytes > 0)
        throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, `nothing can be read at offset ${endOffset} now`);
      let end = 0;
      for (const batch of storedBatchesOf(bytes)) {
        if (batch.baseOffset >= limit) break;
        // A merge must not replace good records in the store by corrupt ones from the disk.
        if (!batch.isValid())
          throw new KafkaError(Errors.CORRUPT_MESSAGE, `the batch at offset ${batch.baseOffset} is corrupt`);
        hasGap ||= followsGap(batch, endOffset);
        end = batch.end;
        endOffset = batch.nextOffset;
      }
      // Compaction has left no record from here up to the limit.
      hasGap ||= end === 0;
      if (end === 0) break;
      parts.push(bytes.subarray(0, end));
      size += end;
      await this.round.pause();
    }
    return { bytes: Buffer.concat(parts), startOffset, endOffset, hasGap };
  }
}

/** The offsets within the kept pieces come from the store, so they are not asserted. */
function assertPieces(
  { kept, from }: UploadPlan,
  added: readonly Piece[],
  missing: ReadonlySet<string>,
): void {
  let next = kept.at(-1)?.endOffset ?? from;
  for (const { startOffset, endOffset } of added) {
    invariant(startOffset === next, 'B1', () => `a new piece begins at ${startOffset}, not at ${next}`);
    next = endOffset;
  }
  const lost = kept.find(({ object }) => missing.has(object));
  invariant(lost === undefined, 'B2', () => `a kept piece is in the lost object ${lost!.object}`);
}

/** Returns a copy of the next batches. Recent records of a transactional partition may have left the disk already. */
export async function readBatches(log: UnifiedLog, startOffset: Offset, maxOffset: Offset): Promise<Buffer> {
  const request = { startOffset, maxOffset, maxBytes: READ_BYTES, minOneMessage: true, onlyCommitted: false };
  const { localLogStartOffset } = log;
  const remote = remoteOf(log);
  const isRemote = startOffset < localLogStartOffset && log.isTiered && remote !== undefined;
  const { slices } = isRemote
    ? ((await remote.read(request)) ?? log.read(localLogStartOffset, READ_BYTES, 'logEnd', true))
    : startOffset < log.logStartOffset
      ? log.queries.readDeleted(startOffset, READ_BYTES)
      : log.read(startOffset, READ_BYTES, 'logEnd', true);
  const loaded: Buffer[] = [];
  for (const slice of slices) loaded.push(await slice.load({ kind: 'copy', name: 'backup' }));
  const bytes = Buffer.concat(loaded);
  for (const slice of slices) slice.release();
  return bytes;
}
