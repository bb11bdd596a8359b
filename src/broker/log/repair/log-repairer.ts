import { Backoff } from '../../../common/base/backoff.ts';
import { logHealing, type OpenHealing, reportOpenHealing } from '../../../common/base/healing.ts';
import { add64, max64, type Offset } from '../../../common/base/int64.ts';
import type { LogFields, Logger } from '../../../common/base/logger.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { DamageWatch } from '../damage/damage-watch.ts';
import type { Damage } from '../damage/log-damage.ts';
import type { LogEnvironment } from '../log-environment.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { OtherEpochError } from './checked-copy.ts';
import { type CopySource, RepairRefusedError } from './copy-source.ts';
import { epochOfOnlyCopy, epochsOfSource } from './epoch-witness.ts';
import { undoFlip, withRecordedEpoch } from './flip-undo.ts';
import { PatchFinder } from './patch-finder.ts';
import { mendsAll, PATCH_BYTES_MAX, type Patch } from './patch.ts';
import { replacesSoundRecords } from './record-witness.ts';
import { SegmentRepair } from './segment-repair.ts';

const RETRIES = new Backoff(250, 30_000);
/** A failed attempt is followed by a pause of at least this many times its duration, within the limit below. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 600_000;
/** While there is damage, the repairer looks at the logs and at its switch this often. */
const LOOK_MS = 250;
/** Damage that no attempt has repaired for this long needs an operator. */
export const BLOCKED_AFTER_MS = 60_000;
const PATCHES_MAX = 32;
const DAMAGED_AGAIN = 'the repaired records were damaged again at once: replace the disk';
const NO_SOURCE = 'the partition has no other replica, no tier and no backup';
const NOT_REPAIRED = 'damaged records cannot be repaired now';

export interface LogRepairerOptions {
  readonly damage: DamageWatch<UnifiedLog>;
  isEnabled(): boolean;
  /** Whether the log is the replica of a partition that this broker has now. */
  isCurrent(log: UnifiedLog): boolean;
  /** Whether a coordinator loads the log, and waits at its damage. */
  isOfCoordinator?(log: UnifiedLog): boolean;
  /** In the order in which to try them. */
  sourcesOf(log: UnifiedLog): readonly CopySource[];
}

/** The failed attempts to repair one segment. Times are on the monotonic clock. */
interface Failure {
  readonly count: number;
  readonly sinceMs: number;
  readonly retryAtMs: number;
  /** Why each damage is still there, by its position: one sentence for each source. */
  readonly reasons: ReadonlyMap<number, readonly string[]>;
}

/** Repairs the damaged segments of a broker, one at a time. It has no timer while no log is damaged. */
export class LogRepairer {
  private readonly environment: LogEnvironment;
  private readonly logger: Logger;
  private readonly options: LogRepairerOptions;
  private readonly sleepers: Sleepers;
  private readonly failures = new WeakMap<LogSegment, Failure>();
  private stopListening: (() => void) | undefined;
  private running: Promise<void> | undefined;
  private isStopped = false;

  constructor(environment: LogEnvironment, options: LogRepairerOptions) {
    this.environment = environment;
    this.logger = environment.logger.child('repair');
    this.options = options;
    this.sleepers = new Sleepers(environment.runtime.timers);
    reportOpenHealing(this.logger, () => this.open());
  }

  /** Call it when the broker has current metadata. */
  start(): void {
    this.stopListening = this.options.damage.listen(() => this.wake());
    this.wake();
  }

  /** Resolves when no file is changed any more. The caller ends the requests of the sources. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.stopListening?.();
    this.sleepers.wakeAll();
    await this.running;
  }

  private wake(): void {
    if (this.options.damage.logs.size > 0) this.running ??= this.run();
  }

  private async run(): Promise<void> {
    const { options, environment } = this;
    // A listener is called in the middle of a change of the log.
    await this.sleepers.sleep(0);
    while (!this.isStopped && options.damage.logs.size > 0) {
      for (const log of [...options.damage.logs]) {
        for (const segment of new Set(damagesOf(log).map(damage => damage.segment))) {
          const isDue =
            (this.failures.get(segment)?.retryAtMs ?? 0) <= environment.runtime.clock.monotonicMs();
          if (isDue && this.isWanted(log)) await this.attempt(log, segment);
        }
      }
      if (!this.isStopped) await this.sleepers.sleep(LOOK_MS);
    }
    this.running = undefined;
  }

  private isWanted(log: UnifiedLog): boolean {
    return !this.isStopped && this.options.isEnabled() && this.options.isCurrent(log);
  }

  private async attempt(log: UnifiedLog, segment: LogSegment): Promise<void> {
    const startMs = this.environment.runtime.clock.monotonicMs();
    const repair = new SegmentRepair(this.environment, log, segment, () => this.isWanted(log));
    const damages = damagesOf(log).filter(damage => damage.segment === segment);
    const reasons = new Map<number, readonly string[]>();
    const patches: Patch[] = [];
    try {
      const sources = this.options.sourcesOf(log);
      if (sources.length === 0 && (await trustOwnEpochs(log, damages, repair))) {
        if ((await log.damage.check(segment, 'repair'))?.length === 0) return;
        throw new RepairRefusedError(NO_SOURCE);
      }
      let bytes = 0;
      for (const damage of damages) {
        if (bytes >= PATCH_BYTES_MAX || patches.length >= PATCHES_MAX) break;
        const found = await findPatch(log, damage, sources, repair);
        if ('reasons' in found) reasons.set(damage.position, found.reasons);
        else patches.push(found);
        bytes += 'records' in found ? found.records.length : 0;
      }
      if (patches.length > 0) {
        const repaired = await repair.apply(patches, files => this.report(log, patches, files));
        const again = repaired.damage.filter(damage => patches.some(patch => isIn(damage, patch)));
        const places = new Map(again.map(({ position }) => [position, [DAMAGED_AGAIN]]));
        if (again.length > 0) this.postpone(log, again, places, startMs, this.failures.get(segment));
        return;
      }
    } catch (error) {
      if (repair.isOver) return;
      if (!(error instanceof RepairRefusedError || error instanceof KafkaError))
        this.logger.error('a repair has failed for an unexpected reason: please report it', {
          log: log.directory,
          error,
        });
      for (const { position } of damages)
        if (!reasons.has(position)) reasons.set(position, [(error as Error).message]);
    }
    if (!repair.isOver) this.postpone(log, damages, reasons, startMs, this.failures.get(segment));
  }

  private report(log: UnifiedLog, patches: readonly Patch[], files: readonly (string | undefined)[]): void {
    for (const [slot, { damage, source, records, endOffset }] of patches.entries()) {
      const message =
        source === undefined
          ? 'damaged bytes without needed records were removed'
          : 'damaged records were repaired from a verified copy';
      logHealing(this.logger, 'repair', { type: 'topic', name: log.topicPartition.topic }, message, {
        ...(source === undefined
          ? log.topicPartition
          : { ...offsetsOf(log, { ...damage, endOffset }), source, bytes: records.length }),
        ...(files[slot] !== undefined && { setAside: files[slot] }),
      });
    }
  }

  private postpone(
    log: UnifiedLog,
    damages: readonly Damage[],
    reasons: Failure['reasons'],
    startMs: number,
    before: Failure | undefined,
  ): void {
    const nowMs = this.environment.runtime.clock.monotonicMs();
    const { segment } = damages[0] ?? {};
    if (segment === undefined) return;
    const count = before?.count ?? 0;
    const pauseMs = Math.max(
      RETRIES.delayMs(count),
      Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (nowMs - startMs)),
    );
    this.failures.set(segment, {
      count: count + 1,
      sinceMs: before?.sinceMs ?? startMs,
      retryAtMs: nowMs + pauseMs,
      reasons,
    });
    for (const damage of damages) {
      const now = reasons.get(damage.position);
      if (now === undefined || before?.reasons.get(damage.position)?.join() === now.join()) continue;
      const fields = {
        ...offsetsOf(log, damage),
        reasons: now,
        advice: adviceFor(log, damage, this.options),
      };
      this.logger.warn(`${NOT_REPAIRED}: nothing is cut, and the repair is tried again`, fields);
    }
  }

  private *open(): Generator<OpenHealing> {
    const nowMs = this.environment.runtime.clock.monotonicMs();
    for (const log of this.isStopped ? [] : this.options.damage.logs) {
      for (const damage of damagesOf(log).filter(each => hasRecords(log, each))) {
        const failure = this.failures.get(damage.segment);
        const reasons = failure?.reasons.get(damage.position);
        const subject = { type: 'topic', name: log.topicPartition.topic } as const;
        const open = { act: 'repair', subject, evidence: offsetsOf(log, damage) } as const;
        if (!this.options.isEnabled()) {
          const advice =
            'Set healing.repair.enable=true, or follow "Replace a damaged replica" in OPERATIONS.md.';
          yield {
            ...open,
            state: 'blocked',
            message: 'records are damaged, and repairs are switched off',
            advice,
          };
        } else if (failure === undefined || reasons === undefined) {
          yield { ...open, state: 'working', message: 'damaged records are being repaired' };
        } else {
          const state = nowMs - failure.sinceMs >= BLOCKED_AFTER_MS ? 'blocked' : 'working';
          const evidence = { ...open.evidence, reasons };
          yield {
            ...open,
            state,
            message: NOT_REPAIRED,
            evidence,
            advice: adviceFor(log, damage, this.options),
          };
        }
      }
    }
  }
}

/**
 * The damage that a repair can change. Retention removes a segment below the log start as a whole, but only a
 * repair ends a transaction whose marker it hides.
 */
function damagesOf(log: UnifiedLog): Damage[] {
  const { damage, segments, logStartOffset } = log;
  return damage.all.filter(
    ({ segment }) =>
      (segments.higher(segment.baseOffset)?.baseOffset ?? Infinity) > logStartOffset ||
      damage.mayHideMarker(segment),
  );
}

/** Whether `damage` has offsets of the patch, or begins where the patch does. */
function isIn({ firstOffset, endOffset }: Damage, patch: Patch): boolean {
  const start = patch.damage.firstOffset;
  return firstOffset === start || (firstOffset < patch.endOffset && endOffset > start);
}

function firstOffsetOf(log: UnifiedLog, damage: Damage): Offset {
  return max64(damage.firstOffset, log.logStartOffset);
}

function hasRecords(log: UnifiedLog, damage: Damage): boolean {
  return firstOffsetOf(log, damage) < damage.endOffset;
}

/** Returns whether it has corrected the recorded leader epochs: see {@link epochOfOnlyCopy}. */
async function trustOwnEpochs(
  log: UnifiedLog,
  damages: readonly Damage[],
  { pause }: SegmentRepair,
): Promise<boolean> {
  const runs = [];
  for (const damage of damages) {
    runs.push(...(await epochOfOnlyCopy(log, damage)));
    await pause();
  }
  return log.damage.correctEpochs(runs, 'the only copy of the batch');
}

/**
 * Returns the first patch that mends all, or else the longest, or else the mended batch, or else each source's reason.
 * If a source shows that the recorded leader epochs are wrong, they are corrected, and the search is repeated once.
 */
async function findPatch(
  log: UnifiedLog,
  damage: Damage,
  sources: readonly CopySource[],
  repair: SegmentRepair,
  isRepeated = false,
): Promise<Patch | { readonly reasons: readonly string[] }> {
  const { pause } = repair;
  const { endPosition, endOffset } = damage;
  if (!hasRecords(log, damage))
    return {
      damage,
      endPosition,
      endOffset,
      records: Buffer.alloc(0),
      isCompactedOtherwise: false,
      source: undefined,
    };
  const reasons = sources.length === 0 ? [NO_SOURCE] : [];
  let longest: Patch | undefined;
  const otherEpochs = new Map<CopySource, Offset>();
  for (const source of sources) {
    await pause();
    try {
      const patch = await new PatchFinder(log, damage, source, pause).find();
      if (await replacesSoundRecords(log, patch))
        throw new RepairRefusedError(
          'it has another history: its records differ from those of a sound batch',
        );
      if (mendsAll(patch) || patch.records.length >= PATCH_BYTES_MAX) return patch;
      if (patch.records.length > (longest?.records.length ?? 0)) longest = patch;
    } catch (error) {
      if (!(error instanceof RepairRefusedError)) throw error;
      reasons.push(`${source.name}: ${error.message}`);
      if (error instanceof OtherEpochError) otherEpochs.set(source, error.offset);
    }
  }
  for (const [source, offset] of longest === undefined && !isRepeated ? otherEpochs : []) {
    const runs = await epochsOfSource(log, source, offset, pause);
    await pause();
    if (log.damage.correctEpochs(runs, source.name)) return findPatch(log, damage, sources, repair, true);
  }
  const undone = log.mayBeCompacted ? await undoFlip(log, damage, sources, pause) : undefined;
  return longest ?? undone ?? (await withRecordedEpoch(log, damage, sources, pause)) ?? { reasons };
}

function offsetsOf(log: UnifiedLog, damage: Damage): LogFields {
  const undecidedOffset = undecidedOffsetOf(damage);
  return {
    ...log.topicPartition,
    firstOffset: firstOffsetOf(log, damage),
    lastOffset: add64(damage.endOffset, -1),
    ...(undecidedOffset !== undefined && { undecidedOffset }),
  };
}

/** The offset at which `read_committed` stops before `damage`, which may hide a marker. */
function undecidedOffsetOf({
  segment: { undecidedOffset },
  foundBy,
  firstOffset,
}: Damage): Offset | undefined {
  return foundBy === 'start' && (undecidedOffset ?? Infinity) < firstOffset ? undecidedOffset : undefined;
}

function adviceFor(log: UnifiedLog, damage: Damage, options: LogRepairerOptions): string {
  const { endOffset } = damage;
  const undecidedOffset = undecidedOffsetOf(damage);
  const undecided =
    undecidedOffset === undefined
      ? ''
      : ` The damage may hide a transaction's end, so read_committed consumers stop at offset ${undecidedOffset}.` +
        ' If they also wait behind the damage, look for an open transaction with odradek txn hanging.';
  const giveUp = log.config.cleanupPolicy.has('delete')
    ? ` kafka-delete-records.sh with offset ${endOffset} ends the damage, and deletes all earlier records too.`
    : '';
  const lastResort = options.isOfCoordinator?.(log)
    ? 'a coordinator that waits for these records goes on with healing.coordinator.skip.enable=true: see HEALING.md.'
    : `let consumers continue at offset ${endOffset}.${undecided}${giveUp}`;
  return (
    'Start the brokers with the other replicas, and remove the causes in the reasons. If another replica is whole, ' +
    `follow "Replace a damaged replica" in OPERATIONS.md. If no copy is left, ${lastResort}`
  );
}
