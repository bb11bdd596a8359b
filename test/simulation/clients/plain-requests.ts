import type { Offset } from '../../../src/common/base/int64.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FETCH, type FetchResponse } from '../../../src/common/protocol/messages/01-fetch.ts';
import {
  CREATE_TOPICS,
  type CreateTopicsRequest,
} from '../../../src/common/protocol/messages/19-create-topics.ts';
import type { Infer, Input } from '../../../src/common/protocol/schema.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { type ClusterClient, type KnownPartition, NO_BROKER } from './cluster-client.ts';
import { type ProtocolConnection, Unanswered } from './protocol-connection.ts';

// Single requests for clients that keep no state. Each is written in the turn of its call, and gives `undefined` for an
// error or no answer.

/** Versions that name topics. */
const PRODUCE_VERSION = 12;
const FETCH_VERSION = 11;
export const TIMEOUT_MS = 3_000;

type FetchedPartition = Infer<typeof FetchResponse>['responses'][number]['partitions'][number];

/** `undefined` instead of {@link Unanswered}. */
export async function ifAnswered<Value>(answer: Promise<Value>): Promise<Value | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (!(error instanceof Unanswered)) throw error;
    return undefined;
  }
}

/** Asks once for a topic to be created. */
export async function createTopic(
  cluster: ClusterClient,
  topic: NonNullable<Input<typeof CreateTopicsRequest>['topics']>[number],
): Promise<void> {
  await ifAnswered(cluster.ask(NO_BROKER, CREATE_TOPICS, () => ({ topics: [topic], timeoutMs: TIMEOUT_MS })));
  cluster.forgetMetadata();
}

/** Writes one record to each of some partitions of a topic. Gives its offset in the first one. */
export async function produceTo(
  connection: ProtocolConnection,
  partitions: readonly KnownPartition[],
  record: { readonly value: Buffer; readonly timestamp: number; readonly acks: number },
): Promise<Offset | undefined> {
  const { value, timestamp, acks } = record;
  const builder = new RecordBatchBuilder({});
  builder.append({ timestamp, key: null, value });
  const records = builder.build();
  const partitionData = partitions.map(({ index }) => ({ index, records }));
  const body = {
    acks,
    timeoutMs: TIMEOUT_MS / 2,
    topicData: [{ name: partitions[0]!.topic, partitionData }],
  };
  const answer = await ifAnswered(connection.request(PRODUCE, () => body, TIMEOUT_MS, PRODUCE_VERSION));
  const result = answer?.responses[0]?.partitionResponses.find(({ index }) => index === partitions[0]!.index);
  return result?.errorCode === Errors.NONE ? result.baseOffset : undefined;
}

/** A Fetch without a session, which does not wait for new records. */
export async function fetchFrom(
  connection: ProtocolConnection,
  { topic, index, leaderEpoch }: KnownPartition,
  { fetchOffset, maxBytes, timeoutMs }: { fetchOffset: Offset; maxBytes: number; timeoutMs: number },
): Promise<FetchedPartition | undefined> {
  const partitions = [
    { partition: index, currentLeaderEpoch: leaderEpoch, fetchOffset, partitionMaxBytes: maxBytes },
  ];
  const body = {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes,
    sessionEpoch: -1,
    topics: [{ topic, partitions }],
    forgottenTopicsData: [],
    rackId: '',
  };
  const answer = await ifAnswered(connection.request(FETCH, () => body, timeoutMs, FETCH_VERSION));
  const fetched = answer?.responses[0]?.partitions[0];
  return fetched?.errorCode === Errors.NONE ? fetched : undefined;
}

/** The connection to the leader of a partition; `undefined` if there is none. */
export function leaderConnection(
  cluster: ClusterClient,
  partition: KnownPartition | undefined,
): Promise<ProtocolConnection | undefined> {
  if (partition === undefined || partition.leader < 0) return Promise.resolve(undefined);
  return ifAnswered(cluster.connection(partition.leader));
}
