import type { Logger } from '../../common/base/logger.ts';
import type { TopicsDelta } from '../metadata/image/topics-delta.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { within } from '../../common/runtime/waits.ts';
import type { BackupContext, BackupWriterOptions } from './backup-context.ts';
import { logIfBroken } from './log-if-broken.ts';
import { BackupFolder, backupName } from './format/backup-folder.ts';
import { BackupInspector } from './rounds/backup-inspector.ts';
import { BackupRounds } from './rounds/backup-rounds.ts';
import type { BackupStatus } from './backup-status.ts';
import { RECENT_MS } from './upload/upload-plan.ts';
import { Leaderships } from './rounds/leaderships.ts';
import { RoundTimer } from './rounds/round-timer.ts';
import { durationText } from '../../common/base/text/time-text.ts';
import { isStoreReadOnly } from './store-read-only.ts';
import { BackupSweeper } from './sweep/backup-sweeper.ts';
import { SweepTimer } from './sweep/sweep-timer.ts';

/** The pause while the broker waits for `__remote_log_metadata`, or for the take-over. */
const WAIT_MS = 1_000;
/** A round that takes longer is named as a problem. */
const ROUND_USUAL_MAX_MS = 60_000;
/** The time that a stop waits for the last round. Docker kills a process 10 s after it has asked it to stop. */
const LAST_ROUND_MS = 5_000;
/** The time that a stop waits if the round before has failed. */
const HOPELESS_LAST_ROUND_MS = 1_000;
const NOT_YET = 'the broker has not completed a backup since its start';

/** The work of a broker on one backup. None of the three parts waits for another. */
interface Work {
  readonly name: string;
  readonly rounds: BackupRounds;
  readonly inspector: BackupInspector;
  readonly sweeps: SweepTimer;
}

/** Backs up the metadata, and the partitions that this broker leads: starts the rounds, and keeps the status. */
export class BackupWriter {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: BackupWriterOptions;
  private readonly intervalMs: number;
  private readonly leaderships: Leaderships;
  private readonly timer: RoundTimer;
  private work: Work | undefined;
  private running: { readonly sinceMs: number; readonly ended: Promise<void> } | undefined;
  private state: 'new' | 'started' | 'stopping' | 'closed' = 'new';
  /** On the monotonic clock. */
  private writableSinceMs: number;
  private sizeInBytes = 0;
  private roundProblem: string | undefined = NOT_YET;
  private isProblemLogged = false;
  private hasFailed = false;

  constructor(runtime: Runtime, logger: Logger, options: BackupWriterOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.intervalMs = options.config.int('backup.interval.ms');
    this.leaderships = new Leaderships(runtime.clock, options);
    this.timer = new RoundTimer(runtime, this.intervalMs, () => void this.run());
    this.writableSinceMs = runtime.clock.monotonicMs();
  }

  get status(): BackupStatus {
    const kept = this.work?.rounds.lostRecords.warnings ?? [];
    return {
      state: isStoreReadOnly(this.options.metadata()) ? 'read-only' : 'on',
      ageMs: Math.round(this.runtime.clock.monotonicMs() - (this.work?.rounds.completeAtMs ?? -Infinity)),
      sizeInBytes: this.sizeInBytes,
      problem:
        this.slowRound() ?? this.roundProblem ?? this.work?.rounds.corruption ?? this.work?.inspector.problem,
      keptStates: kept.length,
      warnings: [...kept, ...(this.work?.inspector.warnings ?? []), this.work?.sweeps.problem].filter(
        each => each !== undefined,
      ),
    };
  }

  start(): void {
    if (this.state !== 'new') return;
    this.state = 'started';
    this.timer.runAfter(0);
  }

  /** Call it before the broker gives its leaderships away. The next round is the last one. */
  beginStop(): void {
    if (this.state !== 'started') return;
    this.state = 'stopping';
    this.timer.close();
    this.leaderships.beginStop();
  }

  onMetadataUpdate(topics: TopicsDelta | undefined): void {
    this.leaderships.onMetadataUpdate();
    if (topics !== undefined && this.leaderships.becomesLeader(topics)) this.timer.onElection();
  }

  /** Makes a last round, within a few seconds, and closes the writer. Never rejects. */
  async stop(): Promise<void> {
    this.beginStop();
    if (this.state === 'stopping' && this.currentWork() !== undefined) {
      const limitMs = this.hasFailed ? HOPELESS_LAST_ROUND_MS : LAST_ROUND_MS;
      const ending = this.runLast().then(() => true);
      const hasEnded = await within(this.runtime.timers, limitMs, ending);
      const problem = hasEnded ? this.roundProblem : `it has not ended within ${durationText(limitMs)}`;
      if (problem === undefined) this.logger.info('the last backup is complete');
      else this.logger.warn('the broker stops without a complete last backup', { problem });
    }
    this.close();
  }

  /** A running round ends at its next write. */
  close(): void {
    this.state = 'closed';
    this.timer.close();
    this.endWork();
  }

  private async runLast(): Promise<void> {
    await this.running?.ended;
    if (this.state === 'stopping') await this.run();
  }

  private async run(): Promise<void> {
    const sinceMs = this.runtime.clock.monotonicMs();
    const work = this.currentWork();
    if (work === undefined) {
      this.timer.runAfter(Math.min(WAIT_MS, this.intervalMs));
      return;
    }
    this.running = { sinceMs, ended: this.runRound(work) };
    await this.running.ended;
    this.running = undefined;
    this.timer.onRoundEnd(sinceMs, this.roundProblem === undefined);
  }

  private async runRound({ rounds }: Work): Promise<void> {
    try {
      const { sizeInBytes, gap } = await rounds.run();
      this.hasFailed = false;
      this.sizeInBytes = sizeInBytes;
      this.report(gap?.problem, gap?.isUsual);
    } catch (error) {
      logIfBroken(this.logger, error);
      this.hasFailed = true;
      this.report(`the backup has failed: ${(error as Error).message}`);
    }
  }

  private slowRound(): string | undefined {
    const { running, work } = this;
    const tookMs = this.runtime.clock.monotonicMs() - (running?.sinceMs ?? Infinity);
    if (work === undefined || tookMs < ROUND_USUAL_MAX_MS) return undefined;
    const { sentBytes, isThrottled } = work.rounds.uploads;
    const limit = isThrottled ? '. It waits for backup.max.bytes.per.second' : '';
    const before = this.hasFailed ? `. Before that, ${this.roundProblem}` : '';
    return `the backup has been running for ${durationText(tookMs)}, and has uploaded ${sentBytes} bytes${limit}${before}`;
  }

  /** A usual problem is in the status, and not in the log. */
  private report(problem: string | undefined, isUsual = false): void {
    this.roundProblem = problem;
    const isProblem = problem !== undefined;
    if (this.state !== 'started' || isUsual || isProblem === this.isProblemLogged) return;
    this.isProblemLogged = isProblem;
    if (isProblem) this.logger.warn('the backup is not complete', { problem });
    else this.logger.info('the backup is complete again');
  }

  /** Returns `undefined` while nothing may be written. */
  private currentWork(): Work | undefined {
    const { metadata, clusterId } = this.options;
    const nowMs = this.runtime.clock.monotonicMs();
    if (isStoreReadOnly(metadata())) {
      this.writableSinceMs = nowMs;
      this.roundProblem = NOT_YET;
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
      pause: runtime.turns.background.pause,
      mayWrite: () => this.work === work && !isStoreReadOnly(options.metadata()),
      mayDelete: () => context.mayWrite() && !options.isOnProbation(),
    };
    const rounds = new BackupRounds(context, this.leaderships);
    const sweeper = new BackupSweeper(context);
    const work: Work = {
      name,
      rounds,
      inspector: new BackupInspector(context, rounds),
      sweeps: new SweepTimer(context, async () => (context.mayWrite() ? await sweeper.run() : undefined)),
    };
    this.work = work;
    work.inspector.start();
    work.sweeps.start();
  }

  private endWork(): void {
    const { work } = this;
    this.work = undefined;
    work?.rounds.uploads.interrupt();
    work?.inspector.close();
    work?.sweeps.close();
  }
}
