import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import type { BrokerEpoch } from '../../../common/base/int64.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import {
  DEBUGGING_CONSUMER,
  FETCH,
  type FetchRequest,
  FetchResponse,
} from '../../../common/protocol/messages/01-fetch.ts';
import { type Input, inVersions } from '../../../common/protocol/schema.ts';
import { consumerIsolation } from '../../log/state/read-limit.ts';
import {
  CONSUMER,
  type FetchParams,
  type FetchPartition,
  type FetchPartitionResult,
} from '../../replication/fetch/fetch-params.ts';
import {
  FINAL_EPOCH,
  INITIAL_EPOCH,
  type FetchContext,
  NO_SESSION,
  type RequestedPartition,
} from '../../replication/fetch/fetch-session.ts';
import { releaseRead, type TargetRead } from '../../replication/fetch/fetch-target.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import { UnreadableBatchError } from '../../../common/record/unreadable-batch.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { type Answer, defineHandler } from './handler.ts';
import { allowedWaitMs, type RequestContext } from '../network/request-context.ts';
import { leaderIdAndEpoch } from './partition-metadata.ts';
import { knownErrorCode } from './storage-error.ts';
import { behindUnreadable, hasOldFormat, inOldFormat } from './01-fetch-old-formats.ts';
import { NARROW_PARTITIONS_MAX } from '../../replication/fetch/delayed-fetch.ts';

const READ_COMMITTED = 1;
const NO_RECORDS: readonly Buffer[] = [];
/** The size of the length field in front of a response. */
const LENGTH_BYTES = 4;
const FIRST_VERSION_OF_STORAGE_ERROR = 6;
const FIRST_VERSION_OF_RACKS = 11;
const FIRST_VERSION_OF_TOPIC_IDS = 13;
const FIRST_VERSION_OF_REPLICA_STATE = 15;
const FIRST_VERSION_OF_CURRENT_LEADER = 12;

/** The errors of partitions for which no log was read. */
const WITHOUT_LOG: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.UNKNOWN_TOPIC_ID,
  Errors.TOPIC_AUTHORIZATION_FAILED,
]);

/** The answer for one partition. */
interface PartitionAnswer {
  readonly wanted: FetchPartition;
  readonly result: FetchPartitionResult;
  readonly errorCode: number;
  readonly records: readonly (Buffer | FileRange)[];
}

/**
 * Fetch, v0 to v18.
 *
 * - v0 to v3: records in the old formats, converted down. v3: a limit for the whole answer.
 * - v4: record batches v2, isolation levels. v5: the log start offset. v6: KAFKA_STORAGE_ERROR.
 * - v7: sessions (KIP-227).
 * - v9: the leader epoch of the client. v10: zstd. v11: racks. v12: flexible, divergence by epochs.
 * - v13: topics by id. v15: the fetching replica moves to a tagged field. v16: where leaders are. v17: directory ids.
 * - v18: the high watermark that a follower knows.
 */
export const fetchHandler = defineHandler({
  ...FETCH,
  authorize: ['Read Topic', 'ClusterAction Cluster'],
  isExempt: isFromBroker,
  // Wide fetches queue with the long answers, so that a burst of them does not delay the start of other requests.
  prepare(request, broker) {
    const partitions = request.topics.reduce((sum, topic) => sum + topic.partitions.length, 0);
    const isConsumer = request.replicaId < 0 && request.replicaState.replicaId < 0;
    return isConsumer && partitions > NARROW_PARTITIONS_MAX ? broker.runtime.turns.answers.next() : undefined;
  },
  handle(context, request, broker, rights) {
    const isConsumer = !isFromBroker(context, request);
    if (!isConsumer && !rights.allows('ClusterAction Cluster')) return refusedFollower(request);
    const mayRead = isConsumer ? rights.filter('Read Topic') : undefined;
    if (!isConsumer || !hasOldFormat(context.apiVersion)) return serve(context, request, broker, mayRead);
    return behindUnreadable(request, broker, mayRead).then(moved => serve(context, moved, broker, mayRead));
  },
  failure(request, errorCode, _message, context) {
    if (context.apiVersion >= 7) return { errorCode };
    const code = knownErrorCode(errorCode, context.apiVersion, FIRST_VERSION_OF_STORAGE_ERROR);
    return failedPartitions(request.topics, code, null);
  },
});

type FetchAnswer = Answer<Input<typeof FetchResponse>>;
type MayRead = ((topic: string) => boolean) | undefined;

/**
 * The answer to a client that sends a replica id without the right ClusterAction. It gets no session, and its fetch
 * offsets do not count as a follower's. An incremental fetch is told to start a new session, which then fails.
 */
function refusedFollower({ sessionEpoch, topics }: FetchRequest): FetchAnswer {
  if (sessionEpoch > INITIAL_EPOCH) return { errorCode: Errors.FETCH_SESSION_ID_NOT_FOUND };
  return failedPartitions(topics, Errors.TOPIC_AUTHORIZATION_FAILED, []);
}

function failedPartitions(
  topics: FetchRequest['topics'],
  errorCode: number,
  records: [] | null,
): FetchAnswer {
  return {
    responses: topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition }) => ({
        partitionIndex: partition,
        errorCode,
        highWatermark: -1,
        records,
      })),
    })),
  };
}

function serve(
  context: RequestContext,
  request: FetchRequest,
  broker: BrokerServices,
  mayRead: MayRead,
): FetchAnswer | Promise<FetchAnswer> {
  const session = openSession(context, request, broker);
  if (session.errorCode !== Errors.NONE) return { errorCode: session.errorCode };
  const params = paramsOf(context, request, broker, mayRead);
  return new Promise(resolve => {
    let throttleTimeMs = 0;
    const withholds = (reads: readonly TargetRead[]): boolean => {
      throttleTimeMs = throttleOf(context, params, session, reads, broker);
      return throttleTimeMs > 0;
    };
    const answer = (reads: readonly TargetRead[]): void => {
      if (params.replicaId === CONSUMER) countTraffic(context, throttleTimeMs > 0 ? [] : reads, broker);
      if (throttleTimeMs > 0) {
        reads.forEach(releaseRead);
        resolve({ throttleTimeMs, sessionId: session.withhold() });
        return;
      }
      const { sessionId, included } = session.finish(reads);
      const answers = included.map(answerOf);
      if (hasOldFormat(context.apiVersion)) {
        const converting = convertAll(context, answers, broker).finally(() => reads.forEach(releaseRead));
        resolve(converting.then(converted => responseOf(context, sessionId, converted, broker)));
        return;
      }
      context.onSent?.(() => reads.forEach(releaseRead));
      resolve(responseOf(context, sessionId, answers, broker));
    };
    const cancel = broker.replicaManager.fetch(params, session, answer, withholds);
    if (cancel !== undefined) {
      context.onClose(() => {
        cancel();
        resolve(undefined);
      });
    }
  });
}

function countTraffic(
  context: RequestContext,
  sent: readonly TargetRead[],
  { traffic, runtime }: BrokerServices,
): void {
  let bytes = 0;
  for (const { result } of sent) bytes += result.data?.sizeInBytes ?? 0;
  traffic.countRequest(context, 0, bytes, runtime.clock.monotonicMs());
  if (bytes === 0) return;
  for (const { target, result } of sent) {
    const size = result.data?.sizeInBytes ?? 0;
    if (size > 0) traffic.countTopic(target.wanted.topic!, 0, size);
  }
}

function openSession(context: RequestContext, request: FetchRequest, broker: BrokerServices): FetchContext {
  const { topics } = broker.metadata();
  const partitions: RequestedPartition[] = [];
  for (const { topic, topicId, partitions: wanted } of request.topics) {
    for (const each of wanted) {
      partitions.push({
        topic,
        topicId,
        partition: each.partition,
        currentLeaderEpoch: each.currentLeaderEpoch,
        fetchOffset: each.fetchOffset,
        lastFetchedEpoch: each.lastFetchedEpoch,
        logStartOffset: each.logStartOffset,
        maxBytes: each.partitionMaxBytes,
      });
    }
  }
  const hasSessions = context.apiVersion >= 7;
  return broker.replicaManager.fetchSessions.open(
    {
      sessionId: hasSessions ? request.sessionId : NO_SESSION,
      sessionEpoch: hasSessions ? request.sessionEpoch : FINAL_EPOCH,
      usesTopicIds: context.apiVersion >= FIRST_VERSION_OF_TOPIC_IDS,
      replicaId: followerIdOf(context, request),
      partitions,
      forgotten: request.forgottenTopicsData.flatMap(({ topic, topicId, partitions: indexes }) =>
        indexes.map(partition => ({ topic, topicId, partition })),
      ),
    },
    { nameOf: id => topics.topicById(id)?.name },
  );
}

function replicaIdOf({ apiVersion }: RequestContext, request: FetchRequest): number {
  return apiVersion >= FIRST_VERSION_OF_REPLICA_STATE ? request.replicaState.replicaId : request.replicaId;
}

/** The id of the fetching replica, or {@link CONSUMER} for a client. */
function followerIdOf(context: RequestContext, request: FetchRequest): number {
  return Math.max(CONSUMER, replicaIdOf(context, request));
}

function isFromBroker(context: RequestContext, request: FetchRequest): boolean {
  return followerIdOf(context, request) !== CONSUMER;
}

/**
 * The broker epoch of a follower. The copy of a sole controller can give its broker the same epoch as the original has,
 * so another process with the registered epoch counts as an earlier one (R10).
 */
function brokerEpochOf({ replicaState, incarnationId }: FetchRequest, broker: BrokerServices): BrokerEpoch {
  const { replicaId, replicaEpoch } = replicaState;
  const registered = incarnationId === ZERO_UUID ? undefined : broker.metadata().cluster.broker(replicaId);
  return registered?.epoch === replicaEpoch && registered.incarnationId !== incarnationId ? 0 : replicaEpoch;
}

function paramsOf(
  context: RequestContext,
  request: FetchRequest,
  broker: BrokerServices,
  mayRead: MayRead,
): FetchParams {
  const replicaId = followerIdOf(context, request);
  const maxBytes = Math.min(
    request.maxBytes,
    broker.config.int('fetch.max.bytes'),
    // A response larger than the client's quota would be throttled on every attempt.
    replicaId === CONSUMER ? Math.floor(broker.quotas.fetch.maxValueInWindow(context)) : request.maxBytes,
  );
  const isDebugging = replicaIdOf(context, request) === DEBUGGING_CONSUMER;
  const canMove = isDebugging || context.apiVersion >= FIRST_VERSION_OF_RACKS;
  return {
    mayRead,
    replicaId,
    connectionId: context.connectionId,
    sendsFiles: context.sendsFiles === true && !hasOldFormat(context.apiVersion),
    ignoresHighWatermark: replicaId !== CONSUMER && !broker.replicaManager.selectsByRack,
    replicaEpoch: context.apiVersion >= FIRST_VERSION_OF_REPLICA_STATE ? brokerEpochOf(request, broker) : -1,
    clientRack: canMove ? request.rackId : undefined,
    maxWaitMs: allowedWaitMs(context, request.maxWaitMs),
    minBytes: Math.min(request.minBytes, maxBytes),
    maxBytes,
    isolation: isDebugging
      ? 'logEnd'
      : consumerIsolation(request.isolationLevel === READ_COMMITTED, request.ignoresDelay),
  };
}

/**
 * The throttle time in ms for which a consumer must wait instead of getting the records; 0 if it gets them. Withheld
 * records do not count against the quota. Replication has its own quotas.
 */
function throttleOf(
  context: RequestContext,
  params: FetchParams,
  session: FetchContext,
  reads: readonly TargetRead[],
  broker: BrokerServices,
): number {
  const quota = broker.quotas.fetch;
  if (!quota.isEnabled || params.replicaId !== CONSUMER) return 0;
  const size = sizeOf(context, session, reads, broker);
  const throttleMs = quota.recordAndGetThrottleMs(context, size);
  if (throttleMs > 0) quota.record(context, -size);
  return throttleMs;
}

/**
 * The response size in bytes before any conversion, as Apache Kafka counts it: the length prefix plus the body. The
 * body is encoded without the records to measure it.
 */
function sizeOf(
  context: RequestContext,
  session: FetchContext,
  reads: readonly TargetRead[],
  broker: BrokerServices,
): number {
  const told = reads.filter(({ target, result }) => session.isFull || target.isNews(result));
  const answers = told.map(({ target, result }) => {
    return { wanted: target.wanted, result, errorCode: result.errorCode, records: [] };
  });
  const writer = new ByteWriter();
  codecOf(FetchResponse, context.apiVersion).encodeAnswer(
    writer,
    responseOf(context, NO_SESSION, answers, broker),
  );
  const isFlexible = inVersions(FetchResponse.flexible, context.apiVersion);
  const ofRecords = told.map(({ result }) => {
    const sizeInBytes = result.data?.sizeInBytes ?? 0;
    // The encoded body already includes one byte for the length of the empty records field.
    return sizeInBytes + (isFlexible ? uvarintBytes(sizeInBytes + 1) - 1 : 0);
  });
  return ofRecords.reduce((size, bytes) => size + bytes, LENGTH_BYTES + writer.size);
}

/** Returns the size of an unsigned varint, bytes. */
function uvarintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}

/** The records of one partition as they are stored. None has to be loaded any more. */
function answerOf({ target: { wanted }, result }: TargetRead): PartitionAnswer {
  const { data, errorCode } = result;
  if (data === undefined || data.sizeInBytes === 0) return { wanted, result, errorCode, records: NO_RECORDS };
  const records = data.inFile ? [data.inFile] : data.slices.map(slice => slice.load() as Buffer);
  return { wanted, result, errorCode, records };
}

/** Converts the records to an old format, over several turns. Meanwhile both forms count against the budget. */
async function convertAll(
  { apiVersion }: RequestContext,
  stored: readonly PartitionAnswer[],
  { runtime: { memory, turns }, replicaManager }: BrokerServices,
): Promise<PartitionAnswer[]> {
  const heldBytes = 2 * stored.reduce((sum, { result }) => sum + (result.data?.sizeInBytes ?? 0), 0);
  memory.responses.take(heldBytes);
  const isTurnOver = turns.answers.begin();
  const answers = [...stored];
  for (const [index, answer] of stored.entries()) {
    if (answer.records.length === 0) continue;
    try {
      const steps = inOldFormat(apiVersion, answer.records as Buffer[], answer.wanted);
      let step = steps.next();
      for (; !step.done; step = steps.next()) if (isTurnOver()) await turns.answers.next();
      answers[index] = { ...answer, records: [step.value] };
      replicaManager.traffic.fetchConversions++;
    } catch (error) {
      const { topic = '', partition } = answer.wanted;
      if (error instanceof UnreadableBatchError)
        replicaManager.partition(topic, partition)?.log?.unreadable.report(error.batch);
      const errorCode = error instanceof MalformedError ? Errors.CORRUPT_MESSAGE : errorCodeOf(error);
      answers[index] = { ...answer, errorCode, records: [] };
    }
  }
  memory.responses.release(heldBytes);
  return answers;
}

function responseOf(
  context: RequestContext,
  sessionId: number,
  answers: readonly PartitionAnswer[],
  broker: BrokerServices,
): Input<typeof FetchResponse> {
  type Topic = { topic: string; topicId: string; partitions: ReturnType<typeof partitionOf>[] };
  const responses: Topic[] = [];
  let current: Topic | undefined;
  for (const answer of answers) {
    const { topic, topicId } = answer.wanted;
    if (current === undefined || current.topicId !== topicId || current.topic !== (topic ?? '')) {
      current = { topic: topic ?? '', topicId, partitions: [] };
      responses.push(current);
    }
    current.partitions.push(partitionOf(context, answer, broker));
  }
  return { sessionId, responses };
}

function partitionOf(context: RequestContext, answer: PartitionAnswer, broker: BrokerServices) {
  const { wanted, result, errorCode, records } = answer;
  // Like Kafka: an empty list if no log was read, null if aborted transactions were not requested.
  const isWithoutLog = WITHOUT_LOG.has(errorCode);
  const partition = {
    partitionIndex: wanted.partition,
    errorCode: knownErrorCode(errorCode, context.apiVersion, FIRST_VERSION_OF_STORAGE_ERROR),
    highWatermark: result.highWatermark,
    lastStableOffset: result.lastStableOffset,
    logStartOffset: result.logStartOffset,
    abortedTransactions: result.abortedTransactions ?? (isWithoutLog ? [] : null),
    preferredReadReplica: result.preferredReadReplica,
    records,
  };
  const { removals, lastWrite, cleanOffset } = result;
  if ((removals ?? lastWrite ?? cleanOffset) !== undefined)
    return { removals, lastWrite, cleanOffset, ...partition };
  if (result.divergingEpoch !== undefined) return { divergingEpoch: result.divergingEpoch, ...partition };
  const isMoved = errorCode === Errors.NOT_LEADER_OR_FOLLOWER || errorCode === Errors.FENCED_LEADER_EPOCH;
  if (!isMoved || context.apiVersion < FIRST_VERSION_OF_CURRENT_LEADER) return partition;
  const registration = broker.metadata().topics.partition(wanted.topic ?? '', wanted.partition);
  return { ...partition, currentLeader: leaderIdAndEpoch(registration) };
}
