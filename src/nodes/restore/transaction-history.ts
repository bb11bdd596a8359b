import type { ProducerId } from '../../base/int64.ts';
import { supportsEpochBump, type TransactionMetadata } from '../../coordinator/transaction/transaction-metadata.ts';
import { listPartitions } from '../../coordinator/transaction/transaction-partitions.ts';
import { transactionRecordSerde } from '../../coordinator/transaction/transaction-records.ts';
import { isPrepared, TransactionState } from '../../coordinator/transaction/transaction-state.ts';
import { topicPartitionKey } from '../../log/topic-partition.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { ControlRecordType, controlRecordTypeId } from '../../record/control-records.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import { storedBatchesOf } from '../../record/stored-batch.ts';
import { mapLimited } from '../../tiered/store/slots.ts';
import type { PartitionPlan } from './partition-plan.ts';
import type { PieceReader } from './piece-reader.ts';
import {
  CLOCK_SKEW_MS,
  type Decision,
  historyStartMs,
  type Marker,
  type PartitionHistory,
  type ProducerHistory,
  type TransactionHistory,
} from './transaction-cut.ts';

const READS_AT_ONCE = 8;

/** Whether a batch commits or aborts a transaction; `undefined` for other batches, and for a marker without its record. */
export function outcomeOf(batch: RecordBatch): 'commit' | 'abort' | undefined {
  if (!batch.isControlBatch) return undefined;
  const [record] = batch.records();
  const type = record && controlRecordTypeId(record.key);
  if (type === ControlRecordType.COMMIT) return 'commit';
  return type === ControlRecordType.ABORT ? 'abort' : undefined;
}

/** Reads the logs of the coordinators, and the newest pieces of all partitions that have transactions. */
export async function readTransactionHistory(
  plans: readonly PartitionPlan[],
  reader: PieceReader,
  oldestMs: number,
  onRead: () => void,
): Promise<TransactionHistory> {
  const startMs = historyStartMs(oldestMs);
  const producers = new Map<ProducerId, ProducerHistory>();
  const partitions = new Map<string, PartitionHistory>();
  await mapLimited(plans, READS_AT_ONCE, async plan => {
    if (plan.partition.topic === InternalTopic.TRANSACTION_STATE) {
      for (const [id, history] of await readDecisions(plan, reader, startMs - CLOCK_SKEW_MS)) producers.set(id, history);
    } else if (plan.coverage !== 'left-out') {
      const markers = plan.isTransactional ? await readMarkers(plan, reader, startMs) : [];
      partitions.set(plan.name, { capturedMs: plan.capturedMs, hasRemotePart: plan.segments.length > 0, markers });
    }
    onRead();
  });
  return { oldestMs, producers, partitions };
}

async function readMarkers(plan: PartitionPlan, reader: PieceReader, startMs: number): Promise<Marker[]> {
  const markers: Marker[] = [];
  for (const piece of plan.pieces.filter(({ capturedMs }) => capturedMs >= startMs)) {
    for (const batch of storedBatchesOf(await reader.read(plan.name, piece))) {
      const outcome = batch.maxTimestamp >= startMs && batch.baseOffset >= plan.baseOffset && outcomeOf(batch);
      if (!outcome) continue;
      const { producerId, producerEpoch, baseOffset: offset } = batch;
      markers.push({ producerId, producerEpoch, isCommit: outcome === 'commit', timeMs: Number(batch.maxTimestamp), offset });
    }
  }
  return markers;
}

/** Keeps the decisions that were not complete by `startMs`. */
async function readDecisions(
  plan: PartitionPlan,
  reader: PieceReader,
  startMs: number,
): Promise<Map<ProducerId, ProducerHistory>> {
  const { deserialize } = transactionRecordSerde(() => 0);
  const producers = new Map<ProducerId, { decisions: Decision[]; knownUntilMs: number }>();
  /** The producer of the last record of each transactional id. A completion can already have the next producer id. */
  const lastOf = new Map<string, { decisions: Decision[]; knownUntilMs: number }>();
  for (const piece of plan.pieces) {
    for (const batch of storedBatchesOf(await reader.read(plan.name, piece))) {
      for (const { key, value } of batch.records()) {
        const record = key === null ? undefined : deserialize(key, value);
        if (record?.metadata == null) continue;
        const { transactionalId, metadata } = record;
        const timeMs = Number(metadata.lastUpdateTimestamp);
        const before = lastOf.get(transactionalId);
        if (before?.decisions.at(-1)?.completedMs === Infinity) {
          const completed = { ...before.decisions.pop()!, completedMs: timeMs };
          if (timeMs >= startMs) before.decisions.push(completed);
          before.knownUntilMs = timeMs;
        }
        const producer = producers.get(metadata.producerId) ?? { decisions: [], knownUntilMs: 0 };
        producer.knownUntilMs = timeMs;
        if (isPrepared(metadata.state)) producer.decisions.push(decisionOf(metadata));
        producers.set(metadata.producerId, producer);
        lastOf.set(transactionalId, producer);
      }
    }
  }
  return producers;
}

function decisionOf(metadata: TransactionMetadata): Decision {
  const { producerEpoch } = metadata;
  return {
    producerEpoch,
    recordEpoch: supportsEpochBump(metadata.clientTransactionVersion) ? producerEpoch - 1 : producerEpoch,
    isCommit: metadata.state === TransactionState.PREPARE_COMMIT,
    decidedMs: Number(metadata.lastUpdateTimestamp),
    completedMs: Infinity,
    partitions: listPartitions(metadata.partitions).map(topicPartitionKey),
  };
}
