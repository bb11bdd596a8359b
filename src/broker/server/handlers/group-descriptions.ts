import { Errors, type KafkaError } from '../../../common/protocol/errors.ts';
import type { Message } from '../../../common/protocol/schema.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { encodeList, entryMessageOf } from './encoded-lists.ts';
import type { Rights } from './rights.ts';

interface DescribedGroup {
  readonly groupId?: string | undefined;
  readonly errorCode?: number | undefined;
  readonly members?: readonly unknown[] | undefined;
}

/** The parts in which ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe differ. */
export interface GroupDescriber<Group> {
  /** An entry of `groups.members` of the response, from {@link memberMessageOf}. */
  readonly member: Message;
  /** See `GroupCoordinator.confirm`. */
  readonly confirm: (groupIds: readonly string[]) => Promise<ReadonlyMap<string, KafkaError>>;
  readonly describe: (groupId: string) => Group;
  /** The topics that the description names. */
  readonly topicsOf: (group: Group) => readonly string[];
  /** The answer for a client that may not describe one of these topics. */
  readonly withoutTopics: (group: Group) => Group;
}

interface RefusedGroup {
  readonly groupId: string;
  readonly errorCode: number;
  readonly errorMessage?: string;
}

/** One entry of `groups.members` of a response, as a message of its own. */
export function memberMessageOf(response: Message): Message {
  return entryMessageOf(response, 'groups', 'members');
}

/** The answer for a consumer or share group with a topic that the client may not describe. */
export function topicsRefused({ groupId = '' }: DescribedGroup) {
  return {
    groupId,
    errorCode: Errors.TOPIC_AUTHORIZATION_FAILED,
    errorMessage: 'The group has described topic(s) that the client is not authorized to describe.',
  };
}

/**
 * Describes the groups of a request, as far as the client is authorized. The members of a large group take many
 * megabytes, so they are encoded here, over several turns of the event loop.
 */
export async function describeAuthorizedGroups<Group extends DescribedGroup>(
  runtime: Runtime,
  apiVersion: number,
  request: { readonly groupIds: readonly string[]; readonly includeAuthorizedOperations: boolean },
  rights: Rights<'Describe Group' | 'Describe Topic'>,
  describer: GroupDescriber<Group>,
): Promise<{ groups: (Group | RefusedGroup)[] }> {
  const mayDescribe = rights.filter('Describe Group');
  const maySee = rights.filter('Describe Topic');
  const authorized = (groupId: string): Group => {
    const group = describer.describe(groupId);
    if ((group.errorCode ?? Errors.NONE) !== Errors.NONE) return group;
    const whole = request.includeAuthorizedOperations
      ? { ...group, authorizedOperations: rights.operationsOn('Group', groupId) }
      : group;
    const isVisible = maySee === undefined || [...new Set(describer.topicsOf(group))].every(maySee);
    return isVisible ? whole : describer.withoutTopics(whole);
  };
  const allowed = request.groupIds.filter(groupId => mayDescribe?.(groupId) !== false);
  // The empty id is invalid at any coordinator.
  const refusals = await describer.confirm(allowed.filter(groupId => groupId !== ''));
  const isAllowed = new Set(allowed);
  const refused = request.groupIds
    .filter(groupId => !isAllowed.has(groupId))
    .map(groupId => ({ groupId, errorCode: Errors.GROUP_AUTHORIZATION_FAILED }));
  const described: (Group | RefusedGroup)[] = [];
  for (const groupId of allowed) {
    const refusal = refusals.get(groupId);
    if (refusal !== undefined) {
      described.push({ groupId, errorCode: refusal.code, errorMessage: refusal.message });
      continue;
    }
    const group = authorized(groupId);
    const members = await encodeList(runtime, describer.member, apiVersion, group.members ?? []);
    described.push(members.length === 0 ? group : { ...group, members });
  }
  return { groups: [...refused, ...described] };
}
