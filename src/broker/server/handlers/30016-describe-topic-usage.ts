import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_TOPIC_USAGE,
  type DescribeTopicUsageResponse,
  NO_TIME,
} from '../../../common/protocol/messages/30016-describe-topic-usage.ts';
import { newestWriteOf } from '../../log/segment/last-write.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';

interface Usage {
  readonly topicId: Uuid;
  readonly ledPartitions: number[];
  writtenMs: number;
  writtenBeforeMs: number;
  committedMs: number;
  activeGroups: number;
}

/**
 * DescribeTopicUsage, 0. It reads only memory that the logs and the coordinators have rebuilt from their files. It
 * names no group, and counts also those that the caller may not describe: otherwise their topics would look unused.
 */
export const describeTopicUsage = defineHandler({
  ...DESCRIBE_TOPIC_USAGE,
  authorize: ['Describe Topic'],
  async handle(_context, _request, broker, rights) {
    const { runtime, metadata } = broker;
    const usages = new Map<Uuid, Usage>();
    const usageOf = (topicId: Uuid): Usage => usages.getOrInsertComputed(topicId, noUsage);
    await addWrites(broker, usageOf);
    const commitStores = await addCommits(broker, usageOf);
    const topics: Usage[] = [];
    await runtime.turns.answers.each(usages.values(), usage => {
      const name = metadata().topics.topicById(usage.topicId)?.name;
      if (name !== undefined && rights.allowsQuietly('Describe Topic', name)) topics.push(usage);
    });
    return { errorCode: Errors.NONE, brokerTimestamp: runtime.clock.wallMs(), commitStores, topics };
  },
});

function noUsage(topicId: Uuid): Usage {
  const times = { writtenMs: NO_TIME, writtenBeforeMs: NO_TIME, committedMs: NO_TIME };
  return { topicId, ledPartitions: [], ...times, activeGroups: 0 };
}

async function addWrites({ runtime, replicaManager }: BrokerServices, usageOf: (id: Uuid) => Usage) {
  await runtime.turns.answers.each(replicaManager.partitions(), partition => {
    const { log } = partition;
    if (!partition.isLeader || partition.awaitsRepair || log === undefined || log.isOffline) return;
    const usage = usageOf(partition.topicId);
    usage.ledPartitions.push(partition.topicPartition.partition);
    const write = newestWriteOf(log);
    if (write === undefined) return;
    const field = write.isBound ? 'writtenBeforeMs' : 'writtenMs';
    usage[field] = Math.max(usage[field], write.atMs);
  });
}

async function addCommits(
  { runtime, metadata, groupCoordinator, shareCoordinator }: BrokerServices,
  usageOf: (id: Uuid) => Usage,
): Promise<DescribeTopicUsageResponse['commitStores']> {
  const onCommit = (topicId: Uuid, atMs: number): void => {
    const usage = usageOf(topicId);
    usage.committedMs = Math.max(usage.committedMs, atMs);
  };
  const onSubscription = (topicId: Uuid): void => void usageOf(topicId).activeGroups++;
  const { answers } = runtime.turns;
  const [ofGroups, ofShares] = await Promise.all([
    groupCoordinator.survey(answers, shard => shard.surveyTopics(onCommit, onSubscription)),
    shareCoordinator.survey(answers, shard => shard.surveyTopics(onCommit)),
  ]);
  return [
    { name: InternalTopic.CONSUMER_OFFSETS, ...ofGroups },
    { name: InternalTopic.SHARE_GROUP_STATE, ...ofShares },
  ].flatMap(store => {
    const topic = metadata().topics.topic(store.name);
    return topic === undefined ? [] : [{ ...store, partitionCount: topic.partitions.length }];
  });
}
