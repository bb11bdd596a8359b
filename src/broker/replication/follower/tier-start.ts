import { type LeaderEpoch, max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { ListOffsetsTimestamp } from '../../log/read/log-offset-lookup.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { FetcherPartition } from './fetcher-partition.ts';
import { answerFor, type KnownOffset, type LeaderOffsets } from './leader-offsets.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/** Where a follower goes on when the leader has the records that it lacks only in the tier (KIP-405). */
export interface TierStart {
  readonly logStartOffset: Offset;
  /** The follower starts after the remote segment that has this record. `undefined`: it starts at the log start. */
  readonly last: Pick<KnownOffset, 'offset' | 'leaderEpoch'> | undefined;
}

const SKIPS_COPIED = 'follower.fetch.last.tiered.offset.enable';

/** Whether the error of a fetch sends the follower to the tier. */
export function mustStartFromTier(state: FetcherPartition, errorCode: number, config: KafkaConfig): boolean {
  if (errorCode !== Errors.OFFSET_OUT_OF_RANGE) return errorCode === Errors.OFFSET_MOVED_TO_TIERED_STORAGE;
  return state.log.isTiered && state.fetchOffset === 0 && config.boolean(SKIPS_COPIED);
}

/**
 * Asks the leader where the followers `states` go on: at its local start, or where its uploads end (KIP-1023). Returns
 * a function that gives the place of one follower, or throws the leader's error for it.
 *
 * With {@link SKIPS_COPIED}, an empty follower takes the end of the uploads. So does any follower that has started from
 * the tier before in this epoch: local retention has overtaken it, or its segment was of a lost leader.
 */
export async function findTierStarts(
  leader: LeaderOffsets,
  states: readonly FetcherPartition[],
  config: KafkaConfig,
): Promise<(state: FetcherPartition) => TierStart> {
  const { EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD } = ListOffsetsTimestamp;
  const skipsCopied = config.boolean(SKIPS_COPIED);
  const skipping = states.filter(state => state.hasStartedFromTier || (skipsCopied && state.isEmpty));
  const locals = await leader.list(states, EARLIEST_LOCAL);
  const uploads = await leader.list(skipping, EARLIEST_PENDING_UPLOAD);
  const starts = await leader.list(states, EARLIEST);
  const firsts = new Map(locals);
  const earlierEpochs = new Map<FetcherPartition, LeaderEpoch>();
  for (const state of states) {
    // A leader may not know where its uploads end, or may be too old for the question.
    const upload = uploads.get(state);
    if (isKnown(upload) && upload.leaderEpoch >= 0) firsts.set(state, upload);
    const first = firsts.get(state);
    if (isKnown(first) && first.leaderEpoch > 0) earlierEpochs.set(state, first.leaderEpoch - 1);
  }
  const ends = await leader.epochEnds(earlierEpochs);
  return state => {
    const { offset: logStartOffset } = answerFor(starts, state);
    const first = answerFor(firsts, state);
    if (first.offset <= logStartOffset) return { logStartOffset, last: undefined };
    const offset = sub64(first.offset, 1);
    const earlier = earlierEpochs.has(state) ? answerFor(ends, state) : undefined;
    const { leaderEpoch } = earlier !== undefined && earlier.offset > offset ? earlier : first;
    return { logStartOffset, last: { offset, leaderEpoch } };
  };
}

function isKnown(answer: KnownOffset | KafkaError | undefined): answer is KnownOffset {
  return answer !== undefined && !(answer instanceof KafkaError) && answer.offset >= 0;
}

/** Replaces the log of a waiting follower by one that continues at `start`. */
export async function startFromTier(
  state: FetcherPartition,
  start: TierStart,
  logger: Logger,
): Promise<void> {
  const { log } = state;
  const { logStartOffset, last } = start;
  const isWanted = (): boolean => state.status === 'waiting' && log.isTiered;
  // A new start creates files, and a failure there would take the log directory offline.
  if (log.disk.hasNoRoom) log.disk.checkSpace();
  if (last === undefined) {
    if (log.logEndOffset < logStartOffset) log.truncateFullyAndStartAt(logStartOffset);
    return;
  }
  const download = log.isTiered ? log.remotePart!.stateAfter(last.offset, last.leaderEpoch) : undefined;
  if (download === undefined) {
    throw new KafkaError(
      Errors.REPLICA_NOT_AVAILABLE,
      'the leader refers to the tier, which is not open here yet',
    );
  }
  const remoteState = await download;
  await log.settled();
  if (!isWanted()) return;
  const { logEndOffset } = log;
  await log.remotePart!.startAfter(remoteState, max64(logStartOffset, log.logStartOffset), isWanted);
  state.hasStartedFromTier = true;
  // The records that the leader gave in this epoch are gone, so a divergence is no contradiction.
  state.hasAppended = false;
  logger.info('a replica starts after the records that are in the tier', {
    partition: state.partition.name,
    logEndOffset,
    logStartOffset,
    continuesAt: remoteState.nextOffset,
  });
}
