import { min64, type Offset } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { setShareOffsets } from '../../../common/client/admin/share-groups.ts';
import { commitOffsets, committedOffsets } from '../../../common/client/cluster/group-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { firstUnfinished } from '../../../broker/coordinator/share-state/state-batches.ts';
import { isPassing, type RestoreTarget } from './restore-target.ts';
import { restoredEnd, type TopicPlan } from './topic-plan.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';

/** The position of a consumer group or a share group in a partition of the new topic. */
export interface RestoredPosition {
  readonly group: string;
  readonly partition: number;
  readonly oldOffset: Offset;
  /** It is below `oldOffset` if the group had read records that the backup lacks. */
  readonly offset: Offset;
  readonly isCommitted: boolean;
  /** The reason why the commit was refused. */
  readonly problem?: string;
}

type Outcome = Pick<RestoredPosition, 'isCommitted' | 'problem'>;

const HAS_MEMBERS = 'the group has members';
const HEARTBEAT_WAIT_MS = 20_000;
const GROUPS_AT_ONCE = 50;

/** A topic under another name is a copy, and changes no group. */
const NOT_WANTED: Outcome = { isCommitted: false };

/** Commits the offsets of the consumer groups that do not have them yet. */
export async function restoreConsumerGroups(
  target: RestoreTarget,
  plan: TopicPlan,
): Promise<RestoredPosition[]> {
  const { client, name: topic } = target;
  const groups = [...Map.groupBy(plan.positions, each => each.group)];
  const restored = await mapLimited(groups, GROUPS_AT_ONCE, async ([group, own]) => {
    const offsets = own.map(each => ({
      ...each,
      topic,
      oldOffset: each.offset,
      offset: min64(each.offset, restoredEnd(plan.plans[each.partition]!)),
    }));
    const commit = async (): Promise<void> => {
      const present = await committedOffsets(client, group);
      const changes = offsets.map(each => ({
        ...each,
        replacedOffset: present.get(partitionKey(topic, each.partition))?.offset ?? -1,
      }));
      if (changes.some(({ offset, replacedOffset }) => offset !== replacedOffset))
        await target.whileMarked(mark => commitOffsets(client, group, changes, undefined, mark));
    };
    const outcome = topic === plan.topic ? await outcomeOf(commit()) : NOT_WANTED;
    return offsets.map(({ partition, oldOffset, offset }) => ({
      group,
      partition,
      oldOffset,
      offset,
      ...outcome,
    }));
  });
  return restored.flat();
}

/** Gives share groups their start offsets, and the states and delivery counts of the records behind those. */
export async function restoreShareGroups(
  target: RestoreTarget,
  plan: TopicPlan,
): Promise<RestoredPosition[]> {
  const { client, name: topic } = target;
  const restored: RestoredPosition[] = [];
  for (const [group, states] of Map.groupBy(plan.shareStates, ({ key }) => key.groupId)) {
    const writeStates = async (): Promise<void> => {
      for (const { key, value } of states) {
        const { startOffset, stateBatches, deliveryCompleteCount = -1 } = value;
        await target.send(key.partition, {
          groupId: group,
          startOffset,
          stateBatches,
          deliveryCompleteCount,
        });
      }
    };
    const starts = states.map(({ key, value }) => ({
      topic,
      partition: key.partition,
      offset: value.startOffset,
    }));
    // The reset creates the states. A group with members refuses it, but creates them at a subscriber's next heartbeat.
    const restore = async (): Promise<Outcome> => {
      for (const retry = new RetryTimer(client.runtime, HEARTBEAT_WAIT_MS); ; await retry.pause()) {
        const reset = await outcomeOf(
          target.whileMarked(mark => setShareOffsets(client, group, starts, mark)),
        );
        const written = await outcomeOf(writeStates());
        if (written.isCommitted || reset.isCommitted) return written;
        if (reset.problem !== HAS_MEMBERS || retry.isExpired) return reset;
      }
    };
    const outcome = topic === plan.topic ? await restore() : NOT_WANTED;
    for (const { key, value } of states) {
      const offset = firstUnfinished(value.stateBatches, value.startOffset);
      restored.push({ group, partition: key.partition, oldOffset: offset, offset, ...outcome });
    }
  }
  return restored;
}

/** Rejects after an outage or an outdated request, so that the topic stays closed until the next run. */
async function outcomeOf(change: Promise<void>): Promise<Outcome> {
  try {
    await change;
    return { isCommitted: true };
  } catch (error) {
    if (!(error instanceof KafkaError) || isPassing(error)) throw error;
    if (error.code === Errors.INVALID_TOPIC_EXCEPTION)
      throw new ToolError(`the topic or a group has changed during this run: ${error.message}`);
    const hasMembers = error.code === Errors.UNKNOWN_MEMBER_ID || error.code === Errors.NON_EMPTY_GROUP;
    return { isCommitted: false, problem: hasMembers ? HAS_MEMBERS : error.message };
  }
}
