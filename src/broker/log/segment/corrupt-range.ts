import type { Offset } from '../../../common/base/int64.ts';

/**
 * | kind         | the range has                                                           |
 * |--------------|-------------------------------------------------------------------------|
 * | `checksum`   | a batch whose bytes do not match its checksum                           |
 * | `offset`     | a batch whose base offset contradicts its neighbours or the `OffsetSum` |
 * | `epoch`      | a batch whose leader epoch contradicts the log's leader epochs          |
 * | `framing`    | a wrong length or magic, or bytes that are no batch                     |
 * | `unreadable` | a block for which the disk returns EIO                                  |
 * | `missing`    | batches beyond the end of the file, or a file that was removed          |
 */
export type CorruptionKind = 'checksum' | 'offset' | 'epoch' | 'framing' | 'unreadable' | 'missing';

/**
 * The bytes of a .log between two sound batches, or between a sound batch and an end of the segment. A range without
 * bytes stands for the batches that a closed segment lacks at its end, or for the lost name of an open file.
 */
export interface CorruptRange {
  readonly position: number;
  /** Exclusive. */
  readonly endPosition: number;
  /** The offset after the sound batch before the range. */
  readonly firstOffset: Offset;
  /** The first offset behind the range. Equal to `firstOffset` if the bytes are stray and no record is affected. */
  readonly endOffset: Offset;
  readonly kind: CorruptionKind;
  /** The first fault in the range, as a sentence. */
  readonly evidence: string;
}

export type Fault = Pick<CorruptRange, 'kind' | 'evidence'>;

/** The range for a closed segment whose batches end at `end`, and have reached `endOffset` before. */
export function lostEnd(end: { position: number; offset: Offset }, endOffset: Offset): CorruptRange {
  const { position, offset: firstOffset } = end;
  const evidence = 'no segment has these offsets any more';
  return { position, endPosition: position, firstOffset, endOffset, kind: 'missing', evidence };
}

/** Whether a reader that follows the lengths of the batches gets through a range of this kind. */
export function isFramed(kind: CorruptionKind): boolean {
  return kind === 'checksum' || kind === 'offset' || kind === 'epoch';
}

export function isSameRange(one: CorruptRange, other: CorruptRange): boolean {
  return (
    one.position === other.position &&
    one.endPosition === other.endPosition &&
    one.firstOffset === other.firstOffset &&
    one.endOffset === other.endOffset &&
    one.kind === other.kind
  );
}

/**
 * The readers that find corruption. `load` and `start` are the loading of a log. `start` also says that the producer state
 * must be rebuilt: it was built without the corrupt batches, or they were the end of the log.
 */
export const CORRUPTION_FINDERS = [
  'scrub',
  'read',
  'cleaner',
  'lookup',
  'upload',
  'load',
  'start',
  'repair',
] as const;

export type CorruptionFinder = (typeof CORRUPTION_FINDERS)[number];
