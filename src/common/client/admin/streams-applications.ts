import { LEAVE_GROUP } from '../../protocol/messages/13-leave-group.ts';
import { STREAMS_GROUP_HEARTBEAT } from '../../protocol/messages/88-streams-group-heartbeat.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { type ClusterClient, type Failure, topLevel } from '../cluster/cluster-client.ts';
import { askCoordinator } from '../cluster/coordinator.ts';
import { committedOffsets, commitOffsets, type CommittedOffset } from '../cluster/group-offsets.ts';
import { type DescribedMember, describeGroup, isOfOtherType, listGroups } from './groups.ts';
import { describeStreamsGroup, type StreamsGroup } from './streams-groups.ts';

/* A Kafka Streams application has a group with its id, and internal topics whose names begin with that id. */

const INTERNAL_ENDINGS: readonly RegExp[] = [
  /-(changelog|repartition|subscription-registration-topic|subscription-response-topic)$/,
  /.-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic$/,
];
/** A name that Kafka Streams has generated follows the application id directly. */
const BEFORE_GENERATED_NAME = /^(.+?)-(?:KSTREAM|KTABLE|COGROUPKSTREAM)-[A-Z-]+-\d{10}/;
const LEAVE = -1;

/** A topic that is named like an internal topic of an application. */
export interface InternalTopic {
  readonly name: string;
  /** `foreign`: the topic is in use as something else. `doubtful`: it may be another application's. */
  readonly verdict: 'own' | 'doubtful' | 'foreign';
  /** The reason for any verdict but `own`. */
  readonly reason?: string;
}

/** Whether a topic is named like an internal topic of the application. The name may fit other applications too. */
export function hasInternalName(applicationId: string, topic: string): boolean {
  return topic.startsWith(`${applicationId}-`) && INTERNAL_ENDINGS.some(ending => ending.test(topic));
}

/**
 * Decides which of `topics`, the names of all topics, belong to an application. Names alone cannot tell:
 * `shop-eu-carts-changelog` fits both `shop` and `shop-eu`. So the topologies and offsets of groups count first.
 * `inputs` are the topics that the user has named as input.
 */
export async function internalTopics(
  client: ClusterClient,
  id: string,
  topics: readonly string[],
  inputs: readonly string[] = [],
): Promise<InternalTopic[]> {
  const names = topics.filter(topic => hasInternalName(id, topic));
  if (names.length === 0) return [];
  const fits = (other: string): boolean => other !== id && names.some(name => name.startsWith(`${other}-`));
  const groupIds = (await listGroups(client))
    .filter(({ type }) => type.toLowerCase() !== 'share')
    .map(group => group.id);
  const users = new Map<string, string>();
  const readers = new Map<string, string>();
  for (const other of groupIds.filter(fits)) {
    const used = topologyTopics(await findStreamsGroup(client, other));
    // An application commits no offsets for its own changelogs, so such offsets show only a reader.
    for (const { topic } of (await committedOffsets(client, other)).values())
      if (topic.endsWith('-changelog')) readers.set(topic, other);
      else used.push(topic);
    for (const topic of used) if (topic.startsWith(`${other}-`)) users.set(topic, other);
  }
  const namedIds = topics.flatMap(topic => BEFORE_GENERATED_NAME.exec(topic)?.[1] ?? []);
  const longerIds = [...groupIds, ...namedIds].filter(other => other.startsWith(`${id}-`));
  const group = await findStreamsGroup(client, id);
  const ownTopics = topologyTopics(group);
  for (const { topic } of (await committedOffsets(client, id)).values())
    if (topic.endsWith('-changelog')) readers.set(topic, id);
  return names.map((name): InternalTopic => {
    if (group?.inputTopics.has(name)) return { name, verdict: 'foreign', reason: 'it is an input topic' };
    if (users.has(name)) return { name, verdict: 'foreign', reason: `group '${users.get(name)}' uses it` };
    if (inputs.includes(name)) {
      return readers.get(name) === id && !ownTopics.includes(name)
        ? { name, verdict: 'foreign', reason: 'it is an input topic' }
        : {
            name,
            verdict: 'doubtful',
            reason: 'you have named it as input, but it may hold state of the application',
          };
    }
    if (ownTopics.includes(name)) return { name, verdict: 'own' };
    if (readers.has(name))
      return {
        name,
        verdict: 'doubtful',
        reason: `it may be an input topic of group '${readers.get(name)}'`,
      };
    const longer = longerIds.find(other => hasInternalName(other, name));
    if (longer !== undefined)
      return { name, verdict: 'doubtful', reason: `it may belong to application '${longer}'` };
    if (group === undefined || group.topologyEpoch < 0) return { name, verdict: 'own' };
    return { name, verdict: 'doubtful', reason: "it is not in the application's topology" };
  });
}

function topologyTopics(group: StreamsGroup | undefined): string[] {
  return group === undefined ? [] : [...group.repartitionTopics, ...group.changelogTopics];
}

function findStreamsGroup(client: ClusterClient, id: string): Promise<StreamsGroup | undefined> {
  return describeStreamsGroup(client, id).catch(ignoreMissing);
}

function ignoreMissing(error: unknown): undefined {
  if (!isOfOtherType(error)) throw error;
  return undefined;
}

/** The members of an application's group, of either protocol; none if there is no group. */
export async function activeMembers(client: ClusterClient, id: string): Promise<readonly DescribedMember[]> {
  return (await describeGroup(client, id).catch(ignoreMissing))?.members ?? [];
}

/** Rejects if the user may not commit `offsets`. It commits as a member that cannot exist, and so changes nothing. */
export async function requireCommitRights(
  client: ClusterClient,
  id: string,
  offsets: readonly CommittedOffset[],
): Promise<void> {
  const nobody = { memberId: 'permission-check', generation: 0x7fff_ffff };
  const denials: number[] = [Errors.GROUP_AUTHORIZATION_FAILED, Errors.TOPIC_AUTHORIZATION_FAILED];
  for (const offset of new Map(offsets.map(each => [each.topic, each])).values()) {
    await commitOffsets(client, id, [offset], nobody).catch((error: unknown) => {
      if (!(error instanceof KafkaError) || denials.includes(error.code) || isRetriable(error.code))
        throw error;
    });
  }
}

/** Removes members from an application's group. A member that has left meanwhile is no error. */
export async function removeMembers(
  client: ClusterClient,
  id: string,
  members: readonly DescribedMember[],
): Promise<void> {
  const what = `remove members of group ${id}`;
  if ((await findStreamsGroup(client, id)) === undefined) {
    const leaving = members.map(({ memberId, instanceId }) => ({ memberId, groupInstanceId: instanceId }));
    await askCoordinator(client, id, what, LEAVE_GROUP, { groupId: id, members: leaving }, topLevel, {
      minVersion: 3,
    });
    return;
  }
  const unlessGone = (answer: Failure) =>
    answer.errorCode === Errors.UNKNOWN_MEMBER_ID ? { errorCode: Errors.NONE } : answer;
  for (const { memberId, instanceId } of members)
    await askCoordinator(
      client,
      id,
      what,
      STREAMS_GROUP_HEARTBEAT,
      { groupId: id, memberId, instanceId, memberEpoch: LEAVE },
      unlessGone,
    );
}
