import { add64, min64, type Offset } from '../../../common/base/int64.ts';
import { logCause } from '../../../common/base/logger.ts';
import type { EpochEntry } from '../../log/state/leader-epoch-file-cache.ts';
import { tierOf } from '../local/log-tier.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { epochAt, isInLineage, Lineage, type ReplicaHistory } from '../lineage.ts';
import type { RemoteReader } from '../read/remote-reader.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import { CatalogRebuild } from './catalog-rebuild.ts';
import { type ReplicaTerm, Superseded } from './replica-term.ts';
import { surveyMs, type TierContext } from './tier-context.ts';

const STALE_EPOCHS_ADVICE =
  'If its leader-epoch-checkpoint was edited or is an old copy, stop the broker, remove that file, and start the ' +
  'broker: it reads the epochs back from the tier. Otherwise: ';

/**
 * Closes the gap of a tiered log (`ReplicaTerm.gap`), in three cases:
 *
 * - The catalog has lost segments. The leader adopts them from the store.
 * - The replica has lost its leader epochs or its log start offset. They are read back from the remote segments.
 * - A leader's log starts below its first record, because it was out of sync when an earlier leader deleted segments.
 *
 * The log start rises only over offsets for which neither the catalog nor the store has a segment. A gap that stays is
 * examined again every 20 rounds.
 */
export class HistoryRepair {
  private readonly context: TierContext;
  private readonly rebuild: CatalogRebuild;

  constructor(context: TierContext, reader: RemoteReader) {
    this.context = context;
    this.rebuild = new CatalogRebuild(context, reader);
  }

  hasWork(term: ReplicaTerm): boolean {
    const { context } = this;
    if (!term.isCurrent || term.gap === undefined) return false;
    if (term.hasUnexaminedGap) return true;
    return context.runtime.clock.monotonicMs() - term.lastingGap!.examinedMs >= surveyMs(context);
  }

  /** Reports the segments of earlier leaders that are not part of a leader's log. Those below its disk make a gap. */
  reportLostLineage({ log, remote, name, isLeader, isCurrent, leaderEpoch }: ReplicaTerm): void {
    const { catalog, logger } = this.context;
    // The repair of a corrupt range may bring their epochs back.
    if (!isLeader || !isCurrent || log.corruption.all.length > 0) return;
    const history = { epochs: log.epochEntries, logEndOffset: log.logEndOffset };
    const lost = (catalog.of(remote.partition)?.segments ?? []).filter(
      each =>
        each.state === SegmentState.COPY_FINISHED &&
        each.endOffset >= log.localLogStartOffset &&
        (each.epochs.at(-1)?.epoch ?? -1) < leaderEpoch &&
        !isInLineage(each, history),
    );
    if (lost.length === 0) return;
    const message =
      'the tier has records that the log has lost with its files or in an unclean election: they are not served, ' +
      'and are deleted by retention.ms, or when the log start passes them';
    const offsets = { firstOffset: lost[0]!.startOffset, lastOffset: lost.at(-1)!.endOffset };
    const fields = { partition: name, segments: lost.length, ...offsets };
    logCause(logger, { type: 'topic', name: remote.partition.topic }, message, fields, 'warn');
  }

  async step(term: ReplicaTerm): Promise<boolean> {
    if (!this.hasWork(term)) return false;
    const { log, remote } = term;
    const { catalog, logger, runtime } = this.context;
    await catalog.catchUp(remote.partition);
    if (!this.hasWork(term)) return true;
    const { life, logStartOffset, logEndOffset } = log;
    const { hasAllEpochs } = tierOf(log);
    const listed = catalog.of(remote.partition)?.segments;
    if (listed === undefined) throw new Superseded();
    const subject = { type: 'topic', name: remote.partition.topic } as const;
    const unlisted = await this.rebuild.findUnlisted(term, listed);
    const epochsFrom = (all: readonly RemoteSegment[]) =>
      hasAllEpochs ? log.epochEntries : readEpochs(term, all);
    let conflict: string | undefined;
    if (term.isLeader && unlisted.segments.length > 0) {
      const history = { epochs: await epochsFrom([...listed, ...unlisted.segments]), logEndOffset };
      const adoption = await this.rebuild.adopt(term, listed, unlisted.segments, history);
      conflict = adoption.conflict;
      if (adoption.adopted.length > 0) {
        const fields = { partition: term.name, segments: adoption.adopted.length };
        logCause(
          logger,
          subject,
          'the catalog had lost segments: they were read back from the store',
          fields,
          'warn',
        );
        term.lastingGap = undefined;
        return true;
      }
    }
    const epochs = await epochsFrom(listed);
    const start = firstRecord(log, new Lineage(listed, { epochs, logEndOffset: log.logEndOffset }));
    const isBelow = (each: RemoteSegment): boolean =>
      each.state === SegmentState.COPY_FINISHED &&
      firstOffsetOf(each) < start &&
      each.endOffset >= logStartOffset;
    const isUnmatched = start > logStartOffset && listed.some(isBelow);
    const isUnexplained =
      isUnmatched ||
      (start > logStartOffset && (unlisted.corruption !== undefined || unlisted.segments.some(isBelow)));
    term.check();
    if (log.life !== life || log.logStartOffset !== logStartOffset) throw new Superseded();
    if (!isUnexplained) {
      if (hasAllEpochs) log.maybeIncrementLogStartOffset(start, 'the tier has no older segment');
      else await tierOf(log).restoreRemoteHistory(epochs, start);
    }
    const fields = { partition: term.name, logStartOffset: log.logStartOffset };
    const { gap } = term;
    if (gap === undefined) {
      term.lastingGap = undefined;
      term.problems.history = undefined;
      logCause(logger, subject, 'the leader epochs and the start of a log now agree with the tier', fields);
      return true;
    }
    term.lastingGap = { offset: gap, examinedMs: runtime.clock.monotonicMs() };
    const problem =
      conflict === undefined && (isUnmatched || !tierOf(log).hasAllEpochs)
        ? unmatchedProblem(term, start, isUnmatched && unlisted.segments.length === 0)
        : gapProblem(
            term,
            conflict ?? (unlisted.corruption && `${unlisted.corruption}. Put that object back.`),
          );
    if (problem !== undefined && problem !== term.problems.history)
      logCause(logger, subject, problem, fields, 'error');
    term.problems.history = problem;
    return true;
  }
}

/** Deleting is advised only if no other replica can have the records, and the catalog knows all segments. */
function unmatchedProblem(term: ReplicaTerm, start: Offset, isCatalogWhole: boolean): string {
  const alone = isCatalogWhole
    ? 'No other replica has these records: restore them from a backup, or give them up by deleting the records below that offset.'
    : 'Restore the records from a backup, or let consumers continue at that offset.';
  return (
    `The tier has segments below offset ${start} that cannot be matched with this replica. They are kept, but not ` +
    `served from here. ${tierOf(term.log).hasAllEpochs ? STALE_EPOCHS_ADVICE : ''}` +
    (term.hasFollowers ? 'Let another replica lead.' : alone)
  );
}

/** Returns `undefined` if only lost segments make the gap: `SegmentAudit` reports those. */
function gapProblem(
  { log, remote: { lineage } }: ReplicaTerm,
  cause: string | undefined,
): string | undefined {
  const from = lineage?.firstMissingFrom(log.logStartOffset);
  if (from === undefined || from >= log.localLogStartOffset) return undefined;
  const next = lineage!.chain[lineage!.slotFrom(from)]?.startOffset ?? log.localLogStartOffset;
  const to = min64(next, log.localLogStartOffset);
  const advice =
    cause ??
    `The store has no segment that fits there. Put the objects back, or let consumers continue at offset ${to}.`;
  return `The catalog lacks the offsets ${from} to ${add64(to, -1)}, and cannot be rebuilt from the store. ${advice}`;
}

/** The lowest offset from which the tier or the local log has records. It may be below the log start. */
function firstRecord(log: UnifiedLog, lineage: Lineage): Offset {
  const segment = lineage.chain[lineage.slotFrom(log.logStartOffset)];
  return segment === undefined
    ? log.localLogStartOffset
    : min64(firstOffsetOf(segment), log.localLogStartOffset);
}

/** The start of a segment, or the log start at the time of its copy if that was higher. */
function firstOffsetOf({ epochs, startOffset }: RemoteSegment): Offset {
  return epochs[0]?.startOffset ?? startOffset;
}

/** Extends the epochs of a log to the front, with those that were stored beside the remote segment before them. */
async function readEpochs(
  { log, remote }: ReplicaTerm,
  all: readonly RemoteSegment[],
): Promise<EpochEntry[]> {
  let epochs = [...log.epochEntries];
  for (;;) {
    const boundary = epochs[0]?.startOffset ?? log.localLogStartOffset;
    if (boundary <= log.logStartOffset) return epochs;
    const segment = segmentBefore(boundary, all, { epochs, logEndOffset: log.logEndOffset });
    if (segment === undefined) return epochs;
    const last = add64(boundary, -1);
    const stored = await remote.epochsOf(segment);
    // The broker that has copied the segment may have lacked older epochs too.
    const older = (epochAt(stored, last) === undefined ? segment.epochs : stored).filter(
      ({ startOffset }) => startOffset < boundary,
    );
    epochs = [...older, ...epochs.filter(({ epoch }) => epoch > older.at(-1)!.epoch)];
  }
}

/**
 * The finished segment that has the offset before `boundary`, where the known epochs begin. Returns `undefined` if
 * there is none, or if an unclean election has left several and the known epochs do not tell which one is right.
 */
function segmentBefore(
  boundary: Offset,
  all: readonly RemoteSegment[],
  history: ReplicaHistory,
): RemoteSegment | undefined {
  const last = add64(boundary, -1);
  const nextEpoch = history.epochs[0]?.epoch ?? Number.POSITIVE_INFINITY;
  const candidates = all.filter(each => {
    if (each.state !== SegmentState.COPY_FINISHED || each.startOffset > last || each.endOffset < last)
      return false;
    const epoch = epochAt(each.epochs, last);
    return (
      epoch !== undefined && epoch <= nextEpoch && (each.endOffset === last || isInLineage(each, history))
    );
  });
  const certain = candidates.find(each => each.endOffset > last || epochAt(each.epochs, last) === nextEpoch);
  const epochs = new Set(candidates.map(each => epochAt(each.epochs, last)));
  return certain ?? (epochs.size === 1 ? candidates[0] : undefined);
}
