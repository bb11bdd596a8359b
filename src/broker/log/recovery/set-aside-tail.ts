import type { Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { MAGIC_POSITION, MAGIC_V2, RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import { BLOCK_BYTES } from '../segment/batch-reader.ts';
import { reportHealing } from '../segment/deletion-report.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { framedBatch } from '../segment/batch-scanner.ts';
import { FileWindow, WINDOW_BYTES } from '../segment/file-window.ts';
import type { Corruption } from '../segment/log-segment.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import type { LogState } from '../state/log-state.ts';

/** The search for a valid batch gives up when it has checked this many bytes of false ones. */
const SEARCH_BYTES_MAX = 32 * 1024 * 1024;

export type ByteRange = Pick<Corruption, 'segment' | 'position' | 'endPosition' | 'firstOffset'>;

export const isSetAside = (name: string): boolean => name.endsWith('.bytes');
/** Whether a file has committed batches that no other copy has. */
export const isLastCopy = (name: string): boolean => name.startsWith('lost-') && isSetAside(name);
/** Whether a file is deleted after `healing.keep.ms`. Those of earlier releases have other names, and stay. */
export const expires = (name: string): boolean => name.startsWith('aside-') && isSetAside(name);

/** A free path for bytes from `offset` on. Apache Kafka ignores such files. `isLost`: see {@link isLastCopy}. */
export function setAsidePath(disk: Disk, directory: string, offset: Offset, isLost = false): string {
  for (let count = 1; ; count++) {
    const path = `${directory}/${isLost ? 'lost' : 'aside'}-${offset}-${count}.bytes`;
    if (disk.statSync(path) === undefined) return path;
  }
}

/**
 * Copies the end of a log that is about to be truncated at `from`, and logs that. `renameLater` sets the later segments
 * aside without a copy. `isLost`: the end has committed batches that no copy has. Throws `DiskError`, and
 * KAFKA_STORAGE_ERROR if the disk has no room for a valid batch.
 */
export function* setAsideFrom(
  { disk, logger, healing, onSetAside }: LogEnvironment,
  { segments, directory, topicPartition }: Pick<LogState, 'segments' | 'directory' | 'topicPartition'>,
  from: Pick<Corruption, 'segment' | 'position' | 'firstOffset' | 'evidence'>,
  isLost: boolean,
  renameLater?: () => string[],
): ReadSteps<void> {
  const copied = renameLater ? [from.segment] : segments.all.slice(segments.all.indexOf(from.segment));
  const ranges = copied.map(segment => ({
    ...(segment === from.segment ? from : { segment, position: 0, firstOffset: segment.baseOffset }),
    endPosition: segment.writtenBytes,
  }));
  const setAside: string[] = [];
  // Each attempt that cannot succeed would fill the disk for the other partitions.
  const bytes = ranges.reduce((sum, each) => sum + each.endPosition - each.position, 0);
  let hasRoom = bytes <= disk.spaceSync(directory.slice(0, directory.lastIndexOf('/'))).usableBytes;
  let isCopied = false;
  try {
    for (const range of hasRoom ? ranges : []) {
      const path = yield* setAsideRange(disk, directory, range, isLost);
      if (path !== undefined) setAside.push(path);
    }
    isCopied = true;
  } catch (error) {
    if (!isNoRoom(error)) throw error;
    hasRoom = false;
  } finally {
    if (!isCopied) for (const path of setAside.splice(0)) discard(disk, path);
  }
  for (const range of hasRoom ? [] : ranges) {
    if (yield* mayHaveValidBatch(range))
      throw new KafkaError(
        Errors.KAFKA_STORAGE_ERROR,
        `${directory} needs ${bytes} free bytes to set valid batches aside`,
      );
  }
  if (setAside.push(...(renameLater?.() ?? [])) === 0) return;
  yield () => disk.syncDirectory(directory);
  for (const path of setAside) onSetAside?.(path);
  reportHealing(
    { logger, healing },
    'repair',
    'the end of a log is truncated: its bytes are set aside',
    { ...topicPartition, firstOffset: String(from.firstOffset), evidence: from.evidence, setAside },
    'routine',
  );
}

/**
 * Copies a range of a .log to an fsynced file, whose name still needs a sync of `directory`. Returns its path, or
 * `undefined` if there are only zeros. Unreadable blocks become zeros. Throws `DiskError`.
 */
export function* setAsideRange(
  disk: Disk,
  directory: string,
  range: ByteRange,
  isLost = false,
): ReadSteps<string | undefined> {
  const { segment, position: from, endPosition: end } = range;
  if (from >= end) return undefined;
  const path = setAsidePath(disk, directory, range.firstOffset, isLost);
  const zeros = Buffer.alloc(Math.min(WINDOW_BYTES, end - from));
  const window = new FileWindow(segment.log.pin(), { to: end, readBytes: 0, passesBadBlocks: true });
  let copy: ReturnType<Disk['openSync']> | undefined;
  let isWhole = false;
  try {
    for (let at = from; at < end; at += WINDOW_BYTES) {
      const bytes = yield* readableBytes(window, at);
      if (copy === undefined && bytes.equals(zeros.subarray(0, bytes.length))) continue;
      copy ??= disk.openSync(path, 'write');
      yield async () => void (await copy!.write([bytes], at - from));
    }
    yield () => copy?.sync();
    isWhole = true;
    return copy && path;
  } finally {
    copy?.closeSync();
    window.release();
    segment.log.unpin();
    if (!isWhole) discard(disk, path);
  }
}

/** Removes the copy of bytes that stay in their log after all. */
function discard(disk: Disk, path: string): void {
  try {
    disk.removeFileSync(path);
  } catch (error) {
    // The file was not created, or its log has gone with it, or its disk has failed.
    if (!isDiskError(error)) throw error;
  }
}

/** Whether a batch with a valid checksum may lie anywhere in the range. */
export function* mayHaveValidBatch({ segment, position, endPosition: to }: ByteRange): ReadSteps<boolean> {
  if (position >= to) return false;
  const window = new FileWindow(segment.log.pin(), { to, readBytes: 0, passesBadBlocks: true });
  let checkedBytes = 0;
  try {
    for (let start = position; start + MAGIC_POSITION < to; start += WINDOW_BYTES) {
      const magics = Buffer.from(yield* readableBytes(window, start + MAGIC_POSITION));
      for (let at = 0; at >= 0; at = magics.indexOf(MAGIC_V2, at + 1)) {
        const batch = yield* framedBatch(window, start + at);
        if (!(batch instanceof RecordBatch)) continue;
        checkedBytes += batch.sizeInBytes;
        if (checkedBytes > SEARCH_BYTES_MAX || batch.isValid()) return true;
      }
    }
    return false;
  } finally {
    window.release();
    segment.log.unpin();
  }
}

/** Up to {@link WINDOW_BYTES} from the position `from`, with zeros for each unreadable block. */
function* readableBytes(window: FileWindow, from: number): ReadSteps<Buffer> {
  const whole = yield* window.bytes(from, WINDOW_BYTES);
  if (whole !== undefined) return whole;
  const bytes = Buffer.alloc(Math.min(WINDOW_BYTES, window.to - from));
  for (let at = 0, length = 0; at < bytes.length; at += length) {
    length = BLOCK_BYTES - ((from + at) % BLOCK_BYTES);
    (yield* window.bytes(from + at, length))?.copy(bytes, at);
  }
  return bytes;
}
