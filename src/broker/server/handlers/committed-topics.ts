import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { Errors } from '../../../common/protocol/errors.ts';

/** A topic in a request that commits offsets, by name or by id. */
interface RequestTopic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: readonly { readonly partitionIndex: number }[];
}

/** A topic in the group coordinator's answer. */
interface AnsweredTopic {
  readonly partitions?: readonly { readonly errorCode?: number | undefined }[] | undefined;
}

interface ResolvedTopic {
  /** The topic of the request, with its name and its id. */
  readonly topic: RequestTopic;
  /** The error codes of all partitions, in the order of the request. */
  readonly errors: readonly number[];
}

/** An OffsetCommit or TxnOffsetCommit request. */
interface CommitRequest {
  readonly topics: readonly RequestTopic[];
}

/** The group coordinator's answer. */
interface CommitAnswer {
  readonly topics?: readonly AnsweredTopic[] | undefined;
}

/** How the topics of a request are checked. */
export interface TopicChecks {
  readonly byId: boolean;
  readonly image: MetadataImage;
  /** Whether the client may commit offsets of a topic; `undefined` if all topics are allowed. */
  readonly mayCommit: ((topic: string) => boolean) | undefined;
}

/**
 * Passes the existing partitions of a request to `commit`, which is the group coordinator, and merges its answer with the
 * errors of the other partitions. The coordinator gets each topic with its name and its id, and stores both.
 */
export function commitKnownTopics<R extends CommitRequest, A extends CommitAnswer>(
  request: R,
  checks: TopicChecks,
  commit: (request: R) => Promise<A>,
): Promise<A | MergedAnswer> | MergedAnswer {
  const whole = checks.byId ? undefined : wholeTopics(request.topics, checks);
  // The usual request has no errors to merge.
  if (whole !== undefined && whole.length > 0) return commit({ ...request, topics: whole });
  const topics = request.topics.map(topic => resolve(topic, checks));
  const present: RequestTopic[] = [];
  for (const { topic, errors } of topics) {
    const partitions = topic.partitions.filter((_, i) => errors[i] === Errors.NONE);
    if (partitions.length > 0) present.push({ name: topic.name, topicId: topic.topicId, partitions });
  }
  if (present.length === 0) return merge(topics, []);
  return commit({ ...request, topics: present }).then(answer => merge(topics, answer.topics ?? []));
}

/** Adds the ids to topics that are given by name. Returns `undefined` unless all partitions can be committed. */
function wholeTopics(
  topics: readonly RequestTopic[],
  { image, mayCommit }: TopicChecks,
): RequestTopic[] | undefined {
  const whole: RequestTopic[] = [];
  for (const { name, partitions } of topics) {
    const found = image.topics.topic(name);
    if (found === undefined || partitions.length === 0 || mayCommit?.(name) === false) return undefined;
    if (partitions.some(({ partitionIndex }) => found.partitions[partitionIndex] === undefined))
      return undefined;
    whole.push({ name, topicId: found.id, partitions });
  }
  return whole;
}

type MergedAnswer = ReturnType<typeof merge>;

/** Builds the response for all topics. `answers` has the results for the partitions without an error. */
function merge(resolved: readonly ResolvedTopic[], answers: readonly AnsweredTopic[]) {
  let next = 0;
  const topics = resolved.map(({ topic, errors }) => {
    const asked = errors.includes(Errors.NONE);
    const answered = asked ? (answers[next++]?.partitions ?? []) : [];
    let nextPartition = 0;
    return {
      name: topic.name,
      topicId: topic.topicId,
      partitions: topic.partitions.map(({ partitionIndex }, i) => ({
        partitionIndex,
        errorCode:
          errors[i] === Errors.NONE ? (answered[nextPartition++]?.errorCode ?? Errors.NONE) : errors[i]!,
      })),
    };
  });
  return { topics };
}

/** Builds the response for a request that failed completely. The response has error codes for partitions only. */
export function failedTopics(topics: readonly RequestTopic[], errorCode: number) {
  return topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }));
}

function resolve(topic: RequestTopic, { byId, image, mayCommit }: TopicChecks): ResolvedTopic {
  const found = byId ? image.topics.topicById(topic.topicId) : image.topics.topic(topic.name);
  const name = byId ? found?.name : topic.name;
  if (name !== undefined && mayCommit?.(name) === false) {
    return { topic, errors: topic.partitions.map(() => Errors.TOPIC_AUTHORIZATION_FAILED) };
  }
  if (found === undefined) {
    const error = byId ? Errors.UNKNOWN_TOPIC_ID : Errors.UNKNOWN_TOPIC_OR_PARTITION;
    return { topic, errors: topic.partitions.map(() => error) };
  }
  return {
    topic: { name: found.name, topicId: found.id, partitions: topic.partitions },
    errors: topic.partitions.map(({ partitionIndex }) =>
      found.partitions[partitionIndex] === undefined ? Errors.UNKNOWN_TOPIC_OR_PARTITION : Errors.NONE,
    ),
  };
}
