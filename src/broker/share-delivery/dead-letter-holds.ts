import { min64, type Offset, max64 } from '../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { ShareStatePersister } from '../coordinator/share-state/share-state-persister.ts';
import { Errors } from '../../common/protocol/errors.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { Hold } from '../log/state/holds.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { RecordState } from './record-state.ts';
import { persisterError } from './share-state-writer.ts';

const LOG_PERIOD_MS = 60_000;

export interface DeadLetterHoldsOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly persister: ShareStatePersister;
  /** The share groups that name a dead-letter topic. */
  readonly groups: () => readonly string[];
  /** Called when retention may delete more of a log than before. */
  readonly onCleared: (log: UnifiedLog) => void;
}

interface Clearance {
  readonly life: number;
  /** Retention may delete the records below this offset. */
  upTo: Offset;
  isAsking: boolean;
}

/**
 * Tells retention which records wait for their dead letters. It reads the stored state, so that followers keep these
 * records too, and so does a leader whose group has not fetched since the start.
 */
export class DeadLetterHolds implements Hold<UnifiedLog> {
  readonly stops = ['retention'] as const;
  readonly reason =
    "Records wait for their dead letters, or the share coordinator has not said whether they do. The broker's log names the group.";
  private readonly clearances = new WeakMap<UnifiedLog, Clearance>();
  private readonly options: DeadLetterHoldsOptions;
  private readonly logger: LimitedLogger;

  constructor(options: DeadLetterHoldsOptions) {
    this.options = options;
    this.logger = new LimitedLogger(options.logger, () => options.runtime.clock.monotonicMs(), LOG_PERIOD_MS);
  }

  /** Due records stay until the state is read. A log directory that is short of space holds nothing. */
  from(log: UnifiedLog, due: Offset): Offset | undefined {
    const { topicId, life, logStartOffset } = log;
    if (log.isShortOfSpace || due <= logStartOffset || topicId === undefined) return undefined;
    const known = this.clearances.get(log);
    const clearance = known?.life === life ? known : { life, upTo: 0, isAsking: false };
    if (due <= clearance.upTo) return undefined;
    if (!clearance.isAsking) {
      const groups = this.options.groups();
      if (groups.length === 0) return undefined;
      this.clearances.set(log, clearance);
      clearance.isAsking = true;
      void this.ask(groups, log, topicId, due).then(offset => {
        clearance.isAsking = false;
        if (offset <= clearance.upTo) return;
        clearance.upTo = min64(offset, due);
        this.options.onCleared(log);
      });
    }
    return max64(clearance.upTo, logStartOffset);
  }

  /** The first offset below `upTo` that must stay, or else `upTo`. Never rejects. */
  private async ask(
    groups: readonly string[],
    log: UnifiedLog,
    topicId: Uuid,
    upTo: Offset,
  ): Promise<Offset> {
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
