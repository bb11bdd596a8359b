import { checkProducedRecords, PRODUCE_V2_RECORDS_VERSION } from '../../log/append/log-validator.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';
import type { ProducerId } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  PRODUCE,
  type ProduceRequest,
  type ProduceResponse,
} from '../../../common/protocol/messages/00-produce.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import { transactionOperationOf } from '../../../common/protocol/transaction-operation.ts';
import { RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import { NO_PRODUCER_ID } from '../../../common/record/record.ts';
import {
  type AppendCallback,
  failedAppend,
  type PartitionAppendResult,
} from '../../replication/append/delayed-produce.ts';
import type { TransactionalEntry } from '../../replication/replica-manager.ts';
import type { TransactionalBatch } from '../../replication/append/transactional-appends.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';
import { CLOSING } from '../../replication/partition/refused-batches.ts';
import type { RequestContext } from '../network/request-context.ts';
import { leaderIdAndEpoch } from './partition-metadata.ts';
import { isChecked, producedBatches } from './produce-checks.ts';
import { noteRefusedRequest, noteResults } from './produce-outcomes.ts';
import { scanInWorkers } from './produce-scans.ts';
import { authorizationError, type Rights } from './rights.ts';
import { knownErrorCode } from './storage-error.ts';

const FIRST_VERSION_OF_STORAGE_ERROR = 4;

/**
 * Produce, v0 to v13.
 *
 * - v0, v1: message sets of the old formats; they are stored as v2. v1 adds the throttle time.
 * - v2: the log append time in the answer. v3: record batches v2, the transactional id.
 * - v4: KAFKA_STORAGE_ERROR. v5: the log start offset. v7: zstd. v8: which records were at fault. v9: flexible.
 * - v10: where the leader is, if it is not here. v11: TRANSACTION_ABORTABLE. v12: the partition is added to the
 *   transaction (KIP-890).
 * - v13: topics by id.
 */
export const produceHandler = defineHandler({
  ...PRODUCE,
  authorize: ['Write Topic', 'Write TransactionalId'],
  overlap: {
    reason: 'records get their offsets in the order of the requests, and only the wait for replicas overlaps',
    laneOf: producerOf,
  },
  prepare(request, broker, rights, context) {
    if (!isChecked(context, broker)) return scanInWorkers(request, broker, rights);
    const checking = broker.recordChecks.check(producedBatches(request, broker, rights));
    const scanning = scanInWorkers(request, broker, rights);
    return checking && scanning ? checking.then(() => scanning) : (checking ?? scanning);
  },
  handle(context, request, broker, rights) {
    const { acks } = request;
    broker.traffic.countRequest(context, context.frame.length, 0, context.receivedMs);
    let entries: readonly TransactionalEntry[];
    try {
      if (acks !== 0 && acks !== 1 && acks !== -1) {
        throw new KafkaError(Errors.INVALID_REQUIRED_ACKS, `acks is ${acks}: it may be -1 (all), 0 or 1`);
      }
      entries = entriesOf(context, request, broker, rights);
      if (request.transactionalId !== null) checkProducer(entries);
    } catch (error) {
      noteRefusedRequest(context, request, error, broker);
      throw error;
    }
    if (isChecked(context, broker)) entries = broker.recordChecks.withVerdicts(entries, context);
    if (context.apiVersion < PRODUCE_V2_RECORDS_VERSION)
      broker.replicaManager.traffic.produceConversions += entries.length;
    return new Promise((resolve, reject) => {
      const onComplete: AppendCallback = results => {
        noteResults(context, entries, results, broker);
        // Pending writes and cached records hold their own references to the frame.
        context.releaseFrame?.();
        const { produce } = broker.quotas;
        const throttleTimeMs = produce.isEnabled
          ? produce.recordAndGetThrottleMs(context, context.frame.length)
          : 0;
        // With acks=0 there is no answer with a throttle time, but the connection is muted too.
        if (throttleTimeMs > 0) context.throttle(throttleTimeMs);
        if (acks !== 0) resolve(answer(context.apiVersion, request, results, broker, throttleTimeMs));
        else if (results.every(result => result.errorCode === Errors.NONE)) resolve(undefined);
        else reject(firstError(results));
      };
      const onWritten = (): void => context.onHandled?.();
      const { replicaManager } = broker;
      const { timeoutMs, transactionalId } = request;
      const refusedBatches = context.connection?.refusedBatches;
      const onFailed = (index: number, errorCode: number): void => {
        const { topicPartition, records } = entries[index]!;
        if (refusedBatches?.onFailure(topicPartition, records, errorCode) !== true) return;
        const producerId = String(new RecordBatch(records!).producerId);
        context.connection?.drop?.(CLOSING, { ...topicPartition, producerId });
      };
      const callbacks = [onComplete, onWritten, onFailed] as const;
      if (transactionalId === null) {
        const options = { origin: 'client', refusedBatches } as const;
        replicaManager.appendRecords(entries, acks, timeoutMs, options, ...callbacks);
      } else {
        const operation = transactionOperationOf('Produce', context.apiVersion);
        const transaction = { transactionalId, operation, refusedBatches };
        replicaManager.appendTransactional(entries, acks, timeoutMs, transaction, ...callbacks);
      }
    });
  },
  failure(request, errorCode, message, context) {
    for (const { name: topic, partitionData } of request.topicData) {
      for (const { index, records } of partitionData)
        context.connection?.refusedBatches?.onFailure({ topic, partition: index }, records, errorCode);
    }
    // With acks=0 there is no answer. The connection is closed, so that the client refreshes its metadata.
    if (request.acks === 0) return undefined;
    const code = knownErrorCode(errorCode, context.apiVersion, FIRST_VERSION_OF_STORAGE_ERROR);
    const result = failedAppend(new KafkaError(code, message ?? undefined));
    return {
      responses: request.topicData.map(topic => ({
        name: topic.name,
        topicId: topic.topicId,
        partitionResponses: topic.partitionData.map(({ index }) => ({ index, ...result })),
      })),
    };
  },
});

/**
 * The one transactional producer of all records, NO_PRODUCER_ID outside transactions, or `undefined` for a mixture.
 * Records that wait for the verification of their transaction hold up only the later records of their own producer.
 */
function producerOf({ transactionalId, topicData }: ProduceRequest): ProducerId | undefined {
  if (transactionalId === null) return NO_PRODUCER_ID;
  let producerId: ProducerId | undefined;
  for (const { partitionData } of topicData) {
    for (const { records } of partitionData) {
      if (records === null || records.length < RECORD_BATCH_OVERHEAD) return undefined;
      const batch = new RecordBatch(records);
      producerId ??= batch.producerId;
      if (!batch.isTransactional || batch.producerId !== producerId) return undefined;
    }
  }
  return producerId;
}

/** The client id with which Apache Kafka allows writes to internal topics. */
const ADMIN_CLIENT_ID = '__admin_client';

/**
 * Throws TRANSACTIONAL_ID_AUTHORIZATION_FAILED for transactional records without a transactional id, or with one that
 * the client may not use.
 */
function entriesOf(
  { apiVersion, clientId, principal }: RequestContext,
  request: ProduceRequest,
  broker: BrokerServices,
  rights: Rights<'Write Topic' | 'Write TransactionalId'>,
): TransactionalEntry[] {
  const mayWrite = rights.filter('Write Topic');
  const mayUseTransactionalId = rights.filter('Write TransactionalId');
  const entries: TransactionalEntry[] = [];
  for (const { name, topicId, partitionData } of request.topicData) {
    const topic = name !== '' ? name : broker.metadata().topics.topicById(topicId)?.name;
    const isForbidden =
      topic !== undefined && clientId !== ADMIN_CLIENT_ID && isExistingInternalTopic(topic, broker);
    for (const { index, records } of partitionData) {
      const topicPartition = { topic: topic ?? '', partition: index };
      let refusal: KafkaError | undefined;
      let batch: RecordBatch | undefined;
      if (topic === undefined) refusal = new KafkaError(Errors.UNKNOWN_TOPIC_ID, 'no topic has this id');
      else if (isForbidden) refusal = internalTopicError(topic);
      else if (records !== null) {
        try {
          batch = checkProducedRecords(records, apiVersion);
        } catch (error) {
          if (!(error instanceof KafkaError)) throw error;
          // This version of Produce cannot carry these records.
          refusal = error;
        }
      }
      const isTransactional = batch?.isTransactional === true;
      if (isTransactional && request.transactionalId === null) {
        throw new KafkaError(
          Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
          'transactional records need a transactional id in the request',
        );
      }
      if (isTransactional && mayUseTransactionalId?.(request.transactionalId!) === false) {
        throw authorizationError('Write TransactionalId', principal);
      }
      if (topic !== undefined && mayWrite?.(topic) === false) {
        entries.push({ topicPartition, records, refusal: authorizationError('Write Topic', principal) });
        continue;
      }
      if (batch === undefined || !isTransactional) {
        entries.push({ topicPartition, records, refusal });
        continue;
      }
      entries.push({ topicPartition, records, refusal, batch: headerOf(batch) });
    }
  }
  return entries;
}

/** False for an internal topic that does not exist: it gets UNKNOWN_TOPIC_OR_PARTITION like any other. */
function isExistingInternalTopic(topic: string, broker: BrokerServices): boolean {
  return isInternalTopic(topic) && broker.metadata().topics.topic(topic) !== undefined;
}

function internalTopicError(topic: string): KafkaError {
  return new KafkaError(
    Errors.INVALID_TOPIC_EXCEPTION,
    `only brokers write to the internal topic '${topic}': a record of a client would break its groups or transactions`,
  );
}

/** Copies the fields that are needed after the request has ended, while the verification of its transaction runs. */
function headerOf({ producerId, producerEpoch, baseSequence, hasProducerId }: RecordBatch) {
  // The log refuses a transactional batch without a producer id.
  return hasProducerId ? { producerId, producerEpoch, baseSequence } : undefined;
}

/** Throws INVALID_PRODUCER_ID_MAPPING if the transactional records have several producers or epochs. */
function checkProducer(entries: readonly TransactionalEntry[]): void {
  let first: TransactionalBatch | undefined;
  for (const { batch } of entries) {
    if (batch === undefined) continue;
    first ??= batch;
    if (batch.producerId === first.producerId && batch.producerEpoch === first.producerEpoch) continue;
    throw new KafkaError(
      Errors.INVALID_PRODUCER_ID_MAPPING,
      'the transactional records of a request have to be of one producer, in one epoch',
    );
  }
}

function firstError(results: readonly PartitionAppendResult[]): KafkaError {
  const failed = results.find(result => result.errorCode !== Errors.NONE)!;
  return new KafkaError(failed.errorCode, failed.errorMessage ?? undefined);
}

function answer(
  version: number,
  request: ProduceRequest,
  results: readonly PartitionAppendResult[],
  broker: BrokerServices,
  throttleTimeMs: number,
): Input<typeof ProduceResponse> {
  let next = 0;
  return {
    throttleTimeMs,
    responses: request.topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => {
        const result = results[next++]!;
        const errorCode = knownErrorCode(result.errorCode, version, FIRST_VERSION_OF_STORAGE_ERROR);
        const partition = { ...result, index, errorCode };
        const isMoved = version >= 10 && errorCode === Errors.NOT_LEADER_OR_FOLLOWER;
        return isMoved ? { currentLeader: leaderOf(broker, name, topicId, index), ...partition } : partition;
      }),
    })),
  };
}

function leaderOf(broker: BrokerServices, name: string, topicId: string, partition: number) {
  const { topics } = broker.metadata();
  return leaderIdAndEpoch(
    name !== '' ? topics.partition(name, partition) : topics.partitionById(topicId, partition),
  );
}
