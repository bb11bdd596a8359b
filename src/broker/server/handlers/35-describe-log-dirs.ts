import type { LogDirDescription, LogManager } from '../../log/directories/log-manager.ts';
import { remainingDirectories, unusedDirectories } from '../../log/directories/retired-directory.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_LOG_DIRS,
  type DescribeLogDirsRequest,
} from '../../../common/protocol/messages/35-describe-log-dirs.ts';
import { defineHandler } from './handler.ts';

/**
 * DescribeLogDirs, 0 to 5. v3 a top-level error; v4 the space of the file system (KIP-827); v5 whether a directory gets
 * no new replicas (KIP-1066).
 */
export const describeLogDirs = defineHandler({
  ...DESCRIBE_LOG_DIRS,
  authorize: ['Describe Cluster'],
  async handle(
    _context,
    { topics, withHolds, withDirectories, withKept, withDevice, withUnusedDirectories },
    broker,
  ) {
    await broker.replicaManager.whenApplied();
    // The listing comes first, so that a log directory which it has left out is described as offline.
    const listed = withDirectories ? await listDirectories(broker.logManager, remainingDirectories) : null;
    const unused = withUnusedDirectories ? await listDirectories(broker.logManager, unusedDirectories) : null;
    const kept = withKept ? await describeKept(broker.logManager) : undefined;
    const directories = await broker.logManager.describeLogDirs(
      topics === null ? undefined : distinct(topics),
      withHolds,
    );
    const reasons: string[] = [];
    const cordoned = broker.metadata().cluster.broker(broker.nodeId)?.cordonedDirectories ?? [];
    const results = directories.map(directory => ({
      errorCode: directory.errorCode,
      logDir: directory.logDir,
      topics: directory.errorCode === Errors.NONE ? topicsOf(directory, reasons) : [],
      totalBytes: directory.totalBytes,
      usableBytes: directory.usableBytes,
      device: withDevice ? (directory.device ?? -1) : -1,
      isCordoned: directory.directoryId !== undefined && cordoned.includes(directory.directoryId),
      kept: kept?.get(directory.logDir) ?? null,
    }));
    return {
      errorCode: Errors.NONE,
      results,
      holdReasons: withHolds ? reasons : null,
      directories: listed,
      unusedDirectories: unused,
    };
  },
  // Versions before 3 have no error code, so a refused request gets an answer without directories.
  failure: (_request, errorCode) => ({ errorCode, results: [] }),
});

async function listDirectories(
  { environment, onlineLogDirs }: LogManager,
  list: typeof remainingDirectories,
): Promise<string[]> {
  try {
    return (await Promise.all(onlineLogDirs.map(logDir => list(environment.disk, logDir)))).flat();
  } catch (error) {
    throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, (error as Error).message);
  }
}

/** A log directory whose files cannot be listed has no description. */
async function describeKept(logManager: LogManager) {
  const describe = async (logDir: string) =>
    [
      logDir,
      await logManager
        .keptAt(logDir)!
        .describe()
        .catch(() => null),
    ] as const;
  return new Map(await Promise.all(logManager.onlineLogDirs.map(describe)));
}

function* distinct(topics: NonNullable<DescribeLogDirsRequest['topics']>) {
  for (const [topic, partitions] of new Map(topics.map(({ topic, partitions }) => [topic, partitions])))
    for (const partition of new Set(partitions)) yield { topic, partition };
}

/** Adds the reasons of the holds to `reasons`, each once. */
function topicsOf(directory: LogDirDescription, reasons: string[]) {
  const indexOf = (text: string) => (reasons.includes(text) ? reasons.indexOf(text) : reasons.push(text) - 1);
  return [...Map.groupBy(directory.logs, log => log.topicPartition.topic)].map(([name, logs]) => ({
    name,
    partitions: logs.map(({ topicPartition, sizeInBytes, offsetLag, isFuture, holds }) => ({
      partitionIndex: topicPartition.partition,
      partitionSize: sizeInBytes,
      offsetLag,
      isFutureKey: isFuture,
      holds:
        holds?.map(({ deletion, reason, bytes }) => ({ deletion, reasonIndex: indexOf(reason), bytes })) ??
        null,
    })),
  }));
}
