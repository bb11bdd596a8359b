import type { Logger } from '../../../common/base/logger.ts';
import { ListOffsetsTimestamp } from '../../log/read/log-offset-lookup.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { FetcherPartition } from './fetcher-partition.ts';
import type { LeaderOffsets } from './leader-offsets.ts';
import { lacksRoom } from '../partition/write-gate.ts';

/** How often a leader is asked for the log start offsets of partitions that are paused for lack of space. */
const LOG_START_PERIOD_MS = 5_000;

/**
 * Lets the followers that are paused for lack of space delete the records that their leader has deleted, which may free
 * space. They send no fetch, so the leader is asked for its log start offsets.
 */
export class SpaceRecovery {
  /** Whether {@link run} must come before the next fetch. */
  isDue = false;
  private askedMs = Number.NEGATIVE_INFINITY;
  private readonly leader: LeaderOffsets;
  private readonly logger: Logger;

  constructor(leader: LeaderOffsets, logger: Logger) {
    this.leader = leader;
    this.logger = logger;
  }

  /** Whether a paused follower must go on waiting. It fetches once to report a new start. `nowMs` is monotonic. */
  mustWait({ log, toldStartOffset, savedStartOffset }: FetcherPartition, nowMs: number): boolean {
    if (!lacksRoom(log) || toldStartOffset < savedStartOffset) return false;
    if (nowMs - this.askedMs >= LOG_START_PERIOD_MS) {
      this.askedMs = nowMs;
      this.isDue = true;
    }
    return true;
  }

  /** `onMoved` gets each follower whose log start offset has moved. Never rejects. */
  async run(all: Iterable<FetcherPartition>, onMoved: (state: FetcherPartition) => void): Promise<void> {
    this.isDue = false;
    const states = [...all].filter(each => each.status === 'waiting' && lacksRoom(each.log));
    try {
      const starts = await this.leader.list(states, ListOffsetsTimestamp.EARLIEST);
      for (const [state, start] of starts) {
        if (state.status !== 'waiting' || state.isTruncating || start instanceof KafkaError) continue;
        if (state.followLogStart(start.offset)) onMoved(state);
      }
    } catch (error) {
      // The offsets are requested again later.
      this.logger.debug('a leader does not say where its logs start', { error: String(error) });
    }
  }
}
