import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  READ_REPLICA,
  type ReadReplicaRequest,
} from '../../../common/protocol/messages/30006-read-replica.ts';
import { type ReplicaAnswer, readForRepair } from '../../healing/repair/replica-reader.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { RequestContext } from '../network/request-context.ts';
import { defineHandler } from './handler.ts';

/** ReadReplica, 0: gives records of this broker's replica to a broker that repairs its own. No quota applies. */
export const readReplica = defineHandler({
  ...READ_REPLICA,
  authorize: ['ClusterAction Cluster'],
  handle: serveReadReplica,
});

/** The caller has checked ClusterAction. A `KafkaError` becomes the error code of the answer. */
export async function serveReadReplica(
  { connectionId }: RequestContext,
  request: ReadReplicaRequest,
  broker: BrokerServices,
): Promise<ReplicaAnswer> {
  const { config, runtime, replicaManager } = broker;
  let partition: Partition | undefined;
  const currentLog = () => {
    partition = partitionOf(request, broker);
    return partition.logForRepair();
  };
  try {
    const answer = await readForRepair(runtime.timers, currentLog, {
      offset: request.offset,
      maxBytes: Math.max(0, Math.min(request.maxBytes, config.int('fetch.max.bytes'))),
      connectionId,
      tierWaitMs: config.int('remote.fetch.max.wait.ms'),
    });
    for (const traffic of [partition!.traffic, replicaManager.traffic])
      traffic.replicationBytesOut += answer.records?.length ?? 0;
    return answer;
  } catch (error) {
    if (error instanceof KafkaError) return { errorCode: error.code };
    if (partition?.log?.stopIfBroken(error)) return { errorCode: Errors.KAFKA_STORAGE_ERROR };
    throw error;
  }
}

function partitionOf({ topicId, partition }: ReadReplicaRequest, broker: BrokerServices): Partition {
  const topic = broker.metadata().topics.topicById(topicId);
  if (topic === undefined) throw new KafkaError(Errors.UNKNOWN_TOPIC_ID);
  const found = broker.replicaManager.partitionOrThrow({ topic: topic.name, partition });
  if (found.topicId !== topicId) throw new KafkaError(Errors.INCONSISTENT_TOPIC_ID);
  return found;
}
