import { type BrokerEpoch, type Int64, type Offset, parseInt64 } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { isUuid, type Uuid } from '../../../common/base/uuid.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { CheckpointFile, CorruptCheckpointError } from '../disk/checkpoint-file.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import { ReplacedFile } from '../disk/replaced-file.ts';
import type { UnifiedLog } from '../unified-log.ts';

/*
 * Kafka's clean-shutdown marker and checkpoints speak for one log directory, and stay behind when a partition's folder
 * moves. This checkpoint lists the logs of all directories, and every directory has it. Its first entry is the broker
 * epoch, and each further one is a log:
 *
 *     topicId partition logStartOffset highWatermark logEndOffset isHighWatermarkExact
 *
 * It stays until the next clean stop replaces it, and is valid only until the broker registers again.
 */

const FILE = 'clean-stop-checkpoint';

export interface ClosedLog {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly logStartOffset: Offset;
  readonly highWatermark: Offset;
  readonly logEndOffset: Offset;
  readonly isHighWatermarkExact: boolean;
}

/** The logs that the process with `brokerEpoch` has synced and closed. */
export interface CleanStop {
  readonly brokerEpoch: BrokerEpoch;
  readonly logs: readonly ClosedLog[];
}

/** Writes the checkpoint into each of `directories`. One copy is enough, so a disk error is only logged. */
export async function writeCleanStop(
  disk: Disk,
  logger: Logger,
  directories: Iterable<string>,
  brokerEpoch: BrokerEpoch,
  logs: readonly UnifiedLog[],
): Promise<void> {
  const entries = logs.flatMap(
    ({ topicId, topicPartition, logStartOffset, highWatermark, logEndOffset, completeness }) => {
      const isExact = completeness.isHighWatermarkExact && highWatermark < logEndOffset;
      const fields = [topicPartition.partition, logStartOffset, highWatermark, logEndOffset, Number(isExact)];
      return topicId === undefined ? [] : `${topicId} ${fields.join(' ')}`;
    },
  );
  const content = CheckpointFile.format([`${brokerEpoch}`, ...entries]);
  const write = async (directory: string): Promise<void> => {
    try {
      await new ReplacedFile(disk, `${directory}/${FILE}`).replace(() => ({ content, onReplaced() {} }));
    } catch (error) {
      if (!isDiskError(error)) throw error;
      logger.warn(`${FILE} cannot be written`, { directory, error: String(error) });
    }
  };
  await Promise.all(Array.from(directories, write));
}

/** Returns the latest checkpoint in `directories`. A file that cannot be read proves nothing, and is left out. */
export function readCleanStop(
  disk: Disk,
  logger: Logger,
  directories: Iterable<string>,
): CleanStop | undefined {
  let latest: CleanStop | undefined;
  for (const directory of directories) {
    const path = `${directory}/${FILE}`;
    try {
      const [epoch, ...entries] = CheckpointFile.read(disk, path) ?? [];
      if (epoch === undefined) continue;
      const brokerEpoch = numberOf(epoch, path);
      if (brokerEpoch > (latest?.brokerEpoch ?? -1))
        latest = { brokerEpoch, logs: entries.map(entry => parseLog(entry, path)) };
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError) && !isDiskError(error)) throw error;
      logger.warn(`${FILE} cannot be read`, { directory, error: String(error) });
    }
  }
  return latest;
}

function parseLog(entry: string, path: string): ClosedLog {
  const [topicId = '', ...fields] = entry.split(' ');
  const at = (slot: number): Offset => numberOf(fields[slot] ?? '', path);
  const [logStartOffset, highWatermark, logEndOffset] = [at(1), at(2), at(3)];
  if (!isUuid(topicId) || logStartOffset > highWatermark || highWatermark > logEndOffset)
    throw new CorruptCheckpointError(path, `'${entry}' is not a log`);
  const partition = Number(at(0));
  return {
    topicId,
    partition,
    logStartOffset,
    highWatermark,
    logEndOffset,
    isHighWatermarkExact: at(4) === 1,
  };
}

function numberOf(text: string, path: string): Int64 {
  const value = parseInt64(text);
  if (value === undefined) throw new CorruptCheckpointError(path, `'${text}' is not a number`);
  return value;
}
