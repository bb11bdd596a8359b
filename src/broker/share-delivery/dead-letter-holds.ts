import { min64, type Offset } from '../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { ShareStatePersister } from '../coordinator/share-state/share-state-persister.ts';
import type { HeldLog } from '../log/retention-holds.ts';
import { Errors } from '../../common/protocol/errors.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { RecordState } from './record-state.ts';
import { persisterError } from './share-state-writer.ts';

const LOG_PERIOD_MS = 60_000;

export interface DeadLetterHoldsOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly persister: ShareStatePersister;
  /** The share groups that have a dead-letter topic. */
  readonly groups: () => readonly string[];
}

/**
 * Tells retention which records wait for their dead letters. It reads the stored state, so that followers keep these
 * records too, and so does a leader whose group has not fetched since the start.
 */
export class DeadLetterHolds {
  private readonly options: DeadLetterHoldsOptions;
  private readonly logger: LimitedLogger;

  constructor(options: DeadLetterHoldsOptions) {
    this.options = options;
    this.logger = new LimitedLogger(options.logger, () => options.runtime.clock.monotonicMs(), LOG_PERIOD_MS);
  }

  /** See `FirstHeldOffset`. While a state cannot be read, all records are held. */
  firstHeld(log: HeldLog, upTo: Offset): Promise<Offset> | undefined {
    const groups = this.options.groups();
    const { topicId } = log;
    return groups.length === 0 || topicId === undefined ? undefined : this.ask(groups, log, topicId, upTo);
  }

  private async ask(groups: readonly string[], log: HeldLog, topicId: Uuid, upTo: Offset): Promise<Offset> {
    const { topicPartition, logStartOffset } = log;
    let first = upTo;
    for (const group of groups) {
      const warn = (message: string, fields: object): void =>
        this.logger.warn(`${message} ${group}`, message, { group, ...topicPartition, ...fields });
      try {
        const waiting = await this.firstWaiting(
          group,
          topicId,
          topicPartition.partition,
          logStartOffset,
          upTo,
        );
        if (waiting >= upTo) continue;
        first = min64(first, waiting);
        warn(
          'records are kept beyond their retention because their dead letters wait; run a member of the group and remove the cause of the wait, or remove errors.deadletterqueue.topic.name from the group',
          { offset: String(waiting) },
        );
      } catch (error) {
        warn('retention waits until the share coordinator says whether dead letters wait', {
          reason: String(error),
        });
        return logStartOffset;
      }
    }
    return first;
  }

  /** The first offset in [`from`, `upTo`) whose letter waits, or else `upTo`. Rejects with KafkaError. */
  private async firstWaiting(groupId: string, topicId: Uuid, partition: number, from: Offset, upTo: Offset) {
    const { persister } = this.options;
    const request = (leaderEpoch: number) => ({
      groupId,
      topics: [{ topicId, partitions: [{ partition, leaderEpoch }] }],
    });
    const summary = (await persister.readSummary(request(0))).results[0]?.partitions[0];
    if (summary?.errorCode !== Errors.NONE) throw persisterError(summary);
    if (summary.startOffset < 0 || summary.startOffset >= upTo) return upTo;
    // A read with a higher epoch than that of the last reader would change the state. A reset hides that epoch.
    for (let epoch = Math.max(0, summary.leaderEpoch); ; epoch++) {
      const state = (await persister.read(request(epoch))).results[0]?.partitions[0];
      if (state?.errorCode === Errors.FENCED_LEADER_EPOCH) continue;
      if (state?.errorCode !== Errors.NONE) throw persisterError(state);
      return state.stateBatches
        .filter(
          ({ deliveryState, lastOffset }) => deliveryState === RecordState.ARCHIVING && lastOffset >= from,
        )
        .reduce((first, { firstOffset }) => min64(first, firstOffset), upTo);
    }
  }
}
