import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { errorName, Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RaftCore } from '../core/raft-core.ts';
import type { StepWatches } from './step-watches.ts';
import type { VoterChange } from '../core/voter-changes.ts';

export interface VoterChangeOptions {
  readonly timeoutMs: number;
  /** True: the promise resolves when the change is committed. False: when its record is appended. */
  readonly ackWhenCommitted: boolean;
}

/** The driver, as a request to change the voters uses it. */
export interface ChangingQuorum {
  readonly core: RaftCore;
  isRunning(): boolean;
  /** Appends the change if it can be made now; else returns Kafka's error code. */
  tryChange(change: VoterChange): number | undefined;
}

/**
 * A request to change the voters, from the call until it is answered. While another change is under way, or a new voter
 * is still behind, it tries again after each step:
 *
 *     waiting ── record appended ──> appended ── committed, or no need to wait for that ──> resolved
 *        └── refused, timeout           └── leadership lost, timeout ──> rejected
 */
export class VoterChangeRequest {
  private readonly change: VoterChange;
  private readonly options: VoterChangeOptions;
  private readonly quorum: ChangingQuorum;
  /** The offset of the record, and the epoch in which it was appended. */
  private appended: { readonly offset: Offset; readonly epoch: LeaderEpoch } | undefined;

  constructor(change: VoterChange, options: VoterChangeOptions, quorum: ChangingQuorum) {
    this.change = change;
    this.options = options;
    this.quorum = quorum;
  }

  /** Resolves or rejects as {@link VoterChangeOptions} say. Rejects with `KafkaError`. */
  run(watches: StepWatches): Promise<void> {
    return new Promise((resolve, reject) => {
      const isAnswered = (): boolean => {
        try {
          if (!this.advance()) return false;
          resolve();
        } catch (error) {
          reject(error);
        }
        return true;
      };
      watches.add(isAnswered, this.options.timeoutMs, () => reject(this.timeoutError()));
    });
  }

  /** Takes the next steps that are possible now. Returns true when the change is done; throws if it has failed. */
  private advance(): boolean {
    const { quorum } = this;
    if (!quorum.isRunning()) {
      throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'this node is stopping');
    }
    this.appended ??= this.tryAppend();
    if (this.appended === undefined) return false;
    const { core } = quorum;
    if (core.epoch !== this.appended.epoch) throw leadershipLost();
    if (!this.options.ackWhenCommitted || (core.highWatermark ?? 0) > this.appended.offset) return true;
    if (!core.isLeader) throw leadershipLost();
    return false;
  }

  /** Returns `undefined` if the change has to wait. */
  private tryAppend(): { offset: Offset; epoch: LeaderEpoch } | undefined {
    const { quorum } = this;
    const refused = quorum.tryChange(this.change);
    if (refused === Errors.REQUEST_TIMED_OUT && quorum.isRunning()) return undefined;
    if (refused !== undefined) {
      throw new KafkaError(refused, `the quorum refuses this change of its voters: ${errorName(refused)}`);
    }
    const { core } = quorum;
    return { offset: core.log.voters.offset, epoch: core.epoch };
  }

  private timeoutError(): KafkaError {
    return new KafkaError(
      Errors.REQUEST_TIMED_OUT,
      this.appended === undefined
        ? 'another change of the voters is under way, or the new voter does not catch up'
        : 'the change was not committed in time, and may still be committed later',
    );
  }
}

function leadershipLost(): KafkaError {
  return new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'leadership was lost before the change was committed');
}
