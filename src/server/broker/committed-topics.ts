import { type Uuid, ZERO_UUID } from '../../base/uuid.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { Errors } from '../../protocol/errors.ts';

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
  /** The topic of the request, with its name. */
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
  /** Whether the client may commit offsets of a topic; `undefined` if it may of any. */
  readonly mayCommit: ((topic: string) => boolean) | undefined;
}

/**
 * Passes the existing partitions of a request to `commit`, which is the group coordinator, and merges its answer with the
 * errors of the other partitions.
 */
export function commitKnownTopics<R extends CommitRequest, A extends CommitAnswer>(
  request: R,
  checks: TopicChecks,
  commit: (request: R) => Promise<A>,
): Promise<A | MergedAnswer> | MergedAnswer {
  // The usual request needs no copy.
  if (!checks.byId && request.topics.length > 0 && request.topics.every(topic => isWhole(topic, checks)))
    return commit(request);
  const topics = request.topics.map(topic => resolve(topic, checks));
  const present: RequestTopic[] = [];
  for (const { topic, errors } of topics) {
    const partitions = topic.partitions.filter((_, i) => errors[i] === Errors.NONE);
    if (partitions.length > 0) present.push({ name: topic.name, topicId: topic.topicId, partitions });
  }
  if (present.length === 0) return merge(topics, []);
  return commit({ ...request, topics: present }).then(answer => merge(topics, answer.topics ?? []));
}

/** Whether a topic that is given by name has partitions, and all of them can be committed. */
function isWhole({ name, partitions }: RequestTopic, { image, mayCommit }: TopicChecks): boolean {
  const found = image.topics.topic(name);
  if (found === undefined || partitions.length === 0 || mayCommit?.(name) === false) return false;
  return partitions.every(({ partitionIndex }) => found.partitions[partitionIndex] !== undefined);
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
  const topicId: Uuid = byId ? topic.topicId : ZERO_UUID;
  return {
    topic: { name: found.name, topicId, partitions: topic.partitions },
    errors: topic.partitions.map(({ partitionIndex }) =>
      found.partitions[partitionIndex] === undefined ? Errors.UNKNOWN_TOPIC_OR_PARTITION : Errors.NONE,
    ),
  };
}
