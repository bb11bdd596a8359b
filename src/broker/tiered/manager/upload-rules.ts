import { diff64, max64, type Offset } from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { ClosedSegment } from '../local/segment-upload.ts';
import { tierOf } from '../local/log-tier.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { Lineage } from '../lineage.ts';

/** Whether the closed segments of a topic go to the tier. */
export function isUploadEnabled({ remoteStorageEnable, remoteCopyDisable }: LogConfig): boolean {
  return remoteStorageEnable && !remoteCopyDisable;
}

/** The first offset of the local log that is not in the tier. */
export function firstUncopied(log: UnifiedLog, lineage: Lineage): Offset {
  return lineage.firstMissingFrom(max64(log.logStartOffset, log.localLogStartOffset));
}

/** The oldest closed segment that the tier lacks, if it has no open transaction and has waited long enough. */
export function nextToUpload(log: UnifiedLog, lineage: Lineage, nowMs: number): ClosedSegment | undefined {
  const from = firstUncopied(log, lineage);
  if (from >= log.segments.active.baseOffset) return undefined;
  const [segment] = tierOf(log).closedSegments(from);
  if (segment === undefined || segment.nextOffset > log.lastStableOffset) return undefined;
  const newerBytes = (): number =>
    log.segments.all.reduce(
      (sum, each) => sum + (each.baseOffset > segment.baseOffset ? each.writtenBytes : 0),
      0,
    );
  return hasWaited(log.config, diff64(nowMs, segment.maxTimestamp), newerBytes) ? segment : undefined;
}

/**
 * Whether a closed segment has waited for `remote.copy.lag.ms` or for `remote.copy.lag.bytes` (KIP-1241). `ageMs` is
 * the age of its newest record, and `newerBytes` returns the size of the segments after it.
 */
function hasWaited(config: LogConfig, ageMs: number, newerBytes: () => number): boolean {
  const lagMs = lagOf(config.remoteCopyLagMs, config.localRetentionMs, config.retentionMs);
  const lagBytes = lagOf(config.remoteCopyLagBytes, config.localRetentionBytes, config.retentionBytes);
  if (lagMs === 0 || lagBytes === 0) return true;
  // A timestamp of the future would hold back the upload for an unknown time.
  if (lagMs > 0 && (ageMs < 0 || ageMs >= lagMs)) return true;
  return lagBytes > 0 && newerBytes() >= lagBytes;
}

/** Resolves the values that refer to the retention. Returns -1 if this lag never ends. */
function lagOf(lag: number, localRetention: number, retention: number): number {
  if (lag !== -1) return lag;
  return localRetention === -2 ? retention : localRetention;
}
