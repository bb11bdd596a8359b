import { diff64, type Offset } from '../../../../common/base/int64.ts';
import { mapLimited } from '../../../../common/base/slots.ts';
import { ToolError } from '../../../../common/base/tool-error.ts';
import { alterConfigs, ConfigType } from '../../../../common/client/admin/configs.ts';
import { createTopics } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { type CommittedOffset, commitOffsets } from '../../../../common/client/cluster/group-offsets.ts';
import { EARLIEST, LATEST, positionsAt } from '../../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { GroupPosition } from '../directories/offset-corrections.ts';
import { backedUpBatches } from './backed-up-batches.ts';
import { committedBatches } from './committed-batches.ts';
import { type WrittenPartition, writePartition } from './partition-writer.ts';
import type { TopicPlan } from './topic-plan.ts';
import { type SettingChanges, settingsOf } from './topic-settings.ts';

const PARTITIONS_AT_ONCE = 8;

export interface TopicTarget {
  readonly name: string;
  readonly replicationFactor: number;
  /** `total` counts offsets, and so is more than the records of a compacted topic. */
  onProgress(records: number, total: number): void;
}

/** The place of a consumer group in a partition of the new topic. */
export interface RestoredPosition {
  readonly group: string;
  readonly partition: number;
  readonly oldOffset: Offset;
  readonly offset: number;
  readonly isCommitted: boolean;
  /** The reason why the commit was refused. */
  readonly problem?: string;
}

export interface RestoredTopic {
  readonly partitions: readonly { partition: number; records: number; keepsOffsets: boolean }[];
  readonly positions: readonly RestoredPosition[];
  readonly forRetention: SettingChanges;
}

/**
 * Creates a topic and produces the committed records of `plan` into it. The new topic shares nothing with the old one
 * in the store. Under its own name it also gets the offsets of its consumer groups. Throws {@link ToolError}.
 */
export async function restoreTopic(
  client: ClusterClient,
  plan: TopicPlan,
  target: TopicTarget,
): Promise<RestoredTopic> {
  const { name, replicationFactor } = target;
  const { atCreation, whenWritten, forRetention } = settingsOf(plan.source.image.configs.topic(plan.topic));
  await createTopics(client, [
    { name, partitions: plan.plans.length, replicationFactor, configs: atCreation },
  ]);
  let written: WrittenPartition[];
  try {
    written = await writePartitions(client, plan, target);
    await checkEnds(client, name, written);
    await alterConfigs(client, ConfigType.topic, name, whenWritten);
  } catch (error) {
    throw new ToolError(
      `${(error as Error).message}\nThe topic ${name} is not complete. Remove the cause, delete the topic, and run this again`,
    );
  }
  const positions: RestoredPosition[] = [];
  for (const [group, own] of plan.groups) {
    const newOffsetOf = ({ partition, offset }: GroupPosition) => written[partition]!.positions.get(offset)!;
    const offsets = own.map(each => ({ ...each, topic: name, offset: newOffsetOf(each) }));
    const outcome = name === plan.topic ? await commit(client, group, offsets) : { isCommitted: false };
    for (const each of own)
      positions.push({
        group,
        partition: each.partition,
        oldOffset: each.offset,
        offset: newOffsetOf(each),
        ...outcome,
      });
  }
  const partitions = written.map(({ records, keepsOffsets }, partition) => ({
    partition,
    records,
    keepsOffsets,
  }));
  return { partitions, positions, forRetention };
}

function writePartitions(
  client: ClusterClient,
  { source, reader, plans, cut, groups }: TopicPlan,
  target: TopicTarget,
): Promise<WrittenPartition[]> {
  const total = plans.reduce((sum, each) => sum + diff64(each.endOffset, each.logStartOffset), 0);
  const positions = [...groups.values()].flat();
  let done = 0;
  return mapLimited(plans, PARTITIONS_AT_ONCE, plan => {
    const { partition } = plan.partition;
    const { logStartOffset } = plan;
    const batchesFrom = (from: Offset) => backedUpBatches(source, reader, plan, from);
    return writePartition(
      client,
      { topic: target.name, partition },
      {
        batches: committedBatches(batchesFrom, logStartOffset, cut.partitions.get(plan.name)),
        logStartOffset,
        positions: positions.filter(each => each.partition === partition).map(({ offset }) => offset),
        onRecords: count => target.onProgress((done += count), total),
      },
    );
  });
}

/** Rejects unless each partition has exactly the written records. */
async function checkEnds(
  client: ClusterClient,
  topic: string,
  written: readonly WrittenPartition[],
): Promise<void> {
  const partitions = written.map((_, partition) => ({ topic, partition }));
  const starts = await positionsAt(client, partitions, EARLIEST);
  const ends = await positionsAt(client, partitions, LATEST);
  for (const [partition, { records }] of written.entries()) {
    const [start, end] = [starts[partition]!.offset, ends[partition]!.offset];
    if (start === 0 && end === records) continue;
    throw new ToolError(
      `${partitionKey(topic, partition)} begins at offset ${start} and ends at ${end}, but ${records} records were ` +
        'restored: another client has written or deleted records',
    );
  }
}

async function commit(
  client: ClusterClient,
  group: string,
  offsets: readonly CommittedOffset[],
): Promise<Pick<RestoredPosition, 'isCommitted' | 'problem'>> {
  try {
    await commitOffsets(client, group, offsets);
    return { isCommitted: true };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return {
      isCommitted: false,
      problem: error.code === Errors.UNKNOWN_MEMBER_ID ? 'the group has members' : error.message,
    };
  }
}
