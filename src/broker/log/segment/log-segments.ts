import { countWhile } from '../../../common/base/collections/count-while.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { LogSegment, NEW_SEGMENT_FILES, type SegmentFiles } from './log-segment.ts';
import type { SegmentEnvironment } from './segment-indexes.ts';

/** Opens the segment with the existing `files`, or creates a new one. */
export function openSegment(
  environment: SegmentEnvironment & { readonly runtime: Runtime; readonly corruption?: unknown },
  directory: string,
  config: LogConfig,
  baseOffset: Offset,
  files: SegmentFiles = NEW_SEGMENT_FILES,
  createdMs: number = environment.runtime.clock.wallMs(),
): LogSegment {
  const { random } = environment.runtime;
  const jitterMax = Math.min(config.segmentJitterMs, config.segmentMs, 2 ** 47);
  const jitter = jitterMax >= 1 ? random.below(Math.floor(jitterMax)) : 0;
  const segment = new LogSegment(environment, directory, baseOffset, files, createdMs, jitter);
  segment.log.mayGetLost = environment.corruption !== undefined;
  // An empty log continues at the offset in this file name, so create the file now. Offset 0 is the default and needs
  // none.
  if (!files.hasLog && baseOffset !== 0) segment.log.open();
  return segment;
}

/** The segments of one log, ordered by base offset. */
export class LogSegments {
  private readonly list: LogSegment[] = [];

  get all(): readonly LogSegment[] {
    return this.list;
  }

  get size(): number {
    return this.list.length;
  }

  get first(): LogSegment | undefined {
    return this.list[0];
  }

  /** The last segment, to which records are appended. */
  get active(): LogSegment {
    return this.list.at(-1)!;
  }

  add(segment: LogSegment): void {
    const slot = this.floorSlot(segment.baseOffset);
    if (slot >= 0 && this.list[slot]!.baseOffset === segment.baseOffset) this.list[slot] = segment;
    else this.list.splice(slot + 1, 0, segment);
  }

  remove(segment: LogSegment): void {
    const slot = this.list.indexOf(segment);
    if (slot >= 0) this.list.splice(slot, 1);
  }

  /** The last segment whose base offset is <= `offset`. */
  floor(offset: Offset): LogSegment | undefined {
    return this.list[this.floorSlot(offset)];
  }

  /** The first segment whose base offset is > `offset`. */
  higher(offset: Offset): LogSegment | undefined {
    return this.list[this.floorSlot(offset) + 1];
  }

  /** An offset above all records of `segment`: the base offset of the next one, or else `logEndOffset`. */
  endOf(segment: LogSegment, logEndOffset: Offset): Offset {
    return this.higher(segment.baseOffset)?.baseOffset ?? logEndOffset;
  }

  /** The segments that may hold offsets in [`from`, `to`), in order. */
  overlapping(from: Offset, to: Offset): LogSegment[] {
    const segments: LogSegment[] = [];
    for (let slot = Math.max(0, this.floorSlot(from)); slot < this.list.length; slot++) {
      const segment = this.list[slot]!;
      if (segment.baseOffset >= to) break;
      segments.push(segment);
    }
    return segments;
  }

  private floorSlot(offset: Offset): number {
    const { list } = this;
    const last = list.length - 1;
    if (last < 0 || list[last]!.baseOffset <= offset) return last;
    return countWhile(last, slot => list[slot]!.baseOffset <= offset) - 1;
  }
}
