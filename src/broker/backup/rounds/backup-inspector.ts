import { durationText } from '../../../common/base/text/time-text.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Scheduler } from '../../../common/runtime/scheduler.ts';
import type { BackupContext } from '../backup-context.ts';
import type { BackupSurvey } from '../format/backup-folder.ts';
import type { BackupRounds } from './backup-rounds.ts';
import { Leftovers } from './leftovers.ts';
import { OtherKeys } from './other-keys.ts';
import { RECENT_MS } from '../upload/upload-plan.ts';

const USUAL_PERIOD_MS = 120_000;
/** A large backup is inspected less often: S3 lists 1,000 objects with one request, so a broker sends one in 2 s. */
const PERIOD_PER_OBJECT_MS = 2;
/** The alarms of the time before a restart are back after this time. */
const FIRST_MS = 5_000;
const INSPECTIONS_PER_HISTORY = 12;

/** Looks for lost objects, leftovers of failed rounds, and trouble of other brokers. No round waits for it. */
export class BackupInspector {
  private readonly context: BackupContext;
  private readonly rounds: BackupRounds;
  private readonly intervalMs: number;
  private readonly periodMs: number;
  private readonly startedMs: number;
  private readonly leftovers: Leftovers;
  private readonly otherKeys: OtherKeys;
  private objectCount = 0;
  private readonly scheduler: Scheduler;
  /** The finding of the last inspection, as a sentence for the operator. */
  problem: string | undefined;
  /** See `BackupStatus.warnings`. */
  warnings: readonly string[] = [];

  constructor(context: BackupContext, rounds: BackupRounds) {
    const { config, runtime } = context;
    this.context = context;
    this.scheduler = new Scheduler(context.runtime.timers);
    this.rounds = rounds;
    this.intervalMs = config.int('backup.interval.ms');
    const shareMs = config.long('backup.history.ms') / INSPECTIONS_PER_HISTORY;
    this.periodMs = Math.max(this.intervalMs, Math.min(USUAL_PERIOD_MS, shareMs));
    this.leftovers = new Leftovers(context);
    this.otherKeys = new OtherKeys(context);
    this.startedMs = runtime.clock.monotonicMs();
  }

  start(): void {
    this.scheduler.repeat(Math.min(FIRST_MS, this.intervalMs), () => this.run());
  }

  close(): void {
    this.scheduler.shutdown();
  }

  private async run(): Promise<number> {
    try {
      await this.inspect();
    } catch (error) {
      this.problem = `the backup cannot be inspected: ${(error as Error).message}`;
    }
    // While there is a problem, look again in every interval, so that its end shows soon.
    const isWell =
      this.problem === undefined && this.warnings.length + this.rounds.lostRecords.warnings.length === 0;
    return Math.max(isWell ? this.periodMs : this.intervalMs, this.objectCount * PERIOD_PER_OBJECT_MS);
  }

  private async inspect(): Promise<void> {
    const { store, mayDelete, logger } = this.context;
    await this.rounds.lostRecords.refresh();
    const survey = await this.rounds.survey();
    this.objectCount = survey.objects.length;
    this.problem = this.problemOf(survey);
    const warnings = [await this.otherKeys.warning(survey)].filter(each => each !== undefined);
    for (const warning of warnings) if (!this.warnings.includes(warning)) logger.warn(warning);
    this.warnings = warnings;
    const unpublished = await this.leftovers.unpublished(survey);
    const keys = this.leftovers.due(unpublished, own => this.rounds.unused(own));
    if (keys.length > 0 && mayDelete()) await store.remove(keys);
  }

  /** Names a corrupt manifest, or the leaders that make no backup. They cannot report that themselves. */
  private problemOf({ manifests, corrupt }: BackupSurvey): string | undefined {
    const { clock } = this.context.runtime;
    if (corrupt.length > 0) return `${corrupt[0]}. No space is freed until it is removed or has a successor`;
    if (clock.monotonicMs() - this.startedMs < RECENT_MS) return undefined;
    const recent = manifests.filter(({ capturedMs }) => clock.wallMs() - capturedMs < RECENT_MS);
    const covering = new Set(recent.map(({ object }) => object.brokerId)).add(this.context.brokerId);
    const leaders = [...this.context.metadata().topics.topics()]
      .filter(({ name }) => name !== InternalTopic.REMOTE_LOG_METADATA)
      .flatMap(({ partitions }) => partitions.map(({ leader }) => leader))
      .filter(leader => leader >= 0 && !covering.has(leader));
    if (leaders.length === 0) return undefined;
    return (
      `${leaders.length} partitions are not covered: their leaders (${[...new Set(leaders)].sort((a, b) => a - b).join(', ')}) ` +
      `have made no backup for ${durationText(RECENT_MS)}. Such a broker runs Apache Kafka, has no backup.key, or cannot reach the store`
    );
  }
}
