import { diff64 } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import type { LogDirectory } from './log-directory.ts';
import type { LogRegistry } from './log-registry.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import type { UnifiedLog } from '../unified-log.ts';

export interface LogDirDescription {
  readonly logDir: string;
  readonly directoryId: Uuid | undefined;
  /** KAFKA_STORAGE_ERROR if the log directory is offline, else NONE. */
  readonly errorCode: number;
  /** The size of the file system; -1 if the log directory is offline. */
  readonly totalBytes: number;
  readonly usableBytes: number;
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
      const { totalBytes, usableBytes } = disk.spaceSync(path);
      return {
        logDir: path,
        directoryId,
        errorCode: Errors.NONE,
        totalBytes,
        usableBytes,
        logs,
      };
    } catch (error) {
      state.fail(error as Error);
    }
  }
  const errorCode = Errors.KAFKA_STORAGE_ERROR;
  return { logDir: path, directoryId, errorCode, totalBytes: -1, usableBytes: -1, logs: [] };
}

export function describeLog(log: UnifiedLog, registry: LogRegistry): LogDescription {
  const { topicPartition, isFuture, sizeInBytes } = log;
  const end = isFuture ? (registry.get(topicPartition)?.logEndOffset ?? 0) : log.highWatermark;
  const offsetLag = Math.max(0, diff64(end, log.logEndOffset));
  return { topicPartition, sizeInBytes, offsetLag, isFuture };
}
