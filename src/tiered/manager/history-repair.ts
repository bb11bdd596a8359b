import { add64, min64, type Offset } from '../../base/int64.ts';
import { logCause } from '../../base/logger.ts';
import type { EpochEntry } from '../../log/leader-epoch-file-cache.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { epochAt, isInLineage, Lineage, type ReplicaHistory } from '../lineage.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import { type ReplicaTerm, Superseded } from './replica-term.ts';
import type { TierContext } from './tier-context.ts';

/**
 * Makes the beginning of a tiered log agree with the tier, in two cases:
 *
 * - The replica has lost its leader epochs or its log start offset. They are read back from the remote segments.
 * - A leader's log starts below its first record, because it was out of sync when an earlier leader deleted segments.
 *
 * The log start rises only over offsets for which neither the catalog nor the store has a segment.
 */
export class HistoryRepair {
  private readonly context: TierContext;

  constructor(context: TierContext) {
    this.context = context;
  }

  hasWork(term: ReplicaTerm): boolean {
    const { log, remote } = term;
    if (!term.isCurrent || !log.config.remoteStorageEnable) return false;
    if (term.historyStuckAt === log.logStartOffset) return false;
    if (!log.hasAllEpochs) return true;
    const lineage = term.isLeader ? remote.lineage : undefined;
    return lineage !== undefined && firstRecord(log, lineage) > log.logStartOffset;
  }

  async step(term: ReplicaTerm): Promise<boolean> {
    if (!this.hasWork(term)) return false;
    const { log, remote } = term;
    const { catalog, logger } = this.context;
    const { life, logStartOffset, hasAllEpochs } = log;
    await catalog.catchUp(remote.partition);
    const all = catalog.of(remote.partition)?.segments;
    if (all === undefined) throw new Superseded();
    const epochs = hasAllEpochs ? log.epochEntries : await readEpochs(term, all);
    const start = firstRecord(log, new Lineage(all, { epochs, logEndOffset: log.logEndOffset }));
    const isUnexplained = start > logStartOffset && (await this.hasSegmentBelow(term, all, start));
    term.check();
    if (log.life !== life || log.logStartOffset !== logStartOffset) throw new Superseded();
    if (!isUnexplained) {
      if (hasAllEpochs) log.maybeIncrementLogStartOffset(start, 'the tier has no older segment');
      else await log.restoreRemoteHistory(epochs, start);
    }
    const subject = { type: 'topic', name: remote.partition.topic } as const;
    const fields = { partition: term.name, logStartOffset: log.logStartOffset };
    if (!isUnexplained && log.hasAllEpochs) {
      term.historyStuckAt = undefined;
      term.problems.history = undefined;
      logCause(logger, subject, 'the leader epochs and the start of a log now agree with the tier', fields);
      return true;
    }
    term.historyStuckAt = log.logStartOffset;
    term.problems.history =
      `The tier has segments below offset ${start} that cannot be matched with this replica. They are kept, but not ` +
      'served from here. Let another replica lead, or give them up by deleting the records below that offset.';
    logCause(logger, subject, term.problems.history, fields, 'error');
    return true;
  }

  /** Whether the catalog or the store has a complete segment with offsets from the log start up to `start`. */
  private async hasSegmentBelow(
    { log, remote }: ReplicaTerm,
    all: readonly RemoteSegment[],
    start: Offset,
  ): Promise<boolean> {
    const isInGap = (each: RemoteSegment): boolean =>
      firstOffsetOf(each) < start && each.endOffset >= log.logStartOffset;
    if (all.some(each => each.state === SegmentState.COPY_FINISHED && isInGap(each))) return true;
    const known = new Map(all.map(each => [each.id, each]));
    let hasDamaged = false;
    const stored = await this.context.store.list(
      remote.partition,
      id => known.get(id),
      () => {
        hasDamaged = true;
      },
    );
    return hasDamaged || stored.some(each => !known.has(each.id) && isInGap(each));
  }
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
