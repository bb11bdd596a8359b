import { KeyFinder } from '../../log/erasure/key-finder.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { CORRUPTION_HOLDS, CorruptionWatch } from '../../healing/corruption/corruption-watch.ts';
import { LogChecker } from '../../healing/corruption/log-checker.ts';
import { LogScrubber, type ScrubConfig } from '../../healing/corruption/log-scrubber.ts';
import { DELAY_HOLD, attachDelay } from '../../delay/log-delay.ts';
import { LogManager, type LogManagerOptions } from '../../log/directories/log-manager.ts';
import { SpareRoom } from '../../log/disk/spare-room.ts';
import type { RemoteLog } from '../../tiered/local/remote-log.ts';
import { DELETION_SEGMENTS_MAX } from '../../log/retention-run.ts';
import { uncopiedHold } from '../../tiered/local/local-retention.ts';
import { LogTier, type TierEnvironment, tierOf } from '../../tiered/local/log-tier.ts';
import { RemoteReads } from '../../tiered/local/remote-reads.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { MIRROR_HOLD } from '../../replication/partition/mirrored-log.ts';
import { isRestoring, RESTORE_HOLDS, RESTORE_LIMIT } from '../../replication/partition/restoring-log.ts';

export interface BrokerLogManagerOptions extends LogManagerOptions {
  /** The remote part of a log; `undefined` until the tier is open. Until then nothing counts as copied. */
  readonly remoteOf?: (log: UnifiedLog) => RemoteLog | undefined;
  /** Returns the current `healing.scrub.*`. Default: only readers find corruption. */
  readonly scrubConfig?: () => ScrubConfig;
}

/** The one place where the checks for corruption, the delay, the restore and the tier join the logs of a broker. */
export class BrokerLogManager extends LogManager {
  readonly corruption: CorruptionWatch;
  readonly keyFinder = new KeyFinder(this);
  /** One for each log directory that was online at the start. */
  readonly scrubbers: LogScrubber[] = [];
  private readonly scrubConfig: (() => ScrubConfig) | undefined;
  private readonly tier: TierEnvironment | undefined;

  constructor(runtime: Runtime, logger: Logger, options: BrokerLogManagerOptions) {
    super(runtime, logger, options);
    this.corruption = new CorruptionWatch(runtime.timers);
    this.scrubConfig = options.scrubConfig;
    this.holds.push(DELAY_HOLD, MIRROR_HOLD, ...RESTORE_HOLDS, ...CORRUPTION_HOLDS);
    if (!this.hasTier) return;
    this.tier = { reads: new RemoteReads(runtime), remoteOf: log => options.remoteOf?.(log) };
    this.holds.push(uncopiedHold(this.tier.remoteOf));
    for (const { space, path } of this.directories.all) space.keepRoomForTier(new SpareRoom(runtime, path));
  }

  protected override attach(log: UnifiedLog): void {
    log.corruption.checker ??= new LogChecker(this.corruption, log);
    log.remotePart ??= this.tier && new LogTier(this.tier, log);
    if (isRestoring(log)) {
      log.readers.readLimit?.stop();
      log.readers.readLimit = RESTORE_LIMIT;
    } else attachDelay(log);
  }

  override async startup(formerIds?: readonly string[]): Promise<void> {
    await super.startup(formerIds);
    const { environment, registry, scrubConfig } = this;
    if (scrubConfig === undefined || this.stopped) return;
    for (const { state, path } of this.directories.online) {
      const scrubber = new LogScrubber(environment, state, () => registry.currentIn(path), scrubConfig);
      this.scrubbers.push(scrubber);
      scrubber.start();
    }
  }

  override onConfigChanged(): void {
    super.onConfigChanged();
    for (const scrubber of this.scrubbers) scrubber.onConfigChanged();
  }

  protected override async stopWork(): Promise<void> {
    this.tier?.reads.close();
    this.corruption.stop();
    await Promise.all([super.stopWork(), ...this.scrubbers.map(scrubber => scrubber.stop())]);
  }

  /** Also applies the local retention of tiered logs. */
  override async cleanupLogs(logs: readonly UnifiedLog[] = [...this.allLogs]): Promise<number> {
    let deleted = await super.cleanupLogs(logs);
    if (!this.hasTier) return deleted;
    const counts: Promise<number>[] = [];
    await this.environment.runtime.turns.background.each(logs, log => {
      if (log.isTiered) counts.push(this.deleteCopiedSegments(log));
    });
    for (const count of counts) deleted += await count;
    return deleted;
  }

  /**
   * Applies the log start offset and the local retention to one tiered log now, for example after a copy has finished.
   * It is cheap if there is nothing to delete, and does nothing before {@link startCleanup}. Never rejects.
   */
  async cleanupTieredLog(log: UnifiedLog): Promise<void> {
    if (!this.cleansUp || !log.isTiered) return;
    await this.cleanupLog(log);
    await this.deleteCopiedSegments(log);
  }

  private async deleteCopiedSegments(log: UnifiedLog): Promise<number> {
    if (!this.isInUse(log)) return 0;
    try {
      const count = await tierOf(log).deleteCopiedSegments();
      return count < DELETION_SEGMENTS_MAX ? count : count + (await this.deleteCopiedSegments(log));
    } catch (error) {
      this.reportCleanupError(log, error);
      return 0;
    }
  }
}
