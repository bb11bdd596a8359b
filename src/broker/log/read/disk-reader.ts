import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { countWhile } from '../../../common/base/collections/count-while.ts';
import { diff64, INT64_MAX, type Offset, readInt64, sub64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
} from '../../../common/record/record-batch.ts';
import type { BatchRoom } from '../../../common/runtime/batch-room.ts';
import type { BatchSearch, CheckedRun } from '../../../common/runtime/checked-run.ts';
import type { VolumeUser } from '../disk/volume-user.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogState } from '../state/log-state.ts';
import type { FetchIsolation } from '../state/read-limit.ts';
import { SegmentRange } from './segment-range.ts';
import { checkSegment, type Destination, corruptionIn, readSegment, SHORTER_FILE } from './segment-reads.ts';

/** The number of positions that are remembered for readers that continue where a read ended. */
const HINTS_MAX = 8;
/** Extra bytes to read when the position comes from an index entry, because the wanted batch starts somewhat later. */
const INDEX_SLACK_BYTES = 8 * 1024;
/** Fewer bytes are cheaper to copy than to send from their file. */
const IN_FILE_BYTES_MIN = 64 * 1024;

/** The position of a batch that starts exactly where an earlier read ended. */
export interface ReadHint {
  readonly segment: LogSegment;
  readonly position: number;
}

export interface ReadLimits {
  readonly startOffset: Offset;
  readonly maxBytes: number;
  readonly maxOffset: Offset;
  readonly minOneMessage: boolean;
  readonly isolation: FetchIsolation;
}

/** The caller that receives the batches, and its abilities. */
export interface Receiver {
  readonly user: VolumeUser;
  /** Whether the batches may stay in their file. */
  readonly sendsFiles: boolean;
  /** Decides on a first batch that exceeds the limit. Without it, a batch of any size is read. */
  readonly room: BatchRoom | undefined;
}

/** Checked batches with the offsets [`firstOffset`, `nextOffset`). The receiver releases their memory. */
export interface LoadedBatches {
  readonly records: MemoryReference | SegmentRange;
  readonly firstOffset: Offset;
  readonly nextOffset: Offset;
}

/**
 * Loads the batches of one log from its segment files. Checks their framing, checksums, offsets and leader epochs, and
 * reports a bad batch to the log's {@link LogCorruption}. A read ends in front of corruption, and fails if it starts there.
 */
export class DiskReader {
  private readonly log: LogState;
  private readonly hints = new Map<Offset, ReadHint>();

  constructor(log: LogState) {
    this.log = log;
  }

  /** The position where an earlier read ended at `offset`; `undefined` if it is not known or no batch follows there. */
  hintFor(offset: Offset): ReadHint | undefined {
    const hint = this.hints.get(offset);
    return hint !== undefined && canHoldBatch(hint) ? hint : undefined;
  }

  /** Forgets all hints. To be called when the log was changed other than by an append. */
  forgetHints(): void {
    this.hints.clear();
  }

  /**
   * The whole batches from the one that holds `startOffset`, or follows it, up to `maxBytes` and to those that end at
   * `maxOffset` or above (not included). `firstPosition` is at or before that batch. `undefined` if there are none,
   * also if the receiver has no room, or the log has changed since the read was planned: the reader then plans a new
   * one. CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR; OFFSET_OUT_OF_RANGE if the segment was deleted meanwhile.
   */
  async load(
    firstSegment: LogSegment,
    firstPosition: number,
    limits: ReadLimits,
    receiver: Receiver,
  ): Promise<LoadedBatches | undefined> {
    let segment: LogSegment | undefined = firstSegment;
    for (let position = firstPosition; segment !== undefined; position = 0) {
      const batches = await this.loadFrom(segment, position, limits, receiver);
      if (batches !== 'passed') return batches;
      // After a compaction the next segment is not the one that followed when the read was planned.
      segment = segment.replaced ? undefined : this.log.segments.higher(segment.baseOffset);
    }
    return undefined;
  }

  /** As {@link load}, from one segment. `passed` if the segment has no batch at or behind `startOffset`. */
  private async loadFrom(
    segment: LogSegment,
    firstPosition: number,
    { startOffset, maxBytes, maxOffset, minOneMessage: minOneBatch, isolation }: ReadLimits,
    { user, sendsFiles, room }: Receiver,
  ): Promise<LoadedBatches | 'passed' | undefined> {
    const passed = segment.corruption.findLast(
      each => each.endOffset <= startOffset && each.endPosition > firstPosition,
    );
    const hint = this.hints.get(startOffset);
    const isHinted = hint?.segment === segment && hint.position === firstPosition;
    let position = passed?.endPosition ?? firstPosition;
    let expected = passed?.endOffset ?? (isHinted ? startOffset : segment.baseOffset);
    // Without a hint the position comes from an index entry, and the batch starts up to one index interval later.
    let wanted = Math.max(maxBytes, minOneBatch ? 1 : 0) + (isHinted ? 0 : INDEX_SLACK_BYTES);
    let badSkipped = -1;
    for (;;) {
      const length = Math.min(wanted, soundEnd(segment, position, startOffset) - position);
      if (length <= 0) return 'passed';
      if (segment.replaced) return undefined;
      const { truncations } = segment;
      const epochs = this.epochsOf(segment);
      const search = { position, length, expected, startOffset, maxOffset, maxBytes, minOneBatch, epochs };
      const destination = this.destinationOf(segment, length, isolation, sendsFiles);
      const { run, memory } = await checkSegment(this.log, segment, search, destination, user);
      try {
        if (segment.truncations !== truncations) return undefined;
        if (run.from > position) badSkipped = run.badSkipped;
        if (run.firstOffset > startOffset) this.checkSkipped(segment, badSkipped);
        // Good batches before a fault are returned. The next read starts at the fault, and gets the error.
        const fault = this.report(segment, run);
        if (run.to > run.from) {
          const sound = run.lastBaseOffset > run.lastExpected ? await this.confirm(segment, run, user) : run;
          if (segment.truncations !== truncations) return undefined;
          if (sound.to === sound.from)
            throw corruptionIn(this.log, segment, run.from, `offset ${run.firstOffset} is out of order`);
          return run.stop === 'hidden' ? undefined : this.finish(segment, search, sound, memory, user);
        }
        if (fault !== undefined) throw fault;
      } finally {
        memory?.release();
      }
      if (run.stop === 'limit') return undefined;
      const more = this.bytesToGoOn(segment, run);
      if (more === undefined) {
        this.checkSkipped(segment, badSkipped);
        return 'passed';
      }
      // A first batch that is too large would be read only to be left out.
      if (run.nextOffset === startOffset && !minOneBatch && run.nextBytes > maxBytes) return undefined;
      if (more > Math.max(wanted, INDEX_SLACK_BYTES) && room?.take(more - wanted) === false) return undefined;
      // The range ends inside a batch that the read needs: read again from the start of that batch.
      position = run.to;
      expected = run.nextOffset;
      wanted = Math.max(wanted, more);
    }
  }

  /** The leader epochs that the batches of `segment` must have. */
  private epochsOf(segment: LogSegment): BatchSearch['epochs'] {
    if (!this.log.corruption.trustsEpochsIn(segment)) return [];
    const { entries } = this.log.leaderEpochCache;
    const begun = countWhile(entries.length, slot => entries[slot]!.startOffset <= segment.baseOffset);
    const end = this.log.segments.higher(segment.baseOffset)?.baseOffset ?? INT64_MAX;
    const count = countWhile(entries.length, slot => entries[slot]!.startOffset < end);
    return entries.slice(Math.max(0, begun - 1), count);
  }

  /** Decides which reads get `sendfile`. */
  private destinationOf(
    segment: LogSegment,
    length: number,
    isolation: FetchIsolation,
    sendsFiles: boolean,
  ): Destination {
    // Followers read beyond the high watermark. A truncation can cut there, and would then end their connection.
    if (isolation === 'logEnd') return 'replica';
    // A log with synchronous writes truncates its files at once, whatever a socket holds.
    const mayStay = sendsFiles && !segment.deleted && this.log.environment.writer.mode !== 'synchronous';
    return mayStay && length >= IN_FILE_BYTES_MIN ? 'socket' : 'memory';
  }

  /** Has the segment checked if `run` ends at a faulty batch. Returns the error for a reader of that batch. */
  private report(segment: LogSegment, { stop, to, successor }: CheckedRun): KafkaError | undefined {
    const { log } = this;
    if (stop === 'checksum')
      return corruptionIn(log, segment, to, `the batch at offset ${successor} has a wrong checksum`);
    if (stop === 'offset') return corruptionIn(log, segment, to, `offset ${successor} is out of order`);
    if (stop !== 'epoch') return undefined;
    log.corruption.suspect(segment, to, 'read');
    // Clients retry this error. Only the check of the segment can tell whether the batch is at fault.
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the leader epoch at offset ${successor} is in doubt`);
  }

  /**
   * Throws CORRUPT_MESSAGE if the last skipped batch has a wrong checksum. Called when no batch with the start offset
   * follows: if corruption has lowered the last offset of the skipped one, a consumer would miss records unnoticed.
   */
  private checkSkipped(segment: LogSegment, badSkipped: number): void {
    if (badSkipped >= 0)
      throw corruptionIn(
        this.log,
        segment,
        badSkipped,
        'the batch before the wanted offset has a wrong checksum',
      );
  }

  /** `run` ends with a batch behind a gap. Returns it without that batch if the next one contradicts its offsets. */
  private async confirm(segment: LogSegment, run: CheckedRun, user: VolumeUser): Promise<CheckedRun> {
    const { lastBaseOffset: baseOffset, lastExpected, nextOffset } = run;
    const batch = { baseOffset, lastOffsetDelta: diff64(nextOffset, baseOffset) - 1 };
    if (new OffsetOrder(lastExpected).accept(batch, await this.successorOf(segment, run, user))) return run;
    return { ...run, to: run.lastPosition, nextOffset: lastExpected };
  }

  /** The successor of the last batch of a run, for {@link OffsetOrder}. */
  private async successorOf(
    segment: LogSegment,
    { to, successor }: CheckedRun,
    user: VolumeUser,
  ): Promise<Offset> {
    const corruption = segment.corruption.find(each => each.position === to);
    if (corruption !== undefined) return corruption.firstOffset;
    if (successor !== -1) return successor;
    if (to + LOG_OVERHEAD <= segment.writtenBytes) {
      const header = await readSegment(this.log, segment, to, Buffer.alloc(LOG_OVERHEAD), user);
      if (header.length === LOG_OVERHEAD) return readInt64(header, 0);
    }
    return this.log.segments.endOf(segment, this.log.logEndOffset);
  }

  /**
   * The number of bytes to read behind a run without batches; `undefined` at the end of the segment. A closed segment
   * may end in a partial batch or in stray bytes. The read then continues with the next segment, if no record is
   * missing in between. Throws CORRUPT_MESSAGE otherwise.
   */
  private bytesToGoOn(
    segment: LogSegment,
    { stop, to, nextBytes, nextOffset }: CheckedRun,
  ): number | undefined {
    if (stop === 'short') throw corruptionIn(this.log, segment, to, SHORTER_FILE);
    const left = segment.writtenBytes - to;
    if (left <= 0) return undefined;
    if (stop === 'end' && left >= Math.max(HEADER_SIZE_UP_TO_MAGIC, nextBytes))
      return nextBytes || INDEX_SLACK_BYTES;
    if (!this.isAtNextSegment(segment, nextOffset)) {
      const reason =
        stop === 'end' ? 'a batch goes on past the end' : 'the length or the magic of a batch is wrong';
      throw corruptionIn(this.log, segment, to, reason);
    }
    this.logCorruptEnd(segment, to, nextOffset);
    return undefined;
  }

  /** Whether the segment after `segment` starts at or below `offset`, so that no record is missing in between. */
  private isAtNextSegment(segment: LogSegment, offset: Offset): boolean {
    const next = this.log.segments.higher(segment.baseOffset);
    return next !== undefined && offset >= next.baseOffset;
  }

  private logCorruptEnd(segment: LogSegment, position: number, nextOffset: Offset): void {
    this.log.corruption.suspect(segment, position, 'read');
    this.log.environment.logger.error(
      'a segment ends with an incomplete batch: the read continues in the next segment',
      {
        path: segment.log.path,
        position,
        bytes: segment.writtenBytes - position,
        nextOffset,
        nextSegment: this.log.segments.higher(segment.baseOffset)?.baseOffset,
      },
    );
  }

  /** Returns the batches of `run`, and sets a hint for the read that continues behind them. */
  private finish(
    segment: LogSegment,
    search: BatchSearch,
    run: CheckedRun,
    memory: MemoryReference | undefined,
    user: VolumeUser,
  ): LoadedBatches | undefined {
    // The file of a deleted segment may be closed before a socket has taken the range.
    if (memory === undefined && segment.deleted) return undefined;
    const { from, to, firstOffset, nextOffset } = run;
    this.setHint(segment, to, nextOffset);
    const records =
      memory === undefined
        ? new SegmentRange(this.log, segment, search, run, user)
        : new MemoryReference(memory.bytes.subarray(from - search.position, to - search.position));
    return { records, firstOffset, nextOffset };
  }

  private setHint(segment: LogSegment, position: number, offset: Offset): void {
    if (segment.deleted || position >= segment.writtenBytes) return;
    const { hints } = this;
    hints.delete(offset);
    hints.set(offset, { segment, position });
    if (hints.size > HINTS_MAX) hints.delete(hints.keys().next().value!);
  }
}

/** The position up to which a read of `offset` from `position` on meets no known corruption. Throws CORRUPT_MESSAGE. */
function soundEnd(segment: LogSegment, position: number, offset: Offset): number {
  const corruption = segment.corruption.find(({ endOffset }) => endOffset > offset);
  if (corruption === undefined) return segment.writtenBytes;
  if (corruption.firstOffset > offset && corruption.position > position) return corruption.position;
  const offsets = `${corruption.firstOffset} to ${sub64(corruption.endOffset, 1)}`;
  throw new KafkaError(Errors.CORRUPT_MESSAGE, `the offsets ${offsets} are corrupt on this disk`);
}

/** Whether the segment still exists and has room for a batch between the position and its end. */
function canHoldBatch({ segment, position }: ReadHint): boolean {
  return !segment.deleted && segment.writtenBytes - position >= RECORD_BATCH_OVERHEAD;
}
