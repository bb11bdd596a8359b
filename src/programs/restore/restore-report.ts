import { add64, compare64, max64, type Offset } from '../../common/base/int64.ts';
import { formatTime } from '../../common/base/text/time-text.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import type { PartitionPlan } from './source/partition-plan.ts';
import type { Restored } from './restore-cluster.ts';
import type { LostRange } from './source/restore-source.ts';
import type { SoundCut } from './cut/sound-cut.ts';

export type RestoreReport = ReturnType<typeof reportOf>;

/** Offsets whose records the original may have had at the reported time, and the restored cluster lacks. */
export interface Loss {
  readonly partition: string;
  readonly firstOffset: Offset;
  /** `null` if it is not known where the original ended. */
  readonly lastOffset: Offset | null;
  readonly reason:
    | 'missing-start'
    | 'gap'
    | 'damaged'
    | 'not-covered'
    | 'stale'
    | 'left-out'
    | 'compacted'
    | 'deleted';
}

/** A restore as the operator sees it. */
export function reportOf({ source, clusterId, plans, oldestMs, cut, sizeInBytes, ...state }: Restored) {
  const { overCompacted, deletedFrom } = state;
  const names = (holds: (plan: PartitionPlan) => boolean): string[] =>
    plans.filter(holds).map(({ name }) => name);
  const sum = (countOf: (plan: PartitionPlan) => number): number =>
    plans.reduce((total, plan) => total + countOf(plan), 0);
  const undoesCommits = [...cut.partitions.values()].some(({ aborts }) => aborts.size > 0);
  return {
    backup: source.folder.name,
    clusterId,
    /** With `--until`, this time selects the same state of the backup again. */
    newest: formatTime(source.newestMs),
    /** All that was committed before this time is restored, except in the partitions that are named below. */
    completeUntil: formatTime(Math.min(oldestMs, cut.cutMs)),
    undoesCommits,
    topics: new Set(plans.map(({ partition }) => partition.topic)).size,
    partitions: plans.length,
    downloadedBytes: sizeInBytes,
    remoteSegments: sum(({ segments }) => segments.length),
    unusedSegments: sum(({ unusedSegments }) => unusedSegments),
    leftOut: names(({ coverage }) => coverage === 'left-out'),
    notCovered: names(({ coverage }) => coverage === 'not-covered'),
    stale: plans
      .filter(({ coverage, capturedMs }) => coverage === 'covered' && capturedMs < oldestMs)
      .map(({ name, capturedMs }) => ({ partition: name, completeUntil: formatTime(capturedMs) })),
    gaps: plans.flatMap(({ name, gaps }) =>
      gaps.map(({ from, to }) => ({ partition: name, firstOffset: from, lastOffset: add64(to, -1) })),
    ),
    /** The oldest offsets that the store lacks. Retention may have deleted them, so the backup is not at fault. */
    missingStarts: plans.flatMap(({ name, missingFrom, logStartOffset }) =>
      missingFrom === undefined
        ? []
        : [{ partition: name, firstOffset: missingFrom, lastOffset: add64(logStartOffset, -1) }],
    ),
    doubtfulTransactions: [...new Set([...cut.doubtful, ...withLostMarkers(plans, source.lost)])].sort(),
    /** Compaction may have removed the values that keys of these partitions had at the reported time. */
    overCompacted: [...overCompacted.keys()].sort(),
    damaged: [...source.corrupt].sort(),
    /** Records that the original had lost already. Only a restore with the `until` of their state has them. */
    keptStates: source.keptStates ?? [],
    lost: lossesOf({ plans, oldestMs, overCompacted, deletedFrom }, source.lost),
    /** Each partition, without the markers and the corrected offsets that the restore adds at its end. */
    logs: plans.map(({ name, partition, logStartOffset, endOffset, coverage, capturedMs }) => ({
      partition: name,
      topicId: partition.topicId,
      startOffset: logStartOffset,
      endOffset,
      completeUntil: coverage === 'covered' ? formatTime(Math.min(capturedMs, cut.cutMs)) : null,
      /** The offsets of the commit markers that have become abort markers. */
      abortedCommits: [...(cut.partitions.get(name)?.aborts ?? [])].sort(compare64),
    })),
  };
}

/** The partitions whose transactions may have the wrong outcome, because markers or decisions may be lost. */
function withLostMarkers(plans: readonly PartitionPlan[], damaged: readonly LostRange[]): string[] {
  const names = new Set(damaged.map(({ partition }) => partition));
  const lacksDecisions = [...names].some(name => name.startsWith(`${InternalTopic.TRANSACTION_STATE}-`));
  const doubtful = plans.filter(({ name, gaps, segments, isTransactional }) => {
    if (isTransactional && lacksDecisions) return true;
    const hasTransactions = isTransactional || segments.some(({ isTxnIndexEmpty }) => !isTxnIndexEmpty);
    return hasTransactions && (gaps.length > 0 || names.has(name));
  });
  const split = damaged.filter(({ isInTransaction }) => isInTransaction);
  return [...doubtful.map(({ name }) => name), ...split.map(({ partition }) => partition)];
}

function lossesOf(
  { plans, oldestMs, overCompacted, deletedFrom }: Omit<SoundCut, 'cut'>,
  damaged: readonly LostRange[],
): Loss[] {
  const losses = new Map<string, Loss>();
  const add = (reason: Loss['reason'], partition: string, from: Offset, to?: Offset): void => {
    const lastOffset = to === undefined ? null : add64(to, -1);
    if (to === undefined || from < to)
      losses.set(`${partition} ${from} ${to}`, { partition, firstOffset: from, lastOffset, reason });
  };
  for (const {
    name,
    coverage,
    capturedMs,
    logStartOffset,
    endOffset,
    missingFrom,
    gaps,
    segments,
  } of plans) {
    if (missingFrom !== undefined) add('missing-start', name, missingFrom, logStartOffset);
    for (const { from, to } of gaps) add('gap', name, from, to);
    add('deleted', name, deletedFrom.get(name) ?? logStartOffset, logStartOffset);
    add('compacted', name, logStartOffset, overCompacted.get(name)?.undoneFrom ?? logStartOffset);
    if (coverage === 'covered') {
      if (capturedMs < oldestMs) add('stale', name, endOffset);
    } else if (segments.length === 0) add(coverage, name, 0);
    else {
      if (coverage === 'not-covered') add(coverage, name, 0, logStartOffset);
      add(coverage, name, endOffset);
    }
  }
  // A piece can begin with records that the log has deleted.
  const starts = new Map(plans.map(({ name, logStartOffset }) => [name, logStartOffset]));
  for (const { partition, from, to } of damaged)
    add('damaged', partition, max64(from, starts.get(partition) ?? 0), to);
  return [...losses.values()].sort((a, b) =>
    a.partition === b.partition
      ? compare64(a.firstOffset, b.firstOffset)
      : a.partition < b.partition
        ? -1
        : 1,
  );
}

/** Whether the report names records that the restore lacks. Topics that the operator has excluded do not count. */
export function lacksRecords(report: RestoreReport): boolean {
  const { lost, keptStates, newest } = report;
  return (
    hasLosses(report) ||
    lost.some(({ reason }) => reason !== 'left-out') ||
    keptStates.some(({ until }) => until < newest)
  );
}

/** Whether the report names anything that the backup should have and lacks. */
export function hasLosses({
  lost,
  notCovered,
  stale,
  gaps,
  doubtfulTransactions,
  overCompacted,
  damaged,
}: RestoreReport): boolean {
  const deleted = lost.filter(({ reason }) => reason === 'deleted');
  return [notCovered, stale, gaps, doubtfulTransactions, overCompacted, deleted, damaged].some(
    ({ length }) => length > 0,
  );
}
