import type {
  SharePartitionResult,
  ShareStateResponse,
} from '../coordinator/share-state/share-state-apis.ts';
import type { ReadShareGroupStateRequest } from '../../common/protocol/messages/84-read-share-group-state.ts';
import { diff64, min64, type Offset, sub64, toInt64 } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { ShareStatePersister } from '../coordinator/share-state/share-state-persister.ts';
import type { StateBatch as StoredBatch } from '../coordinator/share-state/state-batches.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { sleep } from '../../common/runtime/waits.ts';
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
  /** Whether the state is still needed. If not, an unavailable coordinator is not asked again. */
  readonly isWanted: () => boolean;
}

/** The state with which a share partition begins on its leader. */
export interface LoadedState {
  readonly stateEpoch: number;
  /** The leader epoch in which the state was read. */
  readonly readEpoch: number;
  readonly startOffset: Offset;
  /** Relative to `startOffset`. */
  readonly batches: readonly StateBatch[];
  /** False if the start offset and the batches must be written before records are delivered. */
  readonly isStored: boolean;
  /** Whether the state was last read in an earlier leader epoch. */
  readonly isInherited: boolean;
}

interface StoredState {
  readonly stateEpoch: number;
  readonly startOffset: Offset;
  readonly stateBatches: readonly StoredBatch[];
}

/** A state as the last leader that has read it left it. */
interface FormerState {
  readonly stored: StoredState;
  /** Where the epoch of that leader ends in this log. Later leaders wrote all records from there on. */
  readonly epochEndOffset: Offset;
  /** Where the first later epoch begins that may have lost records; `undefined` if none is known. */
  readonly lossOffset: Offset | undefined;
}

type FittedState = Omit<LoadedState, 'readEpoch' | 'isInherited'>;

/** Reads the state of a share partition from the share coordinator, and fits it to the log. Rejects with KafkaError. */
export async function loadShareState(source: ShareStateSource): Promise<LoadedState> {
  const { log } = source;
  // A read in the current epoch makes the coordinator forget the former leader's epoch, so a repair comes first.
  const former = await readAsFormerLeader(source);
  const reusedFrom =
    former?.lossOffset ?? former?.epochEndOffset ?? log.epochs.at(-1)?.startOffset ?? log.logEndOffset;
  const repaired =
    former !== undefined && isAhead(former.stored, log, former)
      ? await rewind(source, former.stored, reusedFrom)
      : undefined;
  const readEpoch = source.leaderEpoch();
  const read = { readEpoch, isInherited: former !== undefined };
  const stored = succeeded(await readState(source, source.leaderEpoch));
  const { stateEpoch, startOffset, stateBatches } = stored;
  // The start offset is stored at once. Otherwise a group that starts at the latest offset would skip records if it
  // were loaded again before its first acknowledgement.
  if (startOffset < 0)
    return { ...read, stateEpoch, startOffset: await resetOffset(source), batches: [], isStored: false };
  if (isAhead(stored, log, former)) {
    const rewound = await rewind(source, stored, reusedFrom);
    // The coordinator takes no write to a new state before a leader has read it.
    succeeded(await readState(source, () => readEpoch));
    return { ...read, ...rewound };
  }
  if (repaired?.startOffset === startOffset) return { ...read, ...repaired };
  const batches = stateBatches.map(batch => relativeBatch(batch, startOffset));
  return { ...read, stateEpoch, startOffset, batches, isStored: true };
}

/**
 * Whether the state covers records that the log has lost. Reaching beyond the end of the former leader's epoch proves
 * nothing: Apache Kafka stores no epoch with a reset, nor when a leader stays and its epoch rises.
 */
function isAhead(
  { startOffset, stateBatches }: StoredState,
  log: ShareLog,
  former: FormerState | undefined,
): boolean {
  const end = former?.lossOffset ?? log.logEndOffset;
  return startOffset > end || stateBatches.some(({ lastOffset }) => lastOffset >= end);
}

/** Reads the state in the epoch of the leader that read it last; `undefined` if that is the current leader. */
async function readAsFormerLeader(source: ShareStateSource): Promise<FormerState | undefined> {
  const { persister, log } = source;
  if (source.leaderEpoch() === 0) return undefined;
  const summary = succeeded(await ask(source, source.leaderEpoch, request => persister.readSummary(request)));
  if (summary.startOffset < 0) return undefined;
  // A reset may set the summary's leader epoch to 0, but the coordinator still fences older leaders than the last one.
  // A read with a higher epoch than the last reader's is stored, so the epochs are tried in ascending order.
  for (let epoch = Math.max(0, summary.leaderEpoch); ; epoch = lastEpochLike(epoch + 1, log)) {
    const next = log.epochs.find(entry => entry.epoch > epoch);
    if (next === undefined) return undefined;
    const result = await readState(source, () => epoch);
    if (result?.errorCode !== Errors.FENCED_LEADER_EPOCH)
      return {
        stored: succeeded(result),
        epochEndOffset: next.startOffset,
        lossOffset: lossOffsetAfter(epoch, log),
      };
  }
}

/**
 * The highest epoch that the same epochs of the log and the same losses follow as `epoch`. An old partition has had
 * thousands of epochs whose records are deleted, and one read can stand for all of them.
 */
function lastEpochLike(epoch: number, { lossEpochs, epochs }: ShareLog): number {
  const next = epochs.find(entry => entry.epoch > epoch)?.epoch ?? epoch + 1;
  return Math.min(next, lossEpochs.find(each => each > epoch) ?? next) - 1;
}

function lossOffsetAfter(formerEpoch: number, { lossEpochs, epochs }: ShareLog): Offset | undefined {
  const lossEpoch = lossEpochs.find(epoch => epoch > formerEpoch);
  return lossEpoch === undefined ? undefined : epochs.find(({ epoch }) => epoch >= lossEpoch)?.startOffset;
}

function readState(source: ShareStateSource, leaderEpoch: () => number) {
  return ask(source, leaderEpoch, request => source.persister.read(request));
}

/** Returns the coordinator's result for the partition. Asks again while the coordinator is not available. */
async function ask<Response extends ShareStateResponse>(
  source: ShareStateSource,
  leaderEpoch: () => number,
  send: (request: ReadShareGroupStateRequest) => Promise<Response>,
): Promise<Response['results'][number]['partitions'][number] | undefined> {
  const { runtime, groupId, isWanted } = source;
  const { topicId, partition } = source.partition;
  for (;;) {
    const { results } = await send({
      groupId,
      topics: [{ topicId, partitions: [{ partition, leaderEpoch: leaderEpoch() }] }],
    });
    const result = results[0]?.partitions[0];
    if (persisterError(result)?.code !== Errors.COORDINATOR_NOT_AVAILABLE || !isWanted()) return result;
    await sleep(runtime.timers, LOAD_RETRY_MS);
    if (!isWanted()) return result;
  }
}

/** Returns `result`, or throws its error. */
export function succeeded<Result extends SharePartitionResult>(result: Result | undefined): Result {
  const error = persisterError(result);
  if (error !== undefined) throw error;
  return result!;
}

/** A look-up in the tier can fail at once, and members fetch again without a pause. */
const LOOKUP_FAILURE_DELAY_MS = 400;

/** The offset at which the group begins with a partition that is new to it. */
async function resetOffset({ runtime, log, config }: ShareStateSource): Promise<Offset> {
  const { offsetReset, isolation } = config();
  if (offsetReset.type === 'earliest') return log.logStartOffset;
  const failLater = async (error: unknown): Promise<never> => {
    await sleep(runtime.timers, LOOKUP_FAILURE_DELAY_MS);
    throw error;
  };
  await log.refreshEnd?.()?.catch(failLater);
  if (offsetReset.type === 'by_duration') {
    const target = toInt64(runtime.clock.wallMs() - offsetReset.durationMs);
    const found = await log.offsetForTimestamp(target).catch(failLater);
    if (found !== undefined) return found;
  }
  return log.endOffset(isolation);
}

/**
 * Repairs a state that covers lost records. New records reuse the offsets
 * from `reusedFrom` on, so the state of these offsets is dropped. The state is initialized again, because a write
 * cannot lower the stored start offset or a record's state.
 */
async function rewind(
  source: ShareStateSource,
  stored: StoredState,
  reusedFrom: Offset,
): Promise<FittedState> {
  const { logger, persister, groupId } = source;
  const { topic, topicId, partition } = source.partition;
  const { stateEpoch } = stored;

  const startOffset = min64(stored.startOffset, reusedFrom);
  const batches = stored.stateBatches
    .filter(({ firstOffset }) => firstOffset < reusedFrom)
    .map(batch => ({ ...batch, lastOffset: min64(batch.lastOffset, sub64(reusedFrom, 1)) }))
    .map(batch => relativeBatch(batch, startOffset));
  const { results } = await persister.initialize({
    groupId,
    topics: [{ topicId, partitions: [{ partition, stateEpoch, startOffset }] }],
  });
  succeeded(results[0]?.partitions[0]);
  logger.warn(
    'a share group was ahead of a log that has lost records; it gets all records written since the loss',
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
    throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the stored state of the share partition is corrupt');
  }
  return { first, last, state: deliveryState as RecordState, deliveryCount };
}
