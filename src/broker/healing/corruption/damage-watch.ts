import type { LogManager } from '../../log/directories/log-manager.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { Damage } from '../../log/segment/log-segment.ts';
import { type Hold, WHOLE_LOG } from '../../log/state/holds.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** Called synchronously, when `log.damage.all` already shows the change. Must not throw. */
export type DamageListener = (log: UnifiedLog, damage: Damage, change: 'found' | 'cleared') => void;

/** Corruption keeps records until its repair. */
export const DAMAGE_HOLDS: readonly Hold<UnifiedLog>[] = [
  {
    stops: ['compaction'],
    reason: 'The log has corruption that is not repaired. See odradek why healing.',
    from: ({ damage }) => (damage.all.length > 0 ? WHOLE_LOG : undefined),
  },
  {
    stops: ['localCopies'],
    reason: 'Corruption may hide transactions from the copies in the tier. See odradek why healing.',
    from: ({ damage, segments }, upTo) =>
      segments.overlapping(0, upTo).find(segment => damage.hasMisledTransactions(segment))?.baseOffset,
  },
  {
    stops: ['files'],
    reason:
      'Corruption may hide the end of a transaction, which only its repair can find. See odradek why healing.',
    from({ damage, segments, isShortOfSpace, environment }, upTo) {
      // A full disk cannot wait for a repair.
      if (isShortOfSpace || !environment.damage!.mayRepair()) return undefined;
      return segments.overlapping(0, upTo).find(segment => damage.mayHideMarker(segment))?.baseOffset;
    },
  },
];

/** The confirmed damage of all logs of a broker. */
export class DamageWatch {
  /** The pauses of all checks. */
  readonly sleepers: Sleepers;
  /** The bytes that all checks have judged. */
  checkedBytes = 0;
  isStopped = false;
  private readonly damaged = new Set<UnifiedLog>();
  private readonly listeners = new Set<DamageListener>();

  constructor(timers: Timers) {
    this.sleepers = new Sleepers(timers);
  }

  /** The logs that have damage. */
  get logs(): ReadonlySet<UnifiedLog> {
    return this.damaged;
  }

  /** Returns the function that removes the listener. Damage that is already in {@link logs} is not repeated. */
  listen(listener: DamageListener): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  /** For `LogChecker`. */
  announce(log: UnifiedLog, damage: Damage, change: 'found' | 'cleared'): void {
    if (log.damage.all.length > 0) this.damaged.add(log);
    else this.damaged.delete(log);
    for (const listener of [...this.listeners]) listener(log, damage, change);
  }

  /** Ends all checks after their current read. */
  stop(): void {
    this.isStopped = true;
    this.sleepers.wakeAll();
  }
}

/** The logs of a broker, with the watch over their corruption. */
export type WatchedLogs = LogManager & { readonly damage: DamageWatch };
