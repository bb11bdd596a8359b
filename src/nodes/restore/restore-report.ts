import { add64 } from '../../base/int64.ts';
import { formatTime } from '../../base/time-text.ts';
import type { PartitionPlan } from './partition-plan.ts';
import type { Restored } from './restore-cluster.ts';

export type RestoreReport = ReturnType<typeof reportOf>;

/** A restore as the operator sees it. */
export function reportOf({ source, clusterId, plans, oldestMs, cut, sizeInBytes }: Restored) {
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
    /** The oldest offsets that the store lacks. Retention may have deleted them, so they do not count as a loss. */
    missingStarts: plans.flatMap(({ name, missingFrom, logStartOffset }) =>
      missingFrom === undefined
        ? []
        : [{ partition: name, firstOffset: missingFrom, lastOffset: add64(logStartOffset, -1) }],
    ),
    doubtfulTransactions: [...cut.doubtful].sort(),
    damaged: [...source.damaged].sort(),
  };
}

/** Whether the report names anything that the backup should have and lacks. */
export function hasLosses({
  notCovered,
  stale,
  gaps,
  doubtfulTransactions,
  damaged,
}: RestoreReport): boolean {
  return [notCovered, stale, gaps, doubtfulTransactions, damaged].some(({ length }) => length > 0);
}
