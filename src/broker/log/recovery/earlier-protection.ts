import { max64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import type { LogFacts } from '../state/log-manifest.ts';
import type { LoadOptions } from './load-options.ts';
import { setAsideRange } from './set-aside-tail.ts';

/**
 * The manifest of an earlier release can protect records from their deletion: those that another replica lacks, and
 * those that compaction would judge by a transaction whose marker is lost. Their segments get a second name, which
 * only an operator or the deletion of the topic removes. The log itself stays as it is.
 *
 * Returns whether any segment is protected. Throws `DiskError`, and KAFKA_STORAGE_ERROR if the disk has neither hard
 * links nor room for a copy.
 */
export function* keepProtected(
  environment: LogEnvironment,
  { directory, logStartOffset }: LoadOptions,
  segments: LogSegments,
  { keptStart = 0, keptEnd = 0, doubtful = [] }: Partial<LogFacts> = {},
): ReadSteps<boolean> {
  const { disk, runtime, logger } = environment;
  const from = max64(logStartOffset, doubtful.length > 0 ? 0 : keptStart);
  const to = doubtful.reduce((end, { endOffset }) => max64(end, endOffset), keptEnd);
  const kept = from < to ? segments.overlapping(from, to).filter(each => each.writtenBytes > 0) : [];
  for (const segment of kept) {
    const { baseOffset: firstOffset, writtenBytes: endPosition } = segment;
    const path = `${directory}/set-aside-${firstOffset}-kept.bytes`;
    try {
      if (disk.statSync(path) === undefined && runtime.disk.linkSync?.(segment.log.path, path) !== true) {
        const copy = yield* setAsideRange(disk, directory, {
          segment,
          position: 0,
          endPosition,
          firstOffset,
        });
        if (copy === undefined) continue;
        disk.renameSync(copy, path);
      }
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      const reason = `${directory} has no room to keep the records that an earlier release has protected`;
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${reason}: free some space, and restart the broker`);
    }
    environment.onSetAside?.(path);
  }
  if (kept.length === 0) return false;
  disk.syncDirectorySync(directory);
  logger.warn(
    'an earlier release has protected records, so their segments are also kept as set-aside files',
    {
      directory,
      segments: kept.length,
    },
  );
  return true;
}

/**
 * The start of a tiered log whose oldest segments were removed by hand under an earlier release. Another replica may
 * have uploaded them, and a leader deletes the remote segments below its start. So the log starts where it did before
 * the removal, until it has looked into the tier. Returns `undefined` for any other log.
 */
export function protectedStart(options: LoadOptions, facts: LogFacts | undefined): Offset | undefined {
  const { keptStart = -1 } = facts ?? {};
  const isLower = keptStart >= 0 && keptStart < options.logStartOffset;
  return isLower && options.config.remoteStorageEnable ? keptStart : undefined;
}
