import { add64 } from '../../common/base/int64.ts';
import type { MetadataLoader } from '../metadata/loader/metadata-loader.ts';
import type { RaftDriver } from '../raft/driver/raft-driver.ts';
import type { CommitPoint, RaftNetwork } from './raft-network.ts';

/**
 * Tells whether this node has applied all metadata that was committed at a given time. It sends no request: the fetches
 * of the metadata log are the evidence, and they work with every controller.
 *
 * - **A follower or observer** takes the high watermark in the answer to a fetch that left at that time or later.
 * - **The leader** takes its own high watermark, if a majority of the voters has fetched from it since that time.
 *
 * A record of that leader's epoch must be applied too, because it follows all records that earlier leaders have committed.
 */
export class MetadataFreshness {
  private readonly raft: Pick<RaftDriver, 'status'>;
  private readonly network: Pick<RaftNetwork, 'lastCommitPoint'>;
  private readonly loader: Pick<MetadataLoader, 'image'>;
  /** Kept between two calls, so that a log that keeps growing does not move the goal. */
  private goal: CommitPoint | undefined;

  constructor(
    raft: MetadataFreshness['raft'],
    network: MetadataFreshness['network'],
    loader: MetadataFreshness['loader'],
  ) {
    this.raft = raft;
    this.network = network;
    this.loader = loader;
  }

  /** Returns false while there is no evidence. `timeMs` is on the monotonic clock. */
  isCurrentAt(timeMs: number): boolean {
    if (this.goal === undefined || this.goal.timeMs < timeMs)
      this.goal = this.commitPointAsLeader() ?? this.network.lastCommitPoint;
    return this.goal !== undefined && this.goal.timeMs >= timeMs && this.hasApplied(this.goal);
  }

  private hasApplied({ epoch, highWatermark }: CommitPoint): boolean {
    const { lastContainedEpoch, lastContainedOffset } = this.loader.image().provenance;
    return lastContainedEpoch >= epoch && add64(lastContainedOffset, 1) >= highWatermark;
  }

  private commitPointAsLeader(): CommitPoint | undefined {
    const { replicas, voters, epoch, highWatermark = -1 } = this.raft.status();
    const fetchTimes = replicas.filter(({ isVoter }) => isVoter).map(({ lastFetchMs }) => lastFetchMs);
    const timeMs = fetchTimes.sort((a, b) => b - a)[voters.majority - 1];
    return timeMs === undefined ? undefined : { timeMs, epoch, highWatermark };
  }
}
