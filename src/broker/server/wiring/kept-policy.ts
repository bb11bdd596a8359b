import type { KeptPolicy } from '../../log/directories/kept-files.ts';
import type { BrokerContext } from './broker-context.ts';
import type { TopicHistory } from '../../quorum/topic-history.ts';

/** Answers the questions of `KeptFiles` from the current metadata. */
export function keptPolicyOf(
  {
    nodeId,
    config,
    metadata,
    topicConfig,
  }: Pick<BrokerContext, 'nodeId' | 'config' | 'metadata' | 'topicConfig'>,
  history: Pick<TopicHistory, 'isDeleted'>,
): KeptPolicy {
  return {
    nodeId,
    keepMs: () => config().long('healing.keep.ms'),
    factsOf(topicId, index) {
      if (history.isDeleted(topicId)) return { isTopicDeleted: true, isInSync: false, here: 'unassigned' };
      const topic = metadata().topics.topicById(topicId);
      const partition = topic?.partitions[index];
      if (topic === undefined || partition === undefined) return undefined;
      const { leader, isr, replicas } = partition;
      const minIsr = Math.min(topicConfig(topic.name).minInsyncReplicas, replicas.length);
      const notInSync = replicas.includes(nodeId) ? 'behind' : 'unassigned';
      const here = isr.includes(nodeId) ? 'inSync' : notInSync;
      return { isTopicDeleted: false, isInSync: leader >= 0 && isr.length >= minIsr, here };
    },
  };
}
