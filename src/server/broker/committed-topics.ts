import { type Uuid, ZERO_UUID } from '../../base/uuid.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { Errors } from '../../protocol/errors.ts';

/** A topic in a request that commits offsets, by name or by id. */
interface RequestTopic<P> {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: P[];
}

/** A topic in the group coordinator's answer. */
interface AnsweredTopic {
  readonly partitions?: readonly { readonly errorCode?: number | undefined }[] | undefined;
}

interface ResolvedTopic<T> {
  /** The topic of the request, with its name. */
  readonly topic: T;
  /** The error codes of all partitions, in the order of the request. */
  readonly errors: readonly number[];
}

/**
 * The topics of an OffsetCommit or TxnOffsetCommit request. Only existing partitions are passed to the group
 * coordinator, and its answers are merged with the errors of the others.
 */
export class CommittedTopics<P extends { readonly partitionIndex: number }, T extends RequestTopic<P>> {
  private readonly topics: readonly ResolvedTopic<T>[];

  /** `mayCommit`: whether the client may commit offsets of a topic; left out if it may of any. */
  constructor(
    topics: readonly T[],
    byId: boolean,
    image: MetadataImage,
    mayCommit?: (topic: string) => boolean,
  ) {
    this.topics = topics.map(topic => resolve(topic, byId, image, mayCommit));
  }

  /** The topics to commit, with their existing partitions. Topics without any are omitted. */
  get present(): T[] {
    return this.topics.flatMap(({ topic, errors }) => {
      const partitions = topic.partitions.filter((_, i) => errors[i] === Errors.NONE);
      return partitions.length === 0 ? [] : [{ ...topic, partitions }];
    });
  }

  /** Builds the response for all topics. `answers` has the results for {@link present}. */
  answer(answers: readonly AnsweredTopic[]) {
    let next = 0;
    return this.topics.map(({ topic, errors }) => {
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
  }
}

/** Builds the response for a request that failed completely. The response has error codes for partitions only. */
export function failedTopics(
  topics: readonly RequestTopic<{ readonly partitionIndex: number }>[],
  errorCode: number,
) {
  return topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }));
}

function resolve<P extends { readonly partitionIndex: number }, T extends RequestTopic<P>>(
  topic: T,
  byId: boolean,
  image: MetadataImage,
  mayCommit: ((topic: string) => boolean) | undefined,
): ResolvedTopic<T> {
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
    topic: { ...topic, name: found.name, topicId },
    errors: topic.partitions.map(({ partitionIndex }) =>
      found.partitions[partitionIndex] === undefined ? Errors.UNKNOWN_TOPIC_OR_PARTITION : Errors.NONE,
    ),
  };
}
