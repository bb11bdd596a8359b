import type { ProducerId } from '../../../common/base/int64.ts';
import {
  supportsEpochBump,
  type TransactionMetadata,
} from '../../../broker/coordinator/transaction/transaction-metadata.ts';
import { listPartitions } from '../../../broker/coordinator/transaction/transaction-partitions.ts';
import { transactionRecordSerde } from '../../../broker/coordinator/transaction/transaction-records.ts';
import { isPrepared, TransactionState } from '../../../broker/coordinator/transaction/transaction-state.ts';
import { topicPartitionKey } from '../../../broker/log/format/topic-partition.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { ControlRecordType, controlRecordTypeId } from '../../../common/record/control-records.ts';
import { FOREIGN_PRODUCER_ID_MIN } from '../../../common/record/foreign-producer.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { LostInputs } from './lost-inputs.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { PieceReader } from '../source/piece-reader.ts';
import {
  CLOCK_SKEW_MS,
  type Decision,
  type Marker,
  type PartitionHistory,
  type ProducerHistory,
  type TransactionHistory,
} from './transaction-cut.ts';

const READS_AT_ONCE = 8;
/** The cut goes back up to three clock skews before the oldest backup. A longer series is easier to pair. */
export const HISTORY_MS = 5 * CLOCK_SKEW_MS;

/**
 * Whether a batch commits or aborts a transaction; `undefined` for other batches, and for a marker without its record.
 */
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
  const startMs = oldestMs - HISTORY_MS;
  const isOfCoordinator = ({ partition }: PartitionPlan) =>
    partition.topic === InternalTopic.TRANSACTION_STATE;
  const producers = new Map<ProducerId, ProducerHistory>();
  await mapLimited(plans.filter(isOfCoordinator), READS_AT_ONCE, async plan => {
    for (const [id, history] of await readDecisions(plan, reader, startMs)) producers.set(id, history);
    onRead();
  });
  // A decision can wait long for a partition without a leader. Its other partitions have had their markers since.
  const waitingSince = new Map<string, Map<ProducerId, number>>();
  for (const [producerId, { decisions }] of producers) {
    const waiting = decisions.find(
      ({ decidedMs, completedMs }) => decidedMs < startMs && completedMs >= startMs,
    );
    for (const name of waiting?.partitions ?? [])
      waitingSince.set(name, (waitingSince.get(name) ?? new Map()).set(producerId, waiting!.decidedMs));
  }
  const partitions = new Map<string, PartitionHistory>();
  const inputs = new LostInputs(plans, oldestMs);
  const others = plans.filter(plan => !isOfCoordinator(plan));
  await mapLimited(others, READS_AT_ONCE, async plan => {
    const { name, capturedMs, segments } = plan;
    const markers = await readMarkers(plan, reader, inputs, startMs, waitingSince.get(name));
    const remoteUntilMs = segments.reduce<number | undefined>(
      (newest, { maxTimestamp }) => Math.max(newest ?? -1, Number(maxTimestamp)),
      undefined,
    );
    if (plan.coverage !== 'left-out') partitions.set(name, { capturedMs, remoteUntilMs, ...markers });
    onRead();
  });
  const coordinatorsMs = Math.min(
    oldestMs,
    ...plans.filter(isOfCoordinator).map(({ capturedMs }) => capturedMs),
  );
  return { oldestMs, coordinatorsMs, producers, partitions };
}

async function readMarkers(
  plan: PartitionPlan,
  reader: PieceReader,
  inputs: LostInputs,
  startMs: number,
  waitingSince: ReadonlyMap<ProducerId, number> = new Map(),
): Promise<Pick<PartitionHistory, 'markers' | 'markersSinceMs' | 'openAhead'>> {
  const markers: Marker[] = [];
  const openAhead = new Set<ProducerId>();
  const hasOffsets = plan.partition.topic === InternalTopic.CONSUMER_OFFSETS;
  const earliestMs = Math.min(startMs, ...waitingSince.values()) - CLOCK_SKEW_MS;
  // Newer markers than those that are wanted may lie below the base offset, deleted or in the tier.
  let hasAll = plan.baseOffset === 0 || plan.pieces.some(({ capturedMs }) => capturedMs < earliestMs);
  for (const piece of plan.pieces.filter(
    ({ capturedMs }) => plan.isTransactional && capturedMs >= earliestMs,
  )) {
    for (const batch of storedBatchesOf(await reader.read(plan.name, piece))) {
      if (hasOffsets && inputs.isAhead(plan, batch)) openAhead.add(batch.producerId);
      if (!batch.isControlBatch || !batch.hasProducerId || batch.baseOffset < plan.baseOffset) continue;
      const { producerId, producerEpoch, baseOffset: offset } = batch;
      // A mirror or a restore has copied the marker, so no coordinator of this cluster has its decision.
      if (producerId >= FOREIGN_PRODUCER_ID_MIN) continue;
      const timeMs = Number(batch.maxTimestamp);
      hasAll ||= timeMs < earliestMs;
      const outcome = outcomeOf(batch);
      const isAhead = outcome !== undefined && openAhead.delete(producerId);
      if (outcome !== undefined && timeMs >= (waitingSince.get(producerId) ?? startMs) - CLOCK_SKEW_MS)
        markers.push({ producerId, producerEpoch, isCommit: outcome === 'commit', timeMs, offset, isAhead });
    }
  }
  return { markers, openAhead, markersSinceMs: hasAll ? startMs - CLOCK_SKEW_MS : Infinity };
}

/** Keeps the decisions that can have the markers which {@link readMarkers} returns. */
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
          before.decisions.push({ ...before.decisions.pop()!, completedMs: timeMs });
        }
        const producer = producers.get(metadata.producerId) ?? {
          decisions: [],
          knownUntilMs: plan.capturedMs,
        };
        if (isPrepared(metadata.state)) {
          const { decisions } = producer;
          while (timeMs < startMs && (decisions[0]?.completedMs ?? timeMs) < timeMs - 2 * CLOCK_SKEW_MS)
            decisions.shift();
          decisions.push(decisionOf(metadata));
        }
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
