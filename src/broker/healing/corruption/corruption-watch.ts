import type { LogManager } from '../../log/directories/log-manager.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { Corruption } from '../../log/segment/log-segment.ts';
import { type Hold, WHOLE_LOG } from '../../log/state/holds.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** Called synchronously, when `log.corruption.all` already shows the change. Must not throw. */
export type CorruptionListener = (
  log: UnifiedLog,
  corruption: Corruption,
  change: 'found' | 'cleared',
) => void;

/** Corruption keeps records until its repair. */
export const CORRUPTION_HOLDS: readonly Hold<UnifiedLog>[] = [
  {
    stops: ['compaction'],
    reason: 'The log has corruption that is not repaired. See odradek why healing.',
    from: ({ corruption }) => (corruption.all.length > 0 ? WHOLE_LOG : undefined),
  },
  {
    stops: ['localCopies'],
    reason: 'Corruption may hide transactions from the copies in the tier. See odradek why healing.',
    from: ({ corruption, segments }, upTo) =>
      segments.overlapping(0, upTo).find(segment => corruption.hasMisledTransactions(segment))?.baseOffset,
  },
  {
    stops: ['files'],
    reason:
      'Corruption may hide the end of a transaction, which only its repair can find. See odradek why healing.',
    from({ corruption, segments, isShortOfSpace, environment }, upTo) {
      // A full disk cannot wait for a repair.
      if (isShortOfSpace || !environment.corruption!.mayRepair()) return undefined;
      return segments.overlapping(0, upTo).find(segment => corruption.mayHideMarker(segment))?.baseOffset;
    },
  },
];

/** The confirmed corruption of all logs of a broker. */
export class CorruptionWatch {
  /** The pauses of all checks. */
  readonly sleepers: Sleepers;
  /** The bytes that all checks have judged. */
  checkedBytes = 0;
  isStopped = false;
  private readonly corrupt = new Set<UnifiedLog>();
  private readonly listeners = new Set<CorruptionListener>();

  constructor(timers: Timers) {
    this.sleepers = new Sleepers(timers);
  }

  /** The logs that have corruption. */
  get logs(): ReadonlySet<UnifiedLog> {
    return this.corrupt;
  }

  /** Returns the function that removes the listener. Corruption that is already in {@link logs} is not repeated. */
  listen(listener: CorruptionListener): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  /** For `LogChecker`. */
  announce(log: UnifiedLog, corruption: Corruption, change: 'found' | 'cleared'): void {
    if (log.corruption.all.length > 0) this.corrupt.add(log);
    else this.corrupt.delete(log);
    for (const listener of [...this.listeners]) listener(log, corruption, change);
  }

  /** Ends all checks after their current read. */
  stop(): void {
    this.isStopped = true;
    this.sleepers.wakeAll();
  }
}

/** The logs of a broker, with the watch over their corruption. */
export type WatchedLogs = LogManager & { readonly corruption: CorruptionWatch };
