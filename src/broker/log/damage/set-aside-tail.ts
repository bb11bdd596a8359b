import { logHealing } from '../../../common/base/healing.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogEnvironment } from '../log-environment.ts';
import type { Damage } from '../segment/log-segment.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import { FileWindow, WINDOW_BYTES } from '../segment/file-window.ts';
import type { LogState } from '../state/log-state.ts';

/** A free path for bytes from `offset` on. Apache Kafka ignores such files, and no broker removes them. */
export function setAsidePath(disk: Disk, directory: string, offset: Offset): string {
  for (let count = 1; ; count++) {
    const path = `${directory}/set-aside-${offset}-${count}.bytes`;
    if (disk.statSync(path) === undefined) return path;
  }
}

/**
 * Copies the end of a log that is about to be truncated at `from`, and logs that. `renamed` are the paths of later
 * segments that the caller has set aside itself. A full disk does not hold up the truncation. Throws `DiskError`.
 */
export function* setAsideFrom(
  { disk, logger }: LogEnvironment,
  { segments, directory, topicPartition }: Pick<LogState, 'segments' | 'directory' | 'topicPartition'>,
  from: Pick<Damage, 'segment' | 'position' | 'firstOffset' | 'evidence'>,
  renamed: readonly string[] = [],
): ReadSteps<void> {
  const setAside: string[] = [];
  for (const segment of segments.all.slice(segments.all.indexOf(from.segment))) {
    const { position, firstOffset } =
      segment === from.segment ? from : { position: 0, firstOffset: segment.baseOffset };
    try {
      const range = { segment, position, endPosition: segment.writtenBytes, firstOffset };
      const path = yield* setAsideRange(disk, directory, range);
      if (path !== undefined) setAside.push(path);
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      logger.error('the disk is too full to keep a copy of truncated bytes', {
        path: segment.log.path,
        position,
      });
    }
  }
  if (setAside.push(...renamed) === 0) return;
  yield () => disk.syncDirectory(directory);
  logHealing(
    logger,
    'repair',
    { type: 'topic', name: topicPartition.topic },
    'the end of a log was incomplete, and is truncated: its bytes are set aside, and you may delete them',
    { ...topicPartition, firstOffset: String(from.firstOffset), evidence: from.evidence, setAside },
  );
}

/**
 * Copies a range of a .log to an fsynced file, whose name still needs a sync of `directory`. Returns its path, or
 * `undefined` if there are only zeros. Unreadable blocks become zeros. Throws `DiskError`.
 */
export function* setAsideRange(
  disk: Disk,
  directory: string,
  range: Pick<Damage, 'segment' | 'position' | 'endPosition' | 'firstOffset'>,
): ReadSteps<string | undefined> {
  const { segment, position: from, endPosition: end } = range;
  if (from >= end) return undefined;
  const path = setAsidePath(disk, directory, range.firstOffset);
  const zeros = Buffer.alloc(Math.min(WINDOW_BYTES, end - from));
  const window = new FileWindow(segment.log.pin(), { to: end, passesBadBlocks: true });
  let copy: ReturnType<Disk['openSync']> | undefined;
  try {
    for (let at = from; at < end; at += WINDOW_BYTES) {
      const bytes = yield* window.bytes(at, WINDOW_BYTES);
      if (bytes === undefined || (copy === undefined && bytes.equals(zeros.subarray(0, bytes.length))))
        continue;
      copy ??= disk.openSync(path, 'write');
      yield async () => void (await copy!.write([bytes], at - from));
    }
    yield () => copy?.sync();
    return copy && path;
  } catch (error) {
    if (isNoRoom(error)) disk.removeFileSync(path);
    throw error;
  } finally {
    copy?.closeSync();
    window.release();
    segment.log.unpin();
  }
}
