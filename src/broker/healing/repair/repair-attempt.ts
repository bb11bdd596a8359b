import { add64, max64, type Offset } from '../../../common/base/int64.ts';
import type { LogFields } from '../../../common/base/logger.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { type ByteRange, setAsideRange } from '../../log/recovery/set-aside-tail.ts';
import { reportHealing } from '../../log/segment/deletion-report.ts';
import { mayBeTorn } from '../../log/state/log-corruption.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';
import type { Corruption } from '../../log/segment/log-segment.ts';
import { checkedSteps, runInTurns } from '../../log/segment/read-steps.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { type CheckedBatches, CheckedSource, OtherEpochError } from './checked-source.ts';
import { type RepairSource, UnfitSourceError, RepairRefusedError } from './repair-source.ts';

/** Why a range was not repaired, by the name of the source, or {@link THIS_BROKER}. */
export type Refusals = Map<string, Error>;

export const THIS_BROKER = 'this broker';

/** One attempt to repair the corrupt ranges of a log. It ends when anything else truncates or closes the log. */
export class RepairAttempt {
  readonly environment: LogEnvironment;
  readonly log: UnifiedLog;
  readonly sources: readonly CheckedSource[];
  /** By the end offset of the range, which a partial repair does not change. */
  readonly refusals = new Map<Offset, Refusals>();
  /** The expected `life` of the log. */
  life: number;
  /** An unsynced range has waited long enough for unavailable sources. */
  isOverdue = false;
  private readonly isWanted: () => boolean;

  constructor(log: UnifiedLog, sources: readonly RepairSource[], isWanted: () => boolean) {
    this.environment = log.environment;
    this.log = log;
    this.life = log.life;
    this.isWanted = isWanted;
    this.sources = sources.map(source => new CheckedSource(log, source, this.pause));
  }

  get isOver(): boolean {
    return this.log.repairs.hasChangedSince(this.life) || !this.isWanted();
  }

  /** A held replica may use the disk's reserve, because it cannot even delete records until it is repaired. */
  get lacksRoom(): boolean {
    const { log } = this;
    return log.corruption.unsyncedFrom === undefined ? log.isShortOfSpace : log.disk.hasNoRoom;
  }

  /** Throws if the attempt {@link isOver}, or unless `isUnchanged`. */
  check(isUnchanged = true): void {
    if (this.isOver || !isUnchanged) throw new RepairRefusedError('the log has changed meanwhile');
  }

  /** Gives the event loop a turn if it needs one. Rejects if the attempt {@link isOver}. */
  readonly pause = async (): Promise<void> => {
    await this.environment.runtime.turns.background.pause();
    this.check();
  };

  refusalsOf({ endOffset }: Corruption): Refusals {
    if (!this.refusals.has(endOffset)) this.refusals.set(endOffset, new Map());
    return this.refusals.get(endOffset)!;
  }

  /** Whether no better responses are to be waited for than those that were noted for `corruption`. */
  isFinal({ endOffset }: Corruption): boolean {
    const refusals = this.refusals.get(endOffset);
    return (
      this.isOverdue || this.sources.every(({ name }) => refusals?.get(name) instanceof UnfitSourceError)
    );
  }

  /**
   * Reads at `offset` from the first of `sources` whose batches `select` takes; it throws `RepairRefusedError` to
   * refuse them. Resolves with `undefined` if there is none, and the reasons are then noted for `corruption`.
   */
  async read(
    sources: readonly CheckedSource[],
    offset: Offset,
    corruption: Corruption,
    select: (read: CheckedBatches, source: CheckedSource) => CheckedBatches['batches'],
    isLastResort = false,
  ): Promise<(CheckedBatches & { readonly source: CheckedSource }) | undefined> {
    const order = [...new Set(sources)];
    for (const [turn, source] of order.entries()) {
      try {
        const read = await source.read(offset, isLastResort, turn > order.indexOf(source));
        if (read.batches[0]!.baseOffset < offset && offset > this.log.logStartOffset)
          throw new UnfitSourceError(`it has another history: no batch begins at offset ${offset}`);
        return { ...read, batches: select(read, source), source };
      } catch (error) {
        // Its own epoch may be the corrupt one, so the sources that agree with the log come first.
        if (error instanceof OtherEpochError) order.push(source);
        else if (this.isOver || !(error instanceof RepairRefusedError)) throw error;
        else this.refusalsOf(corruption).set(source.name, error);
      }
    }
    if (isLastResort || !corruption.isUnsynced || !this.isFinal(corruption)) return undefined;
    return this.read(sources, offset, corruption, select, true);
  }

  /** Writes the bytes of `corruption` to a file. Resolves with its path, unless they are all zero. */
  async setAside(corruption: ByteRange): Promise<string | undefined> {
    const { disk } = this.environment;
    const { directory } = this.log;
    const check = (): void => this.check(!corruption.segment.deleted);
    check();
    const path = await runInTurns(checkedSteps(setAsideRange(disk, directory, corruption), check), 0);
    if (path === undefined) return undefined;
    await disk.syncDirectory(directory);
    this.environment.onSetAside?.(path);
    return path;
  }

  /** Logs the healing act for a range. `log` has taken its records from `sources`, and has `file` with its bytes. */
  report(log: UnifiedLog, range: Corruption, sources: ReadonlySet<string>, file?: string): void {
    const isCopied = hasRecords(log, range);
    const message = isCopied
      ? 'corrupt records were repaired from a verified copy'
      : 'corrupt bytes without needed records were removed';
    const { logger, healing } = this.environment;
    const evidence = {
      ...(isCopied ? { ...offsetsOf(log, range), source: [...sources].join(', ') } : log.topicPartition),
      ...(file !== undefined && { setAside: file }),
    };
    const level = mayBeTorn(log, range) ? 'routine' : 'warn';
    reportHealing({ logger: logger.child('repair'), healing }, 'repair', message, evidence, level);
  }
}

/** The first offset of `corruption` that the log still serves. */
export function startOf(log: UnifiedLog, corruption: Corruption): Offset {
  return max64(corruption.firstOffset, log.logStartOffset);
}

export function hasRecords(log: UnifiedLog, corruption: Corruption): boolean {
  return startOf(log, corruption) < corruption.endOffset;
}

export function offsetsOf(log: UnifiedLog, corruption: Corruption): TopicPartition & LogFields {
  return {
    ...log.topicPartition,
    firstOffset: startOf(log, corruption),
    lastOffset: add64(corruption.endOffset, -1),
  };
}

/** The log is known to have been compacted up to this offset, here or at a leader. */
export function compactedEnd({ cleanerCheckpoint, removals }: UnifiedLog): Offset {
  return max64(cleanerCheckpoint ?? 0, max64(removals.endOffset, removals.cleanOffset));
}
