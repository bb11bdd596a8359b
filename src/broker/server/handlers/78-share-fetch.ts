import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import { SHARE_FETCH, type ShareFetchRequest } from '../../../common/protocol/messages/78-share-fetch.ts';
import { within } from '../../../common/runtime/waits.ts';
import { bytesOf, type ShareFetchParams, type ShareFetchResult } from '../../share-delivery/share-fetch.ts';
import type { ShareTopicPartition } from '../../share-delivery/share-log.ts';
import { FINAL_EPOCH, type ShareSession } from '../../share-delivery/share-session.ts';
import { ShareFetchQuota } from '../quotas/share-fetch-quota.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { allowedWaitMs, type RequestContext } from '../network/request-context.ts';
import { defineHandler } from './handler.ts';
import {
  acknowledgeAll,
  type AcknowledgeResult,
  byTopic,
  LeaderHints,
  shareMember,
} from './share-acknowledgements.ts';

/** The acquire mode `record_limit` (KIP-1206): never more than `maxRecords`. */
const RECORD_LIMIT = 1;

/**
 * ShareFetch, v1 and v2 (KIP-932): members of share groups acquire records, and may acknowledge others with the same
 * request. v2 adds the acquire mode, and renewals of acquisition locks, with which nothing is fetched (KIP-1222).
 * Version 0 was for early access in Kafka 4.0 only.
 */
export const shareFetch = defineHandler({
  ...SHARE_FETCH,
  minVersion: 1,
  authorize: ['Read Group', 'Read Topic'],
  async handle(context, request, broker, rights) {
    const member = shareMember(broker, request, rights);
    const isRenewal = context.apiVersion >= 2 && request.isRenewAck;
    if (isRenewal) checkRenewal(request);
    const session = await openSession(context, request, member, broker);
    if (session === undefined) return undefined;
    const mayRead = rights.filter('Read Topic');
    const acknowledging = acknowledgeAll(context, member, request.topics, isRenewal, broker, mayRead);
    const isFinal = request.shareSessionEpoch === FINAL_EPOCH;
    const isFetch = !isFinal && !isRenewal;
    const quota = broker.quotas.fetch.isEnabled
      ? new ShareFetchQuota(broker.quotas.fetch, context)
      : undefined;
    const params = { ...paramsOf(context, request, session, broker), quota };
    const fetching = isFetch ? fetch(context, params, session, broker, mayRead) : [];
    const [acknowledged, fetched] = await Promise.all([
      acknowledging,
      counted(fetching, acknowledging, broker),
    ]);
    if (isFinal) void broker.sharePartitions.endSession(session);
    if (fetched === undefined) return undefined;
    countTraffic(context, fetched, broker);
    const lockMs = broker.sharePartitions.recordLockDurationMs(member.groupId);
    const empty = isFetch ? session.alsoListed(fetched).map(id => ({ error: undefined, ...id })) : [];
    return {
      throttleTimeMs: quota?.throttleTimeMs(lockMs) ?? 0,
      acquisitionLockTimeoutMs: lockMs,
      ...answerOf(context, withAcknowledgements(request, [...fetched, ...empty], acknowledged), broker),
    };
  },
});

/** Returns the fetched records, which count against the budget while they wait for the acknowledgements. */
async function counted(
  fetching: Results | Promise<Results | undefined>,
  acknowledging: unknown,
  { runtime }: BrokerServices,
): Promise<Results | undefined> {
  const fetched = await fetching;
  const bytes = sizeOf(fetched ?? []);
  runtime.memory.responses.take(bytes);
  await Promise.allSettled([acknowledging]);
  runtime.memory.responses.release(bytes);
  return fetched;
}

function countTraffic(
  context: RequestContext,
  fetched: Results,
  { traffic, runtime, metadata }: BrokerServices,
): void {
  traffic.countRequest(context, 0, sizeOf(fetched), runtime.clock.monotonicMs());
  for (const { topicId, records } of fetched) {
    const bytes = bytesOf(records);
    const topic = bytes === 0 ? undefined : metadata().topics.topicById(topicId);
    if (topic !== undefined) traffic.countTopic(topic.name, 0, bytes);
  }
}

function sizeOf(fetched: Results): number {
  return fetched.reduce((size, { records }) => size + bytesOf(records), 0);
}

function hasAcknowledgements({ topics }: ShareFetchRequest): boolean {
  return topics.some(({ partitions }) => partitions.some(each => each.acknowledgementBatches.length > 0));
}

function checkRenewal({ maxBytes, minBytes, maxRecords, maxWaitMs }: ShareFetchRequest): void {
  if (maxBytes === 0 && minBytes === 0 && maxRecords === 0 && maxWaitMs === 0) return;
  throw invalidRequest(
    'with isRenewAck nothing is fetched: maxBytes, minBytes, maxRecords and maxWaitMs must be 0',
  );
}

/**
 * Returns the member's session; `undefined` if the client has disconnected meanwhile. At the limit of sessions, the
 * error is delayed by the fetch's wait time, so that the client does not retry at once.
 */
async function openSession(
  context: RequestContext,
  request: ShareFetchRequest,
  member: { readonly groupId: string; readonly memberId: string },
  broker: BrokerServices,
): Promise<ShareSession | undefined> {
  try {
    return broker.sharePartitions.openSession({
      epoch: request.shareSessionEpoch,
      partitions: request.topics.flatMap(({ topicId, partitions }) =>
        partitions.map(({ partitionIndex }) => ({ topicId, partition: partitionIndex })),
      ),
      forgotten: request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
        partitions.map(partition => ({ topicId, partition })),
      ),
      hasAcknowledgements: hasAcknowledgements(request),
      onDisconnect: callback => context.onDisconnect(callback),
      ...member,
    });
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== Errors.SHARE_SESSION_LIMIT_REACHED) throw error;
    const gone = new Promise<boolean>(resolve => context.onClose(() => resolve(true)));
    if (await within(broker.runtime.timers, Math.max(0, request.maxWaitMs), gone)) return undefined;
    throw error;
  }
}

type Results = readonly ShareFetchResult[];

/** Fetches the partitions of the session; `undefined` if the client has gone meanwhile. */
function fetch(
  context: RequestContext,
  params: ShareFetchParams,
  session: ShareSession,
  broker: BrokerServices,
  mayRead: ((topic: string) => boolean) | undefined,
): Promise<Results | undefined> {
  const { topics } = broker.metadata();
  const readable: ShareTopicPartition[] = [];
  const refused: ShareFetchResult[] = [];
  for (const { topicId, partition } of session.inTurn()) {
    const topic = topics.topicById(topicId);
    const refuse = (code: number) => refused.push({ topicId, partition, error: new KafkaError(code) });
    if (topic === undefined) refuse(Errors.UNKNOWN_TOPIC_ID);
    else if (mayRead?.(topic.name) === false) refuse(Errors.TOPIC_AUTHORIZATION_FAILED);
    else if (topic.partitions[partition] === undefined) refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    else readable.push({ topic: topic.name, topicId, partition });
  }
  if (readable.length === 0 && refused.length > 0) return Promise.resolve(refused);
  return new Promise(resolve => {
    const cancel = broker.sharePartitions.fetch(session.groupId, params, readable, results =>
      resolve([...refused, ...results]),
    );
    context.onClose(() => {
      cancel();
      resolve(undefined);
    });
  });
}

function paramsOf(
  context: RequestContext,
  request: ShareFetchRequest,
  { memberId }: ShareSession,
  broker: BrokerServices,
): ShareFetchParams {
  const maxBytes = Math.min(
    request.maxBytes,
    broker.config.int('fetch.max.bytes'),
    // However small the quota is, a fetch that it admits gets one batch.
    Math.max(1, Math.floor(broker.quotas.fetch.maxValueInWindow(context))),
  );
  return {
    memberId,
    maxWaitMs: allowedWaitMs(context, request.maxWaitMs),
    minBytes: Math.min(request.minBytes, maxBytes),
    maxBytes,
    maxRecords: maxBytes <= 0 ? 0 : request.maxRecords,
    isStrict: context.apiVersion >= 2 && request.shareAcquireMode === RECORD_LIMIT,
    batchSize: Math.max(1, request.batchSize),
  };
}

interface PartitionAnswer extends ShareFetchResult {
  readonly acknowledgeError?: KafkaError | undefined;
}

/** Merges the results of the fetch and of the acknowledgements. If a request has any, all its partitions are listed. */
function withAcknowledgements(
  request: ShareFetchRequest,
  fetched: Results,
  acknowledged: readonly AcknowledgeResult[],
): PartitionAnswer[] {
  const answers = new Map<string, PartitionAnswer>(
    fetched.map(result => [
      `${result.topicId}:${result.partition}`,
      { acknowledgeError: undefined, ...result },
    ]),
  );
  for (const { topicId, partition, error } of hasAcknowledgements(request) ? acknowledged : []) {
    const key = `${topicId}:${partition}`;
    const answer = answers.get(key) ?? { acknowledgeError: undefined, topicId, partition, error: undefined };
    answers.set(key, { ...answer, acknowledgeError: error });
  }
  return [...answers.values()];
}

function answerOf(context: RequestContext, answers: readonly PartitionAnswer[], broker: BrokerServices) {
  const hints = new LeaderHints(context, broker);
  const responses = byTopic(
    answers,
    ({ topicId, partition, error, acknowledgeError, records, acquired }) => ({
      partitionIndex: partition,
      errorCode: error?.code ?? 0,
      errorMessage: error?.message ?? null,
      acknowledgeErrorCode: acknowledgeError?.code ?? 0,
      acknowledgeErrorMessage: acknowledgeError?.message ?? null,
      records: [...(records ?? [])],
      acquiredRecords: [...(acquired ?? [])],
      ...hints.for(topicId, partition, error ?? acknowledgeError),
    }),
  );
  return { responses, nodeEndpoints: [...hints.nodes.values()] };
}
