import { max64, min64, type Offset } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { TopicPartition } from './topic-partition.ts';

/** A log whose retention may have to wait. */
export interface HeldLog {
  readonly topicPartition: TopicPartition;
  readonly topicId: Uuid | undefined;
  readonly logStartOffset: Offset;
  readonly life: number;
  readonly isShortOfSpace: boolean;
}

/**
 * Finds the first offset below `upTo` that retention must not delete yet, or else `upTo`. Never rejects. Returns
 * `undefined` if nothing can hold records of the log.
 */
export type FirstHeldOffset = (log: HeldLog, upTo: Offset) => Promise<Offset> | undefined;

interface Clearance {
  readonly life: number;
  /** Retention may delete the records below this offset. */
  upTo: Offset;
  isAsking: boolean;
}

/**
 * Keeps records beyond their retention while another part of the broker needs them. That part is asked when records are
 * due, and they stay until it has answered. A log directory that is short of space holds nothing.
 */
export class RetentionHolds<Log extends HeldLog = HeldLog> {
  firstHeld: FirstHeldOffset = () => undefined;
  /** While it returns true, retention deletes nothing, also in a log directory that is short of space. */
  isPaused = (): boolean => false;
  private readonly clearances = new WeakMap<Log, Clearance>();
  private readonly onCleared: (log: Log) => void;

  /** `onCleared` is called when {@link allowedUpTo} has risen for a log. */
  constructor(onCleared: (log: Log) => void) {
    this.onCleared = onCleared;
  }

  /** The offset below which retention may delete now. The records below `due` are beyond their retention. */
  allowedUpTo(log: Log, due: Offset): Offset {
    if (this.isPaused()) return min64(due, log.logStartOffset);
    if (log.isShortOfSpace || due <= log.logStartOffset) return due;
    const known = this.clearances.get(log);
    const clearance = known?.life === log.life ? known : { life: log.life, upTo: 0, isAsking: false };
    if (due <= clearance.upTo) return due;
    if (!clearance.isAsking) {
      const answer = this.firstHeld(log, due);
      if (answer === undefined) return due;
      this.clearances.set(log, clearance);
      clearance.isAsking = true;
      void answer.then(offset => {
        clearance.isAsking = false;
        if (offset <= clearance.upTo) return;
        clearance.upTo = min64(offset, due);
        this.onCleared(log);
      });
    }
    return max64(clearance.upTo, log.logStartOffset);
  }
}
