import type { Logger } from '../base/logger.ts';
import { Turns } from '../base/turns.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import type { Runtime, Timer } from '../runtime/runtime.ts';
import type { BackupContext, BackupWriterOptions } from './backup-context.ts';
import { BackupFolder, backupName } from './backup-folder.ts';
import { BackupInspector } from './backup-inspector.ts';
import { BackupRounds } from './backup-rounds.ts';
import type { BackupStatus } from './backup-status.ts';
import { RECENT_MS } from './copy-plan.ts';
import { isStoreReadOnly } from './store-read-only.ts';
import { SweepLoop } from './sweep-loop.ts';

const TURN_MS = 2;
/** The pause while the broker waits for `__remote_log_metadata`, or for the take-over. */
const WAIT_MS = 1_000;

/** The work of a broker on one backup. None of the three parts waits for another. */
interface Work {
  readonly name: string;
  readonly rounds: BackupRounds;
  readonly inspector: BackupInspector;
  readonly sweeps: SweepLoop;
}

/** Backs up the metadata, and the partitions that this broker leads: starts the rounds, and keeps the status. */
export class BackupWriter {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: BackupWriterOptions;
  private readonly intervalMs: number;
  private work: Work | undefined;
  private timer: Timer | undefined;
  private isClosed = false;
  /** The times below are on the monotonic clock. */
  private writableSinceMs: number;
  private completeAtMs: number;
  private sizeInBytes = 0;
  private roundProblem: string | undefined;

  constructor(runtime: Runtime, logger: Logger, options: BackupWriterOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.intervalMs = options.config.int('backup.interval.ms');
    this.writableSinceMs = runtime.clock.monotonicMs();
    this.completeAtMs = this.writableSinceMs;
  }

  get status(): BackupStatus {
    return {
      state: isStoreReadOnly(this.options.metadata()) ? 'read-only' : 'on',
      ageMs: Math.round(this.runtime.clock.monotonicMs() - this.completeAtMs),
      sizeInBytes: this.sizeInBytes,
      problem: this.roundProblem ?? this.work?.inspector.problem ?? this.work?.sweeps.problem,
    };
  }

  start(): void {
    this.runAfter(0);
  }

  /** A running round ends at its next write. */
  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.endWork();
  }

  private runAfter(delayMs: number): void {
    if (!this.isClosed) this.timer = this.runtime.timers.after(Math.max(0, delayMs), () => void this.run());
  }

  private async run(): Promise<void> {
    const { clock } = this.runtime;
    const startedMs = clock.monotonicMs();
    const work = this.currentWork();
    if (work === undefined) {
      this.runAfter(Math.min(WAIT_MS, this.intervalMs));
      return;
    }
    try {
      const result = await work.rounds.run();
      this.sizeInBytes = result.sizeInBytes;
      if (result.isComplete) this.completeAtMs = result.capturedAtMs;
      this.report(result.problem);
    } catch (error) {
      this.report(`the backup has failed: ${(error as Error).message}`);
    }
    this.runAfter(startedMs + this.intervalMs - clock.monotonicMs());
  }

  private report(problem: string | undefined): void {
    if (this.isClosed || problem === this.roundProblem) return;
    if (problem === undefined) this.logger.info('the backup is complete again');
    else if (this.roundProblem === undefined) this.logger.warn('the backup is not complete', { problem });
    this.roundProblem = problem;
  }

  /** Returns `undefined` while nothing may be written. */
  private currentWork(): Work | undefined {
    const { metadata, clusterId } = this.options;
    const nowMs = this.runtime.clock.monotonicMs();
    if (isStoreReadOnly(metadata())) {
      this.writableSinceMs = nowMs;
      this.endWork();
      return undefined;
    }
    const catalog = metadata().topics.topic(InternalTopic.REMOTE_LOG_METADATA);
    if (catalog === undefined) {
      if (nowMs - this.writableSinceMs > RECENT_MS)
        this.report(`the backup waits until the topic ${InternalTopic.REMOTE_LOG_METADATA} is created`);
      return undefined;
    }
    const name = backupName(clusterId, catalog.id);
    if (this.work?.name !== name) this.beginWork(name);
    return this.work;
  }

  private beginWork(name: string): void {
    const { runtime, logger, options } = this;
    this.endWork();
    logger.info('backing up', { store: options.store.name, backup: name });
    const context: BackupContext = {
      ...options,
      runtime,
      logger,
      folder: new BackupFolder(options.store, options.root, name),
      pause: new Turns(runtime, TURN_MS).pause,
      mayWrite: () => this.work === work && !isStoreReadOnly(options.metadata()),
    };
    const rounds = new BackupRounds(context);
    const work: Work = {
      name,
      rounds,
      inspector: new BackupInspector(context, rounds),
      sweeps: new SweepLoop(context),
    };
    this.work = work;
    work.inspector.start();
    work.sweeps.start();
  }

  private endWork(): void {
    this.work?.inspector.close();
    this.work?.sweeps.close();
    this.work = undefined;
  }
}
