import { diff64, type Offset } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import {
  ConfigType,
  describeConfigs,
  endTopicRestore,
  restoreMarks,
} from '../../../common/client/admin/configs.ts';
import { awaitPropagation } from '../../../common/client/admin/metadata-propagation.ts';
import { createTopics } from '../../../common/client/admin/topics.ts';
import {
  MIRROR_STATE_KEY,
  pausesRetention,
  RESTORE_MARK_KEY,
  RETENTION_PAUSED_KEY,
} from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { THROTTLE_KEYS } from '../directories/new-cluster.ts';
import { type RestoredPosition, restoreConsumerGroups, restoreShareGroups } from './group-positions.ts';
import { PartitionWriter } from './partition-writer.ts';
import type { RestoreTarget } from './restore-target.ts';
import { restoredEnd, type TopicPlan } from './topic-plan.ts';
import { hasExpiringRecords } from './expiring-records.ts';

const PARTITIONS_AT_ONCE = 8;

export interface RestoredTopic {
  /** `records` counts those from `resumedAt` on. An earlier run has written the others. */
  readonly partitions: readonly {
    partition: number;
    records: number;
    resumedAt: Offset;
    endOffset: Offset;
  }[];
  readonly positions: readonly RestoredPosition[];
  readonly isRetentionPaused: boolean;
}

/** Creates the topic with its mark and the original settings. It gets a new id, and so its own remote segments. */
export async function createTarget(
  { client, name, mark }: RestoreTarget,
  { source, topic, plans }: TopicPlan,
  replicationFactor = plans[0]!.replicationFactor,
): Promise<void> {
  const configs = new Map(source.image.configs.topic(topic)).set(RESTORE_MARK_KEY, mark);
  for (const key of [...THROTTLE_KEYS, RETENTION_PAUSED_KEY, MIRROR_STATE_KEY]) configs.delete(key);
  try {
    await createTopics(client, [{ name, partitions: plans.length, replicationFactor, configs }]);
    await awaitPropagation(client);
  } catch (error) {
    // A request that was repeated may have taken effect the first time.
    await awaitPropagation(client);
    if ((await restoreMarks(client, [name])).get(name) !== mark) throw error;
  }
}

/** Writes the records that the topic still lacks and the positions of its groups, and opens it to clients. */
export async function restoreTopic(
  target: RestoreTarget,
  plan: TopicPlan,
  onProgress: (offsets: number, total: number) => void,
): Promise<RestoredTopic> {
  const total = plan.plans.reduce((sum, each) => sum + diff64(restoredEnd(each), each.logStartOffset), 0);
  let done = 0;
  const writers = plan.plans.map(
    each => new PartitionWriter(target, plan, each, count => onProgress((done += count), total)),
  );
  const write = async () =>
    (await mapLimited(writers, PARTITIONS_AT_ONCE, each => each.write())).includes(true);
  // A consumer that starts during the restore must find its offsets.
  await restoreConsumerGroups(target, plan);
  await write();
  const isRetentionPaused =
    pausesRetention(plan.source.image.configs.topic(plan.topic).get(RETENTION_PAUSED_KEY)) ||
    (await wouldExpire(target, writers));
  let positions: RestoredPosition[];
  // A partition that was complete hours ago may have lost records since, so the last pass must find nothing to write.
  do
    positions = [...(await restoreConsumerGroups(target, plan)), ...(await restoreShareGroups(target, plan))];
  while (await write());
  await endTopicRestore(target.client, target.name, target.mark, isRetentionPaused);
  const partitions = writers.map(({ records, resumedAt = 0, endOffset }, partition) => ({
    partition,
    records,
    resumedAt,
    endOffset,
  }));
  return { partitions, positions, isRetentionPaused };
}

async function wouldExpire(
  { client, name }: RestoreTarget,
  writers: readonly PartitionWriter[],
): Promise<boolean> {
  const settings = (await describeConfigs(client, ConfigType.topic, [name])).get(name) ?? [];
  const contents = await mapLimited(writers, PARTITIONS_AT_ONCE, each => each.content());
  return contents.some(each => hasExpiringRecords(settings, each, client.runtime.clock.wallMs()));
}
