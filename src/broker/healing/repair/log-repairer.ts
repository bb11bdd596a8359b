import { Backoff } from '../../../common/base/backoff.ts';
import type { OpenHealing } from '../../../common/base/healing.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { PLEASE_REPORT } from '../../../common/base/please-report.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { CorruptionWatch } from '../corruption/corruption-watch.ts';
import type { ReplacementLogs } from '../../log/directories/replacement-logs.ts';
import { isNoRoom } from '../../log/disk/log-dir-space.ts';
import { isFoundByLoading } from '../../log/state/log-corruption.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';
import type { LogSegment, Corruption } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { OTHER_HISTORY } from './checked-source.ts';
import { type RepairSource, UnfitSourceError, RepairRefusedError } from './repair-source.ts';
import { resyncLog } from './log-resync.ts';
import {
  compactedEnd,
  hasRecords,
  offsetsOf,
  type Refusals,
  RepairAttempt,
  THIS_BROKER,
} from './repair-attempt.ts';
import { SegmentRepair } from './segment-repair.ts';
import { truncateUnsynced } from './unsynced-range.ts';

const RETRIES = new Backoff(250, 30_000);
/** A failed attempt is followed by a pause of at least this many times its duration, within the limit below. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 600_000;
/** While there is corruption, the repairer looks at the logs and at its switch this often. */
const LOOK_MS = 250;
/** Corruption that no attempt has repaired for this long needs an operator. */
export const BLOCKED_AFTER_MS = 60_000;
/** Logs with an unsynced range are out of service, so this many are repaired at once, beside one other log. */
const URGENT_LANES = 4;
const URGENT_RETRIES = new Backoff(250, 1_000);
const NO_SOURCE = 'the partition has no other replica, no tier and no backup';
const NOT_REPAIRED = 'corrupt records cannot be repaired now';

export interface LogRepairerOptions {
  readonly corruption: CorruptionWatch;
  readonly replacements: ReplacementLogs;
  isEnabled(): boolean;
  /** Whether the log is the replica of a partition that this broker has now. */
  isCurrent(log: UnifiedLog): boolean;
  /** Whether a coordinator loads the log, and waits at its corruption. */
  isOfCoordinator?(log: UnifiedLog): boolean;
  /** In the order in which to try them. */
  sourcesOf(log: UnifiedLog): readonly RepairSource[];
  /** The name of the source that leads the partition, {@link THIS_BROKER}, or `undefined` if there is no leader. */
  leaderOf(log: UnifiedLog): string | undefined;
  /** How long an unsynced range waits for unavailable sources, once the partition has a leader. */
  patienceMs(isCommitted: boolean): number;
  /** Gives a partition its new log. */
  onReplaced(log: UnifiedLog): void;
}

/** The failed attempts to repair one log. Times are on the monotonic clock. */
interface Failure {
  readonly count: number;
  readonly sinceMs: number;
  readonly retryAtMs: number;
  readonly refusals: ReadonlyMap<Offset, Refusals>;
}

/** Repairs the corrupt logs of a broker. It has no timer while no log is corrupt. */
export class LogRepairer {
  private readonly environment: LogEnvironment;
  private readonly logger: Logger;
  private readonly options: LogRepairerOptions;
  private readonly sleepers: Sleepers;
  private readonly failures = new WeakMap<UnifiedLog, Failure>();
  private stopListening: (() => void) | undefined;
  private readonly lanes: (Promise<void> | undefined)[] = [];
  private readonly busy = new Set<UnifiedLog>();
  /** Since when the partition of a log with an unsynced range has had a leader. */
  private readonly ledSinceMs = new WeakMap<UnifiedLog, number>();
  private isStopped = false;

  constructor(environment: LogEnvironment, options: LogRepairerOptions) {
    this.environment = environment;
    this.logger = environment.logger.child('repair');
    this.options = options;
    this.sleepers = new Sleepers(environment.runtime.timers);
    environment.healing?.addSource(() => this.open());
  }

  /** Call it when the broker has current metadata. */
  start(): void {
    this.stopListening = this.options.corruption.listen(log => {
      // An attempt that is under way keeps the count of its failures.
      this.failures.delete(log);
      this.wake();
    });
    this.wake();
  }

  /** Resolves when no file is changed any more. The caller ends the requests of the sources. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.stopListening?.();
    this.sleepers.wakeAll();
    await Promise.all(this.lanes);
  }

  private get nowMs(): number {
    return this.environment.runtime.clock.monotonicMs();
  }

  private wake(): void {
    if (this.options.corruption.logs.size === 0) return;
    for (let lane = 0; lane <= URGENT_LANES; lane++) this.lanes[lane] ??= this.run(lane);
  }

  private async run(lane: number): Promise<void> {
    const { logs } = this.options.corruption;
    // A listener is called in the middle of a change of the log.
    await this.sleepers.sleep(0);
    while (!this.isStopped && [...logs].some(log => lane === 0 || awaitsRepair(log))) {
      for (const log of [...logs]) {
        const isDue = (this.failures.get(log)?.retryAtMs ?? 0) <= this.nowMs;
        if (!isDue || (lane > 0 && !awaitsRepair(log)) || this.busy.has(log) || !this.isWanted(log)) continue;
        this.busy.add(log);
        await this.attempt(log);
        this.busy.delete(log);
      }
      if (!this.isStopped) await this.sleepers.sleep(LOOK_MS);
    }
    this.lanes[lane] = undefined;
  }

  private isWanted(log: UnifiedLog): boolean {
    return !this.isStopped && (this.options.isEnabled() || awaitsRepair(log)) && this.options.isCurrent(log);
  }

  private async attempt(log: UnifiedLog): Promise<void> {
    const { options, nowMs: startMs } = this;
    const before = this.failures.get(log);
    const sources = options.isEnabled() ? options.sourcesOf(log) : [];
    const attempt = new RepairAttempt(log, sources, () => this.isWanted(log));
    if (awaitsRepair(log)) {
      const leader = options.leaderOf(log);
      if (leader === undefined || !this.ledSinceMs.has(log)) this.ledSinceMs.set(log, this.nowMs);
      const patienceMs = log.config.uncleanLeaderElection
        ? 0
        : options.patienceMs(log.corruption.unsyncedFrom! < log.highWatermark);
      attempt.isOverdue = startMs - this.ledSinceMs.get(log)! > patienceMs;
    }
    if (options.isEnabled()) await this.copy(attempt);
    if (awaitsRepair(log))
      await this.step(attempt, corruptionsOf(log), truncateUnsynced(attempt, options.leaderOf(log)));
    if (!attempt.isOver && log.corruption.all.length > 0) this.postpone(attempt, startMs, before);
  }

  private async copy(attempt: RepairAttempt): Promise<void> {
    const { log } = attempt;
    const { replacements, onReplaced } = this.options;
    const patch = async (first: LogSegment | undefined): Promise<void> => {
      for (let segment = first; segment !== undefined;)
        segment = await this.step(attempt, segment.corruption, new SegmentRepair(attempt, segment).run());
    };
    const segments = [...new Set(corruptionsOf(log).map(({ segment }) => segment))];
    // A patch closes the active segment, whose records would then be compacted before `segment.ms` is over.
    const active = segments.at(-1) === log.segments.active && !awaitsRepair(log) ? segments.pop() : undefined;
    for (const segment of segments) await patch(segment);
    if (log.manifest.mayHaveGaps || compactedEnd(log) > 0)
      await this.step(attempt, corruptionsOf(log), resyncLog(attempt, replacements, onReplaced));
    await patch(active);
  }

  /** Resolves with the result of `work`, or notes its error as the reason why `corruptions` stay. */
  private async step<T>(attempt: RepairAttempt, corruptions: readonly Corruption[], work: Promise<T>) {
    try {
      return await work;
    } catch (cause) {
      const { log } = attempt;
      // A file that has gone with its log is no failure of the disk.
      if (attempt.isOver || log.stopIfBroken(cause)) return undefined;
      const error = isNoRoom(cause)
        ? new RepairRefusedError('the disk is full')
        : log.dir.storageError(cause);
      const message = `a repair has failed for an unexpected reason: ${PLEASE_REPORT}`;
      if (!(error instanceof RepairRefusedError || error instanceof KafkaError))
        this.logger.error(message, { log: log.directory, error });
      for (const corruption of corruptions) attempt.refusalsOf(corruption).set(THIS_BROKER, error as Error);
      return undefined;
    }
  }

  private postpone(attempt: RepairAttempt, startMs: number, before: Failure | undefined): void {
    const { log, refusals, sources } = attempt;
    const { count = 0, sinceMs = startMs } = before ?? {};
    const restMs = Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (this.nowMs - startMs));
    const retryAtMs =
      this.nowMs +
      (awaitsRepair(log) ? URGENT_RETRIES.delayMs(count) : Math.max(RETRIES.delayMs(count), restMs));
    this.failures.set(log, { count: count + 1, sinceMs, retryAtMs, refusals });
    for (const corruption of corruptionsOf(log)) {
      const now = sources.length === 0 ? attempt.refusalsOf(corruption) : refusals.get(corruption.endOffset);
      const earlier = before?.refusals.get(corruption.endOffset);
      if (now === undefined || (earlier && reasonsOf(earlier).join()) === reasonsOf(now).join()) continue;
      this.logger.warn(`${NOT_REPAIRED}: nothing is cut, and the repair is tried again`, {
        ...evidenceOf(log, corruption),
        reasons: reasonsOf(now),
        advice: this.adviceFor(log, corruption, now),
      });
    }
  }

  private *open(): Generator<OpenHealing> {
    for (const log of this.isStopped ? [] : this.options.corruption.logs) {
      const failure = this.failures.get(log);
      for (const corruption of corruptionsOf(log)) {
        const refusals = failure?.refusals.get(corruption.endOffset);
        if (refusals === undefined && !hasRecords(log, corruption)) continue;
        const subject = { type: 'topic', name: log.topicPartition.topic } as const;
        const open = { act: 'repair', subject, evidence: evidenceOf(log, corruption) } as const;
        if (!this.options.isEnabled()) {
          const message = 'records are corrupt, and repairs are switched off';
          const advice =
            'Set healing.repair.enable=true, or follow "Replace a corrupt replica" in OPERATIONS.md.';
          yield { ...open, state: 'blocked', message, advice };
        } else if (refusals === undefined) {
          yield { ...open, state: 'working', message: 'corrupt records are being repaired' };
        } else {
          const endsByItself = corruption.isUnsynced === true && !refusals.has(THIS_BROKER);
          const state =
            !endsByItself && this.nowMs - failure!.sinceMs >= BLOCKED_AFTER_MS ? 'blocked' : 'working';
          const evidence = { ...open.evidence, reasons: reasonsOf(refusals) };
          const advice = this.adviceFor(log, corruption, refusals);
          yield { ...open, state, message: NOT_REPAIRED, evidence, advice };
        }
      }
    }
  }

  private adviceFor(log: UnifiedLog, corruption: Corruption, refusals: Refusals): string {
    const replace = 'If another replica is intact, follow "Replace a corrupt replica" in OPERATIONS.md.';
    if (!hasRecords(log, corruption)) return `No offset is missing, and the bytes are kept. ${replace}`;
    if (corruption.isUnsynced)
      return (
        'This replica is out of service. Remove the causes that the reasons name. An unavailable source is given up ' +
        'after healing.election.loss.wait.ms at most, or at once with unclean.leader.election.enable=true on the topic. ' +
        'healing.repair.enable=false ends the wait for sources. The log is then truncated, which can lose acknowledged records.'
      );
    if (!hasNoFitSource(refusals))
      return 'A copy may still exist, so do not give these records up. Remove the causes that the reasons name.';
    const rebuild =
      corruption.kind === 'epoch' || reasonsOf(refusals).some(each => each.includes(OTHER_HISTORY))
        ? ' If leader-epoch-checkpoint may be an old copy, first remove it while the broker is stopped: it is rebuilt.'
        : '';
    const lost = `No source has a copy that fits.${rebuild} ${replace} Otherwise`;
    if (this.options.isOfCoordinator?.(log))
      return `${lost} a coordinator that waits for these records goes on with healing.coordinator.skip.enable=true: see HEALING.md.`;
    const { endOffset } = corruption;
    const { undecidedOffset } = evidenceOf(log, corruption);
    const undecided =
      undecidedOffset === undefined
        ? ''
        : ` The corruption may hide a transaction's end, so read_committed consumers stop at offset ${undecidedOffset}.` +
          ' If they also wait behind the corruption, look for an open transaction with odradek txn hanging.';
    const giveUp = log.config.cleanupPolicy.has('delete')
      ? ` kafka-delete-records.sh with offset ${endOffset} ends the corruption, and deletes all earlier records too.`
      : '';
    return `${lost} let consumers continue at offset ${endOffset}.${undecided}${giveUp}`;
  }
}

/**
 * The ranges that a repair can change. Retention removes a segment below the log start as a whole, but only a repair
 * ends a transaction whose marker it hides.
 */
function corruptionsOf({ corruption, segments, logStartOffset }: UnifiedLog): Corruption[] {
  return corruption.all.filter(
    ({ segment }) =>
      (segments.higher(segment.baseOffset)?.baseOffset ?? Infinity) > logStartOffset ||
      corruption.mayHideMarker(segment),
  );
}

function awaitsRepair(log: UnifiedLog): boolean {
  return log.corruption.unsyncedFrom !== undefined;
}

/** Whether every source has responded, and lacks the records. */
function hasNoFitSource(refusals: Refusals): boolean {
  return [...refusals.values()].every(error => error instanceof UnfitSourceError);
}

function reasonsOf(refusals: Refusals): string[] {
  return refusals.size === 0
    ? [NO_SOURCE]
    : [...refusals].map(([name, { message }]) => `${name}: ${message}`);
}

/** `undecidedOffset` is the offset at which `read_committed` stops before a range that may hide a marker. */
function evidenceOf(log: UnifiedLog, corruption: Corruption) {
  const { undecidedOffset = Infinity } = corruption.segment;
  const isUndecided = isFoundByLoading(corruption.foundBy) && undecidedOffset < corruption.firstOffset;
  return { ...offsetsOf(log, corruption), ...(isUndecided && { undecidedOffset }) };
}
