import type { CoordinatorResult, Steps } from '../runtime/coordinator-shard.ts';
import type { ClassicGroupManager } from './classic/classic-group-manager.ts';
import type { ConsumerGroupManager } from './consumer/consumer-group-manager.ts';
import type { GroupRecord } from './records/group-records.ts';
import type { GroupManager } from './registry/group-manager.ts';

/** A change that a test forces on a group. No request of the protocol leads to it. */
export type ForcedChange =
  | { readonly type: 'rebalance' }
  /** `member` is a member id, a client id or an instance id. Without it, all sessions expire. */
  | { readonly type: 'expiry'; readonly member?: string | undefined };

interface Managers {
  readonly groups: GroupManager;
  readonly classic: ClassicGroupManager;
  readonly consumer: ConsumerGroupManager;
}

/**
 * Forces a change on a classic or consumer group. The response has the ids of the affected members. It is empty, and
 * nothing changes, if there are no such members or a classic group is rebalancing. Throws `GROUP_ID_NOT_FOUND` for a
 * group of another type.
 */
export function* forceChange(
  { groups, classic, consumer }: Managers,
  groupId: string,
  change: ForcedChange,
): Steps<CoordinatorResult<string[], GroupRecord>> {
  const unchanged = { records: [], response: [] };
  const name = change.type === 'expiry' ? change.member : undefined;
  const isNamed = (...names: (string | null)[]): boolean => name === undefined || names.includes(name);
  const group = groups.classic.find(groupId) ?? groups.consumer.getUnlessFree(groupId);
  if (group === undefined) return unchanged;
  if (group.type === 'classic') {
    const members = [...group.members].filter(each =>
      isNamed(each.memberId, each.clientId, each.groupInstanceId),
    );
    if (members.length === 0 || !group.isInState('Stable')) return unchanged;
    const { rebalancer } = classic;
    const result =
      change.type === 'expiry' ? rebalancer.expire(group, members) : rebalancer.prepareRebalance(group);
    return { ...result, response: members.map(({ memberId }) => memberId) };
  }
  const members = [...group.members].filter(each => isNamed(each.memberId, each.clientId, each.instanceId));
  if (members.length === 0) return unchanged;
  const result = yield* change.type === 'expiry'
    ? consumer.remove(group, members)
    : consumer.revokeAll(group);
  return { ...result, response: members.map(({ memberId }) => memberId) };
}
