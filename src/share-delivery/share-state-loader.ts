import { diff64, min64, type Offset, sub64, toInt64 } from '../base/int64.ts';
import type { Logger } from '../base/logger.ts';
import type { ShareStatePersister } from '../coordinator/share-state/share-state-persister.ts';
import type { StateBatch as StoredBatch } from '../coordinator/share-state/state-batches.ts';
import { Errors, KafkaError } from '../protocol/errors.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { RecordState, type StateBatch } from './record-state.ts';
import type { ShareDeliveryConfig } from './delivery-config.ts';
import type { ShareLog, ShareTopicPartition } from './share-log.ts';
import { persisterError } from './share-state-writer.ts';

/** The pause before a coordinator that was not available is asked again, ms. */
const LOAD_RETRY_MS = 200;

export interface ShareStateSource {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly persister: ShareStatePersister;
  readonly groupId: string;
  readonly partition: ShareTopicPartition;
  readonly log: ShareLog;
  readonly config: () => ShareDeliveryConfig;
  readonly leaderEpoch: () => number;
  /** Whether anybody still waits for the state. If not, an unavailable coordinator is not asked again. */
  readonly isWanted: () => boolean;
}

/** The state with which a share partition begins on its leader. */
export interface LoadedState {
  readonly stateEpoch: number;
  readonly startOffset: Offset;
  /** Relative to `startOffset`. */
  readonly batches: readonly StateBatch[];
  /** False if the start offset and the batches must be written before records are handed out. */
  readonly isStored: boolean;
}

interface StoredState {
  readonly stateEpoch: number;
  readonly startOffset: Offset;
  readonly stateBatches: readonly StoredBatch[];
}

/** Reads the state of a share partition from the share coordinator, and fits it to the log. Rejects with KafkaError. */
export async function loadShareState(source: ShareStateSource): Promise<LoadedState> {
  const stored = await readState(source);
  const { stateEpoch, startOffset, stateBatches } = stored;
  // A group that begins at the latest offset must not begin later if it comes back before its first acknowledgement.
  if (startOffset < 0)
    return { stateEpoch, startOffset: await resetOffset(source), batches: [], isStored: false };
  const { logEndOffset } = source.log;
  if (startOffset > logEndOffset || stateBatches.some(({ lastOffset }) => lastOffset >= logEndOffset))
    return rewind(source, stored);
  const batches = stateBatches.map(batch => relativeBatch(batch, startOffset));
  return { stateEpoch, startOffset, batches, isStored: true };
}

async function readState(source: ShareStateSource): Promise<StoredState> {
  const { runtime, persister, groupId, leaderEpoch, isWanted } = source;
  const { topicId, partition } = source.partition;
  for (;;) {
    const { results } = await persister.read({
      groupId,
      topics: [{ topicId, partitions: [{ partition, leaderEpoch: leaderEpoch() }] }],
    });
    const stored = results[0]?.partitions[0];
    const error = persisterError(stored);
    if (error === undefined) return stored!;
    if (error.code !== Errors.COORDINATOR_NOT_AVAILABLE || !isWanted()) throw error;
    await new Promise<void>(resolve => runtime.timers.after(LOAD_RETRY_MS, resolve));
    if (!isWanted()) throw error;
  }
}

/** The offset at which the group begins with a partition that is new to it. */
async function resetOffset({ runtime, log, config }: ShareStateSource): Promise<Offset> {
  const { offsetReset, isolation } = config();
  if (offsetReset.type === 'earliest') return log.logStartOffset;
  if (offsetReset.type === 'by_duration') {
    const found = await log.offsetForTimestamp(toInt64(runtime.clock.wallMs() - offsetReset.durationMs));
    if (found !== undefined) return found;
  }
  return log.endOffset(isolation);
}

/**
 * Repairs a state that reaches beyond the end of the log. The log has lost records, and new ones reuse their offsets
 * from the start of the leader's epoch on, so the state of these offsets is dropped. A write cannot lower the stored
 * start offset or a record's state: the state is initialized again.
 */
async function rewind(source: ShareStateSource, stored: StoredState): Promise<LoadedState> {
  const { logger, persister, groupId, log } = source;
  const { topic, topicId, partition } = source.partition;
  const { stateEpoch } = stored;
  const reusedFrom = min64(log.epochStartOffset, log.logEndOffset);
  const startOffset = min64(stored.startOffset, reusedFrom);
  const batches = stored.stateBatches
    .filter(({ firstOffset }) => firstOffset < reusedFrom)
    .map(batch => ({ ...batch, lastOffset: min64(batch.lastOffset, sub64(reusedFrom, 1)) }))
    .map(batch => relativeBatch(batch, startOffset));
  const { results } = await persister.initialize({
    groupId,
    topics: [{ topicId, partitions: [{ partition, stateEpoch, startOffset }] }],
  });
  const error = persisterError(results[0]?.partitions[0]);
  if (error !== undefined) throw error;
  logger.warn(
    'a share group was ahead of a log that has lost records; it gets all records of the new leader',
    {
      group: groupId,
      topic,
      partition,
      storedStartOffset: String(stored.startOffset),
      startOffset: String(startOffset),
    },
  );
  return { stateEpoch, startOffset, batches, isStored: false };
}

function relativeBatch(batch: StoredBatch, origin: Offset): StateBatch {
  const { firstOffset, lastOffset, deliveryState, deliveryCount } = batch;
  const first = diff64(firstOffset, origin);
  const last = diff64(lastOffset, origin);
  const isKnown = Object.values<number>(RecordState).includes(deliveryState);
  if (!isKnown || first < 0 || last < first) {
    throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the stored state of the share partition is damaged');
  }
  return { first, last, state: deliveryState as RecordState, deliveryCount };
}
