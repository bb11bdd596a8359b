import { diff64, max64 } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import type { LogDirectory } from './log-directory.ts';
import type { LogRegistry } from './log-registry.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import { type HeldRecords, WHOLE_LOG } from '../state/holds.ts';
import type { UnifiedLog } from '../unified-log.ts';

export interface LogDirDescription {
  readonly logDir: string;
  readonly directoryId: Uuid | undefined;
  /** KAFKA_STORAGE_ERROR if the log directory is offline, else NONE. */
  readonly errorCode: number;
  /** The size of the file system; -1 if the log directory is offline. */
  readonly totalBytes: number;
  readonly usableBytes: number;
  /** The number of the file system on this machine, if it is known. */
  readonly device?: number | undefined;
  readonly logs: readonly LogDescription[];
}

export interface LogDescription {
  readonly topicPartition: TopicPartition;
  readonly sizeInBytes: number;
  /**
   * The number of offsets that the log lacks: up to the high watermark, or for a future log up to the end of the
   * current one.
   */
  readonly offsetLag: number;
  readonly isFuture: boolean;
  /** Left out unless it was asked for, and while it is unknown whether records are held. */
  readonly holds?: readonly (HeldRecords & { readonly bytes: number })[];
}

/** Describes one log directory for DescribeLogDirs. */
export function describeLogDir(
  disk: Disk,
  { path, state }: LogDirectory,
  directoryId: Uuid | undefined,
  logs: readonly LogDescription[],
): LogDirDescription {
  if (!state.isOffline) {
    try {
      const { totalBytes, usableBytes, device } = disk.spaceSync(path);
      return {
        logDir: path,
        directoryId,
        errorCode: Errors.NONE,
        totalBytes,
        usableBytes,
        device,
        logs,
      };
    } catch (error) {
      state.fail(error as Error);
    }
  }
  const errorCode = Errors.KAFKA_STORAGE_ERROR;
  return { logDir: path, directoryId, errorCode, totalBytes: -1, usableBytes: -1, logs: [] };
}

export function describeLog(log: UnifiedLog, registry: LogRegistry, withHolds = false): LogDescription {
  const { topicPartition, isFuture, sizeInBytes } = log;
  const end = isFuture ? (registry.get(topicPartition)?.logEndOffset ?? 0) : log.highWatermark;
  const offsetLag = Math.max(0, diff64(end, log.logEndOffset));
  const description = { topicPartition, sizeInBytes, offsetLag, isFuture };
  if (!withHolds || log.life < 0 || log.isOffline) return description;
  const sized = log.holds.held.map(held => ({ ...held, bytes: heldBytes(log, held) }));
  const holds = sized.filter(({ bytes }) => bytes !== 0);
  return holds.length > 0 || log.holds.isChecked ? { ...description, holds } : description;
}

/** The size of the local segments that wait; -1 for tombstones, which are an unknown part of their segments. */
function heldBytes(log: UnifiedLog, { deletion, from, upTo }: HeldRecords): number {
  if (deletion === 'tombstones') return -1;
  if (deletion === 'retention' && from === WHOLE_LOG && !log.config.cleanupPolicy.has('delete')) return 0;
  const first = deletion === 'compaction' ? max64(from, log.compaction.cleanerCheckpoint ?? 0) : from;
  return log.segments.overlapping(first, upTo).reduce((sum, { writtenBytes }) => sum + writtenBytes, 0);
}
