/**
 * ReadReplica in the form of a Fetch with the tagged field `isRepair`, for peers that do not have the API. Earlier
 * releases send and serve that form. Apache Kafka, and releases from before the field, respond as to a consumer.
 * These functions only translate: {@link asFetch} and {@link fromFetchResponse} for the broker that repairs its
 * replica, {@link fromFetch} and {@link asFetchResponse} for the source.
 */
import { INT64_MAX } from '../../../common/base/int64.ts';
import { Errors, invalidRequest } from '../../../common/protocol/errors.ts';
import type { FetchRequest, FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import type {
  ReadReplicaRequest,
  ReadReplicaResponse,
} from '../../../common/protocol/messages/30006-read-replica.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import type { ReplicaAnswer } from './replica-reader.ts';

/** From this version on, a Fetch names its topic by id. */
export const FETCH_VERSION_MIN = 13;
const FETCH_WAIT_MS = 100;

export function asFetch({
  topicId,
  partition,
  offset,
  maxBytes,
}: ReadReplicaRequest): Input<typeof FetchRequest> {
  const topics = [{ topicId, partitions: [{ partition, fetchOffset: offset, partitionMaxBytes: maxBytes }] }];
  return { isRepair: true, ignoresDelay: true, maxWaitMs: FETCH_WAIT_MS, minBytes: 1, maxBytes, topics };
}

export function fromFetchResponse({
  throttleTimeMs,
  errorCode,
  responses,
}: FetchResponse): ReadReplicaResponse {
  const answer = responses[0]?.partitions[0];
  return {
    throttleTimeMs,
    errorCode: answer?.errorCode ?? errorCode,
    // A throttled response has no partition. It must not look like the end of the log.
    highWatermark: answer?.highWatermark ?? INT64_MAX,
    startOffset: answer?.logStartOffset ?? -1,
    removals: answer?.removals ?? null,
    records: answer?.records ?? null,
  };
}

/** Throws INVALID_REQUEST unless the request names one partition, as that of every release does. */
export function fromFetch({ topics, maxBytes }: FetchRequest): ReadReplicaRequest {
  const [topic] = topics;
  if (topics.length !== 1 || topic?.partitions.length !== 1)
    throw invalidRequest('a fetch for a repair must name exactly one partition');
  const { partition, fetchOffset: offset, partitionMaxBytes } = topic.partitions[0]!;
  return { topicId: topic.topicId, partition, offset, maxBytes: Math.min(maxBytes, partitionMaxBytes) };
}

export function asFetchResponse(
  { topicId, partition: partitionIndex }: ReadReplicaRequest,
  { errorCode = Errors.NONE, highWatermark = -1, startOffset = -1, removals = null, records }: ReplicaAnswer,
): Input<typeof FetchResponse> {
  const answer = { partitionIndex, errorCode, highWatermark, logStartOffset: startOffset, removals };
  return { responses: [{ topicId, partitions: [{ ...answer, records: records ?? [] }] }] };
}
