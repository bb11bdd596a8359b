import type { BrokerLogManagerOptions } from '../../../../../src/broker/server/services/broker-log-manager.ts';
import { checkerOf } from '../../../../../src/broker/healing/corruption/log-checker.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { removalsOf } from '../../../../../src/broker/log/state/removal-history.ts';
import {
  type RepairSource,
  CorruptSourceError,
  UnfitSourceError,
} from '../../../../../src/broker/healing/repair/repair-source.ts';
import { LogRepairer } from '../../../../../src/broker/healing/repair/log-repairer.ts';
import { THIS_BROKER } from '../../../../../src/broker/healing/repair/repair-attempt.ts';
import { HealingJournal } from '../../../../../src/common/base/cause-journal.ts';
import type { Offset } from '../../../../../src/common/base/int64.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { localLogOf } from '../../../../support/logs/local-log-of.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { CLEANER_CONFIG } from '../../log/cleaner/cleaner-fixture.ts';
import { bytesOf, closeManager, DIRECTORY, type OpenedLog, openLog } from '../../log/log-fixture.ts';

/** One pass, a minute after the start. */
export const SCRUBBED = {
  scrubConfig: () => ({ isEnabled: true, bytesPerSecond: 1e9, intervalMs: 3_600_000 }),
};

export const PATIENCE_MS = 30_000;

/** A log on a broker of its own, with a repairer that is not started. */
export class Replica {
  readonly opened: OpenedLog;
  readonly logger: MemoryLogger;
  readonly healing: HealingJournal;
  readonly repairer: LogRepairer;
  sources: RepairSource[] = [];
  isEnabled = true;
  leader: string | undefined = THIS_BROKER;

  private constructor(opened: OpenedLog, logger: MemoryLogger, healing: HealingJournal) {
    this.healing = healing;
    const { manager } = opened;
    this.opened = opened;
    this.logger = logger;
    this.repairer = new LogRepairer(manager.environment, {
      corruption: manager.corruption,
      replacements: manager.replacements,
      onReplaced: log => Object.assign(opened, { log }),
      leaderOf: () => this.leader,
      patienceMs: () => PATIENCE_MS,
      isEnabled: () => this.isEnabled,
      isCurrent: () => true,
      sourcesOf: () => this.sources,
    });
  }

  static async open(
    config: Partial<LogConfig> = {},
    runtime = new ManualRuntime(),
    more: Partial<BrokerLogManagerOptions> = {},
  ): Promise<Replica> {
    const logger = new MemoryLogger();
    const options = {
      cleanerConfig: () => CLEANER_CONFIG,
      tailCacheBytes: 0,
      hasCopies: () => true,
      ...more,
      healing: new HealingJournal(() => 0),
    };
    const opened = await openLog(
      { segmentBytes: 2000, indexIntervalBytes: 100, ...config },
      runtime,
      options,
      logger,
    );
    return new Replica(opened, logger, options.healing);
  }

  get log(): UnifiedLog {
    return this.opened.log;
  }

  get runtime(): ManualRuntime {
    return this.opened.runtime;
  }

  /** Ends the broker, lets `change` work on its disk, and starts another one. */
  async restart(
    stop: 'stop' | 'kill',
    change: () => void = () => {},
    config: Partial<LogConfig> = this.log.config,
    options: Partial<BrokerLogManagerOptions> = {},
  ): Promise<Replica> {
    const { disk } = this.runtime;
    if (stop === 'stop') await closeManager(this.opened);
    this.runtime.die();
    disk.crash('keep');
    change();
    return Replica.open(config, new ManualRuntime({ disk }), options);
  }

  /** Lets a broker with {@link SCRUBBED} make its pass. */
  async scrubInBackground(): Promise<void> {
    await this.runtime.pass(60_000);
    while (this.opened.manager.scrubbers[0]!.completedMs === undefined) await this.runtime.pass(50);
  }

  /** The fields of the logged healing acts of one kind. */
  acts(act: string) {
    return this.logger.entries.map(({ fields }) => fields).filter(({ healing }) => healing === act);
  }

  /** Appends and commits the batches. */
  append(batches: readonly Buffer[], epoch = 0): void {
    const { log } = this;
    localLogOf(log).assignEpochStartOffset(epoch, log.stagedEndOffset);
    for (const batch of batches) {
      const copy = Buffer.from(batch);
      copy.writeBigInt64BE(BigInt(log.stagedEndOffset), 0);
      copy.writeInt32BE(epoch, 12);
      log.appendAsFollower(copy);
      this.runtime.turn();
    }
    log.updateHighWatermark(log.logEndOffset);
  }

  /** The content of all .log files. */
  get bytes(): Buffer {
    const { disk } = this.runtime;
    return Buffer.concat(this.filesLike(/\.log$/).map(path => disk.contentOf(path)));
  }

  filesLike(pattern: RegExp): string[] {
    return this.runtime.disk.paths().filter(path => path.startsWith(`${DIRECTORY}/`) && pattern.test(path));
  }

  /** The file and the position of the batch with `offset`. Ask before the file is corrupt. */
  placeOf(offset: Offset): { path: string; position: number } {
    const { path } = this.log.segments.floor(offset)!.log;
    const batch = [...batchesOf(this.runtime.disk.contentOf(path))].find(each => each.lastOffset >= offset);
    return { path, position: batch!.position };
  }

  /** Flips `bits` in byte `at` of the batch with `offset`. */
  flip(offset: Offset, at = 70, bits = 0x10): void {
    const { path, position } = this.placeOf(offset);
    const { disk } = this.runtime;
    disk.corrupt(path, position + at, Buffer.of(disk.contentOf(path)[position + at]! ^ bits));
  }

  /** Checks all segments, as the scrubber does. */
  async scrub(): Promise<void> {
    for (const segment of [...this.log.segments.all])
      await this.until(checkerOf(this.log).check(segment, 'scrub'));
  }

  async until<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false;
    const done = work.finally(() => {
      isDone = true;
    });
    for (await this.runtime.settle(); !isDone;) await this.runtime.pass(50);
    return done;
  }

  /** Finds the corruption, and lets the repairer make its first attempts. */
  async repairFrom(...sources: RepairSource[]): Promise<void> {
    this.sources = sources;
    await this.scrub();
    this.repairer.start();
    await this.pass(600);
  }

  async pass(ms: number): Promise<void> {
    const stepMs = Math.max(100, ms / 20);
    for (let passed = 0; passed < ms; passed += stepMs) await this.runtime.pass(stepMs);
  }

  /** The repairs that are open, as `odradek why` gets them. */
  get open() {
    return this.healing.open().filter(({ act }) => act === 'repair');
  }

  /** The reasons that the operator was told for corruption that stays. */
  get reasons(): string {
    return this.logger.entries.flatMap(({ fields }) => fields.reasons ?? []).join('\n');
  }

  /** This replica as a repair reads it. */
  get source(): RepairSource {
    const read = async (offset: Offset) => {
      const { log } = this;
      const known = { highWatermark: log.highWatermark, removals: removalsOf(localLogOf(log)) };
      try {
        return { ...known, records: Buffer.from(await bytesOf(log.read(offset, 500, 'logEnd', true))) };
      } catch (error) {
        const [range] = log.corruption.overlapping(offset, Number(offset) + 1);
        const lostUpTo = range && range.position === range.endPosition ? range.endOffset : -1;
        throw new (offset < log.logEndOffset ? CorruptSourceError : UnfitSourceError)(
          String(error),
          lostUpTo,
        );
      }
    };
    return { name: 'broker 2', read };
  }
}

/** A source that serves `bytes` without a check, as Apache Kafka does. `pristine` gives the positions of the batches. */
export function uncheckedSource(bytes: Buffer, pristine = bytes): RepairSource {
  const read = async (offset: Offset) =>
    bytes.subarray(
      [...batchesOf(pristine)].find(batch => batch.lastOffset >= offset)?.position ?? bytes.length,
    );
  return { name: 'broker 3', read: async offset => ({ records: await read(offset) }) };
}
