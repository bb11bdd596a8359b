import type { ProduceRequest } from '../../../common/protocol/messages/00-produce.ts';
import { isOfChannel } from '../../channels/leader/channel-purposes.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { ProducedBatch } from '../../record-checks/checked-topic.ts';
import { mayActForCluster } from './handler.ts';
import type { Rights } from './rights.ts';

/** Whether the records of a request may have to fit schemas. Those of brokers, such as dead letters, never do. */
export function isChecked(context: RequestContext, broker: BrokerServices): boolean {
  if (broker.recordChecks.topics.size === 0) return false;
  const isOfBroker =
    isOfChannel(context.clientId) &&
    context.listenerName === broker.config.interBrokerListenerName &&
    mayActForCluster(context, broker.authorizer);
  return !isOfBroker;
}

/** The batches for topics that demand valid records, without those that will be refused for another reason. */
export function producedBatches(
  { topicData }: ProduceRequest,
  broker: BrokerServices,
  rights: Rights<'Write Topic'>,
): ProducedBatch[] {
  const batches: ProducedBatch[] = [];
  for (const { name, topicId, partitionData } of topicData) {
    const topic = broker.recordChecks.topics.get(
      name !== '' ? name : (broker.metadata().topics.topicById(topicId)?.name ?? ''),
    );
    if (topic === undefined || !rights.allowsQuietly('Write Topic', topic.name)) continue;
    for (const { index, records } of partitionData) {
      if (records !== null && broker.replicaManager.partition(topic.name, index)?.isLeader)
        batches.push({ topic, records });
    }
  }
  return batches;
}
