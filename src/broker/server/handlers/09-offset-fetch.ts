import { ZERO_UUID } from '../../../common/base/uuid.ts';
import type {
  OffsetFetchGroup,
  OffsetFetchGroupAnswer,
} from '../../coordinator/group/offsets/offset-manager.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  OFFSET_FETCH,
  type OffsetFetchRequest,
  type OffsetFetchResponse,
} from '../../../common/protocol/messages/09-offset-fetch.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';
import type { Rights } from './rights.ts';

type Answer = Input<typeof OffsetFetchResponse>;
/** Asks the coordinator. */
type Read = (group: OffsetFetchGroup) => Promise<OffsetFetchGroupAnswer>;

/** The first version with an error code for the group. */
const TOP_LEVEL_ERROR_MIN_VERSION = 2;
/** The first version that can ask for several groups. */
const GROUPS_MIN_VERSION = 8;
/** The first version with topic ids in place of names. */
const TOPIC_ID_MIN_VERSION = 10;
const INVALID_OFFSET = -1;

/**
 * OffsetFetch, v0 to v10.
 *
 * - v0: offsets that went to ZooKeeper: refused, as by Apache Kafka 3.9 with KRaft.
 * - v2: null topics ask for all, an error code for the group. v3: throttle time. v5: leader epochs. v6: flexible.
 * - v7: stable offsets only, on demand. v8: several groups. v9: members of consumer groups (KIP-848).
 * - v10: topics by id.
 */
export const offsetFetch = defineHandler({
  ...OFFSET_FETCH,
  authorize: ['Describe Group', 'Describe Topic'],
  handle({ apiVersion, arrivedMs }, request, broker, rights) {
    if (apiVersion === 0) {
      throw new KafkaError(Errors.UNSUPPORTED_VERSION, 'offsets of version 0 were kept in ZooKeeper');
    }
    const asked = groupsOf(request, apiVersion);
    const read: Read = group => broker.groupCoordinator.fetchOffsets(group, request.requireStable, arrivedMs);
    const fetches = asked.map(group => fetchGroup(group, read, apiVersion, broker, rights));
    return Promise.all(fetches).then(groups => {
      const isOfConsumer = asked.length === 1 && asked[0]!.topics !== null;
      if (isOfConsumer && groups[0]!.errorCode === Errors.COORDINATOR_NOT_AVAILABLE)
        throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
      return answerOf(groups, request, apiVersion);
    });
  },
  failure(request, errorCode, _message, { apiVersion }): Answer | undefined {
    // After this error librdkafka never asks again, and its consumer stays idle. It does retry a lost connection.
    if (errorCode === Errors.COORDINATOR_NOT_AVAILABLE) return undefined;
    const groups = groupsOf(request, apiVersion).map(({ groupId }) => ({ groupId, errorCode }));
    return answerOf(groups, request, apiVersion);
  },
});

function groupsOf(request: OffsetFetchRequest, apiVersion: number): OffsetFetchGroup[] {
  if (apiVersion >= GROUPS_MIN_VERSION) return request.groups;
  const topics = request.topics?.map(topic => ({ ...topic, topicId: ZERO_UUID })) ?? null;
  return [{ groupId: request.groupId, memberId: null, memberEpoch: -1, topics }];
}

/** Never rejects. An error is returned in the answer for the group. */
async function fetchGroup(
  group: OffsetFetchGroup,
  read: Read,
  apiVersion: number,
  broker: BrokerServices,
  rights: Rights<'Describe Group' | 'Describe Topic'>,
): Promise<OffsetFetchGroupAnswer> {
  const { groupId, topics } = group;
  const byId = apiVersion >= TOPIC_ID_MIN_VERSION;
  try {
    rights.require('Describe Group', groupId);
    const mayDescribe = rights.filter('Describe Topic');
    if (topics !== null) {
      return byId || mayDescribe !== undefined
        ? await fetchSome(group, topics, read, broker, byId, mayDescribe)
        : await read(group);
    }
    const topicIdOf = byId ? (name: string) => broker.metadata().topics.topic(name)?.id : undefined;
    const all = await read({ ...group, topicIdOf });
    const visible = all.topics?.filter(({ name }) => rights.allowsQuietly('Describe Topic', name)) ?? [];
    return { ...all, topics: visible };
  } catch (error) {
    return { groupId, errorCode: errorCodeOf(error) };
  }
}

/** Asks the coordinator only for topics that exist (if named by id) and that the client may describe. */
async function fetchSome(
  group: OffsetFetchGroup,
  topics: NonNullable<OffsetFetchGroup['topics']>,
  read: Read,
  broker: BrokerServices,
  byId: boolean,
  mayDescribe: ((topic: string) => boolean) | undefined,
): Promise<OffsetFetchGroupAnswer> {
  const image = broker.metadata();
  const resolved = topics.map(topic => {
    const name = byId ? image.topics.topicById(topic.topicId)?.name : topic.name;
    let refusal: number | undefined;
    if (name === undefined) refusal = Errors.UNKNOWN_TOPIC_ID;
    else if (mayDescribe?.(name) === false) refusal = Errors.TOPIC_AUTHORIZATION_FAILED;
    return { topic: { ...topic, name: name ?? '' }, refusal };
  });
  const asked = resolved.filter(({ refusal }) => refusal === undefined).map(({ topic }) => topic);
  const answer = await read({ ...group, topics: asked });
  let next = 0;
  return {
    ...answer,
    topics: resolved.map(({ topic: { topicId, partitionIndexes }, refusal }, index) =>
      refusal === undefined
        ? answer.topics![next++]!
        : {
            name: topics[index]!.name,
            topicId,
            partitions: partitionIndexes.map(partition => failedPartition(partition, refusal)),
          },
    ),
  };
}

/** Versions before v8 ask for one group, whose fields are at the top of the answer. */
function answerOf(groups: OffsetFetchGroupAnswer[], request: OffsetFetchRequest, apiVersion: number): Answer {
  if (apiVersion >= GROUPS_MIN_VERSION) return { groups };
  const group = groups[0]!;
  const errorCode = group.errorCode ?? Errors.NONE;
  if (errorCode === Errors.NONE)
    return { topics: (group.topics ?? []).map(({ name, partitions }) => ({ name, partitions })) };
  if (apiVersion >= TOP_LEVEL_ERROR_MIN_VERSION) return { errorCode };
  return {
    topics: (request.topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(index => failedPartition(index, errorCode)),
    })),
  };
}

function failedPartition(partitionIndex: number, errorCode: number) {
  return {
    partitionIndex,
    committedOffset: INVALID_OFFSET,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode,
  };
}
