import { errorCodeOf, Errors } from '../../../common/protocol/errors.ts';
import {
  ALTER_REPLICA_LOG_DIRS,
  type AlterReplicaLogDirsRequest,
} from '../../../common/protocol/messages/34-alter-replica-log-dirs.ts';
import { defineHandler } from './handler.ts';

/**
 * AlterReplicaLogDirs, v0 to v2 (KIP-113). v1 is as v0; v2 is flexible. The answer says whether the move has begun, or
 * is done already; DescribeLogDirs shows how far it is.
 */
export const alterReplicaLogDirs = defineHandler({
  ...ALTER_REPLICA_LOG_DIRS,
  authorize: ['Alter Cluster'],
  handle(_context, request, broker) {
    return answer(request, (topic, partition, logDir) => {
      try {
        broker.replicaManager.alterReplicaLogDir({ topic, partition }, logDir);
        return 0;
      } catch (error) {
        // As in Apache Kafka, whose tool waits for a reassigned replica only after this code.
        const code = errorCodeOf(error);
        return code === Errors.NOT_LEADER_OR_FOLLOWER ? Errors.REPLICA_NOT_AVAILABLE : code;
      }
    });
  },
  failure: (request, errorCode) => answer(request, () => errorCode),
});

/** Log directories by partition. If a partition is named in several directories, the last one counts. */
function answer(
  { dirs }: AlterReplicaLogDirsRequest,
  alter: (topic: string, partition: number, logDir: string) => number,
) {
  const logDirs = new Map<string, Map<number, string>>();
  for (const { path, topics } of dirs) {
    for (const { name, partitions } of topics) {
      const ofTopic = logDirs.get(name) ?? new Map<number, string>();
      logDirs.set(name, ofTopic);
      for (const partition of partitions) ofTopic.set(partition, path);
    }
  }
  return {
    results: Array.from(logDirs, ([topicName, partitions]) => ({
      topicName,
      partitions: Array.from(partitions, ([partitionIndex, logDir]) => ({
        partitionIndex,
        errorCode: alter(topicName, partitionIndex, logDir),
      })),
    })),
  };
}
