/* ReadReplica translated to a Fetch for Apache Kafka, which responds as to a consumer. */
import { INT64_MAX } from '../../../common/base/int64.ts';
import type { FetchRequest, FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import type {
  ReadReplicaRequest,
  ReadReplicaResponse,
} from '../../../common/protocol/messages/30006-read-replica.ts';
import type { Input } from '../../../common/protocol/schema.ts';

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
  return { maxWaitMs: FETCH_WAIT_MS, minBytes: 1, maxBytes, topics };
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
    removals: null,
    records: answer?.records ?? null,
  };
}
