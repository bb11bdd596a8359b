import type { Logger } from '../../../common/base/logger.ts';
import { allowsCompaction } from '../../../common/config/topic/log-config.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { type Hold, WHOLE_LOG } from '../state/holds.ts';
import type { UnifiedLog } from '../unified-log.ts';
import type { Horizons } from './horizons.ts';
import { type CleanableRange, dueRange } from './cleanable-log.ts';
import type { CleanerConfig } from './cleaner-config.ts';
import { CleanerThrottle } from './cleaner-throttle.ts';
import {
  CleaningAbortedError,
  type CleaningSummary,
  LogCleaning,
  MapMemory,
  UncleanableLogError,
} from './log-cleaning.ts';

/** The logs that a {@link LogCleaner} works on. */
export interface CleanedLogs {
  /** The current logs of all partitions, without future logs. */
  all(): Iterable<UnifiedLog>;
  /** Whether the log is still in use. Brings its configuration up to date. */
  isInUse(log: UnifiedLog): boolean;
  /** Applies the retention. Never rejects. */
  cleanUp(log: UnifiedLog): Promise<unknown>;
  /** Writes the cleaner checkpoint of a log directory. Resolves with whether it is on disk. */
  writeCheckpoint(logDirectory: string): Promise<boolean>;
}

/**
 * Compacts the logs with `cleanup.policy=compact`. The next log is the one with the highest dirty share, if that
 * exceeds `min.cleanable.dirty.ratio` or the log is overdue. `log.cleaner.threads` logs are compacted at the same time.
 *
 * A log with records that cannot be read in a sound batch is logged once, and skipped until the next start.
 */
export class LogCleaner {
  readonly holds: readonly Hold<UnifiedLog>[] = [
    {
      stops: ['compaction'],
      reason: "Compaction has failed, and is tried again after a restart. The broker's log has the error.",
      from: log => (this.uncleanable.has(log) ? WHOLE_LOG : undefined),
    },
    {
      stops: ['retention'],
      reason: 'The log is being compacted. Retention follows when that has ended.',
      from: log => (this.isCleaning(log) ? WHOLE_LOG : undefined),
    },
  ];
  private readonly environment: LogEnvironment;
  private readonly logger: Logger;
  private readonly logs: CleanedLogs;
  private readonly config: () => CleanerConfig;
  /** Pauses between checks (`idle`) and pauses of throttled cleanings. */
  private readonly idle: Sleepers;
  private readonly throttled: Sleepers;
  private readonly throttle: CleanerThrottle;
  private readonly running = new Map<UnifiedLog, Promise<void>>();
  private readonly idleMemories: MapMemory[] = [];
  private readonly uncleanable = new WeakSet<UnifiedLog>();
  /** Logs whose cleaning has failed, with the time of the next attempt. Monotonic clock, ms. */
  private readonly postponed = new WeakMap<UnifiedLog, number>();
  private driving: Promise<void> | undefined;
  private stopped = false;

  constructor(environment: LogEnvironment, logs: CleanedLogs, config: () => CleanerConfig) {
    const { clock, timers } = environment.runtime;
    this.environment = environment;
    this.logger = environment.logger.child('cleaner');
    this.logs = logs;
    this.config = config;
    this.idle = new Sleepers(timers);
    this.throttled = new Sleepers(timers);
    this.throttle = new CleanerThrottle(clock, this.throttled, () => config().maxBytesPerSecond);
  }

  startup(): void {
    this.driving ??= this.drive();
  }

  /** Applies a new rate or number of threads now. Running cleanings keep their memory until they end. */
  onConfigChanged(): void {
    this.throttle.forget();
    this.idle.wakeAll();
    this.throttled.wakeAll();
  }

  /** Looks for due logs now, and not after `log.cleaner.backoff.ms`. */
  wake(): void {
    this.idle.wakeAll();
  }

  /** Stops all cleanings after their current step. Nothing is written to the log directories afterwards. */
  async shutdown(): Promise<void> {
    this.stopped = true;
    this.idle.wakeAll();
    this.throttled.wakeAll();
    await this.driving;
    await Promise.all(this.running.values());
  }

  isCleaning(log: UnifiedLog): boolean {
    return this.running.has(log);
  }

  private async drive(): Promise<void> {
    while (!this.stopped) {
      const { threads, backoffMs } = this.config();
      const next = this.running.size < threads ? await this.dirtiest() : undefined;
      if (this.stopped) return;
      if (next === undefined) await this.idle.sleep(backoffMs);
      else this.start(next);
    }
  }

  private async dirtiest(): Promise<UnifiedLog | undefined> {
    const { turns } = this.environment.runtime;
    let dirtiest: UnifiedLog | undefined;
    let highestRatio = -1;
    const isOver = turns.background.begin();
    for (const log of [...this.logs.all()]) {
      if (!allowsCompaction(log.config) || !this.isCandidate(log)) continue;
      if (isOver()) await turns.background.next();
      if (!this.isWanted(log)) continue;
      const range = this.rangeOf(log);
      if (range === undefined || range.cleanableRatio <= highestRatio) continue;
      dirtiest = log;
      highestRatio = range.cleanableRatio;
    }
    return dirtiest;
  }

  private isCandidate(log: UnifiedLog): boolean {
    if (log.isOffline || this.running.has(log)) return false;
    const untilMs = this.postponed.get(log);
    return untilMs === undefined || untilMs <= this.environment.runtime.clock.monotonicMs();
  }

  private isWanted(log: UnifiedLog): boolean {
    return !this.stopped && !log.isOffline && this.logs.isInUse(log);
  }

  private rangeOf(log: UnifiedLog): CleanableRange | undefined {
    try {
      if (!log.disk.hasNoRoom && !log.holds.isStopped('compaction')) log.roller.rollIfDue();
      return dueRange(log, this.environment.runtime.clock.wallMs());
    } catch (error) {
      const storageError = log.dir.storageError(error);
      // An error in one log must not stop the compaction of others.
      if (!(storageError instanceof KafkaError)) this.fail(log, storageError);
      return undefined;
    }
  }

  private start(log: UnifiedLog): void {
    // Check the range again, since the log may have changed while others were checked.
    const range = this.isWanted(log) && allowsCompaction(log.config) ? this.rangeOf(log) : undefined;
    if (range === undefined) return;
    let isNoted: Promise<boolean> | undefined;
    if (log.compaction.cleanerCheckpoint === undefined) {
      // Compaction leaves gaps between segments. An entry in the checkpoint tells recovery that they are not lost
      // records.
      log.compaction.cleanerCheckpoint = range.firstDirtyOffset;
      isNoted = this.logs.writeCheckpoint(log.logDirectory);
    }
    const memory = this.idleMemories.pop() ?? new MapMemory();
    const { environment, throttle } = this;
    const config = this.config();
    log.holds.onCleaning(range.firstUncleanableOffset);
    const tools = { config, throttle, memory, isWanted: () => this.isWanted(log) };
    const cleaning = new LogCleaning(tools, log, range);
    const startMs = environment.runtime.clock.monotonicMs();
    const finished = Promise.resolve(isNoted)
      .then(isWritten => {
        if (isWritten !== false) return cleaning.run();
        log.compaction.cleanerCheckpoint = undefined;
        throw new CleaningAbortedError('the cleaner checkpoint cannot be written');
      })
      .then(
        summary => this.finish(log, range, summary, startMs),
        error => this.fail(log, error),
      )
      .finally(() => {
        this.running.delete(log);
        this.idleMemories.push(memory);
        // The periodic check could meet a cleaning each time.
        void this.logs.cleanUp(log);
        this.idle.wakeAll();
      });
    this.running.set(log, finished);
  }

  private finish(log: UnifiedLog, range: CleanableRange, summary: CleaningSummary, startMs: number): void {
    const { endOffset, horizons, ...counts } = summary;
    const { manifest } = log.compaction;
    log.compaction.cleanerCheckpoint = endOffset;
    void this.logs.writeCheckpoint(log.logDirectory);
    manifest.tombstonesDueMs = horizons && this.tombstonesDueMs(log, horizons);
    void manifest.write();
    log.readers.listener?.onCompacted?.();
    this.logger.info('a log was compacted', {
      log: log.directory,
      dirtyFrom: String(range.firstDirtyOffset),
      upTo: String(endOffset),
      ...counts,
      ms: Math.round(this.environment.runtime.clock.monotonicMs() - startMs),
    });
  }

  /**
   * The usual cleanings of a busy log remove its tombstones before this time comes. If a hold has kept expired ones,
   * the pause doubles with each attempt.
   */
  private tombstonesDueMs(log: UnifiedLog, { firstMs, lastMs }: Horizons): number {
    const nowMs = this.environment.runtime.clock.wallMs();
    const dueMs = Math.min(lastMs, firstMs + log.config.deleteRetentionMs);
    return dueMs > nowMs ? dueMs : nowMs + Math.max(this.config().backoffMs, nowMs - dueMs);
  }

  private fail(log: UnifiedLog, error: unknown): void {
    const { directory } = log;
    this.postponed.set(log, this.environment.runtime.clock.monotonicMs() + this.config().backoffMs);
    if (!this.isWanted(log) || log.holds.isStopped('compaction') || error instanceof KafkaError) return;
    if (error instanceof CleaningAbortedError) {
      this.logger.warn('a log is compacted later', { log: directory, reason: error.message });
      return;
    }
    this.uncleanable.add(log);
    this.logger.error(
      'a log is not compacted any more, and nothing of it is removed: it grows until its disk is full. Repair it, for ' +
        'instance by having this replica made anew from another one, and start the broker again',
      error instanceof UncleanableLogError
        ? { log: directory, reason: error.message }
        : { log: directory, error },
    );
  }
}
