import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import type { LiveComparison } from '../../../restore/rehearsal/live-comparison.ts';
import type { RestoreProgress } from '../../../restore/restore-cluster.ts';
import type { Loss, RestoreReport } from '../../../restore/restore-report.ts';
import type { Verification } from '../../../restore/rehearsal/segment-verification.ts';
import type { TrialReads } from '../../../restore/rehearsal/trial-reads.ts';
import { printLines, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

const PERIOD_MS = 2_000;
const ITEMS_SHOWN = 10;

type Progress = Omit<RestoreProgress, 'step'> & { readonly step: RestoreProgress['step'] | 'verification' };

/** Prints progress every two seconds, to the standard error output so that it does not mix with JSON. */
export function restoreProgress(context: ToolContext): (progress: Progress) => void {
  const { clock } = context.runtime;
  let nextMs = clock.monotonicMs() + PERIOD_MS;
  return ({ step, done, total }) => {
    if (clock.monotonicMs() < nextMs) return;
    nextMs = clock.monotonicMs() + PERIOD_MS;
    if (step === 'records') context.complain(`Restored ${bytesText(done)} of ${bytesText(total)}`);
    else if (step === 'verification')
      context.complain(`Verified ${bytesText(done)} of ${bytesText(total)} of remote segments`);
    else if (step === 'history') context.complain(`Looked for the topic in ${done} of ${total} backups`);
    else if (step === 'offsets') context.complain(`Restored ${done} of ${total} offsets`);
    else context.complain(`Read the ${step} of ${done} of ${total} partitions`);
  };
}

export function verificationProgress(context: ToolContext): (done: number, total: number) => void {
  const onProgress = restoreProgress(context);
  return (done, total) => onProgress({ step: 'verification', done, total });
}

export function printReport(context: ToolContext, report: RestoreReport): void {
  const { topics, partitions, downloadedBytes, remoteSegments, unusedSegments } = report;
  context.print(`Backup ${report.backup}, last written ${report.newest}`);
  printTable(
    context,
    ['topics', 'partitions', 'downloaded', 'remote segments'],
    [[topics, partitions, bytesText(downloadedBytes), remoteSegments]],
  );
  const undone = report.undoesCommits ? ' Later transactions are aborted in all their partitions.' : '';
  context.print(`Records that were committed after ${report.completeUntil} may be lost.${undone}`);
  printList(context, 'Left out by backup.exclude.topics', report.leftOut);
  printList(
    context,
    'Not covered, because no leader has backed them up; they have at most their remote segments',
    report.notCovered,
  );
  printList(
    context,
    'The backup of these partitions is older',
    report.stale.map(({ partition, completeUntil }) => `${partition}: ${completeUntil}`),
  );
  printList(
    context,
    'The store lacks these offsets; consumers have to be moved past them',
    report.gaps.map(rangeText),
  );
  printList(
    context,
    'The store lacks these oldest offsets; they have expired since the backup, or their remote segments are lost',
    report.missingStarts.map(rangeText),
  );
  printList(context, 'Transactions may be half there in these partitions', report.doubtfulTransactions);
  printList(
    context,
    'Keys of these partitions may lack their values, because compaction has used later records',
    report.overCompacted,
  );
  printList(
    context,
    'These offsets were deleted after that time, and the backup lacks them',
    report.lost.filter(({ reason }) => reason === 'deleted').map(rangeText),
  );
  printList(
    context,
    'The backup keeps earlier states with records that the cluster has lost',
    report.keptStates.map(({ reason, until }) => `${reason}: --until ${until}`),
  );
  printList(context, 'Damaged, and not used', report.damaged);
  printList(
    context,
    'Only corrupt objects have these offsets',
    report.lost.filter(({ reason }) => reason === 'damaged').map(rangeText),
  );
  if (unusedSegments > 0)
    context.print(
      `${unusedSegments} remote segments are not needed for this restore point. They stay in the store, unused.`,
    );
}

export function printVerification(context: ToolContext, verification: Verification): void {
  const { readSegments, readBytes, unreadSegments, unreadBytes } = verification;
  if (unreadSegments > 0) {
    context.print(
      `Read a sample of ${readSegments} remote segments (${bytesText(readBytes)}). Not read: ${unreadSegments} ` +
        `(${bytesText(unreadBytes)}), of which only the sizes of the objects were checked. --verify reads all.`,
    );
  } else if (readSegments > 0)
    context.print(`Read all ${readSegments} remote segments (${bytesText(readBytes)}).`);
}

export function printTrial(context: ToolContext, { readPartitions, groups, problems }: TrialReads): void {
  if (problems.length === 0)
    context.print(
      `Started the restored node: it has served both ends of ${readPartitions} partitions, and ${groups} groups.`,
    );
  printList(context, 'Problems of the restored node', problems);
}

export function printComparison(context: ToolContext, live: LiveComparison): void {
  context.print(
    `Compared with the cluster: the offsets of ${live.comparedPartitions} partitions, and the last batch of ` +
      `${live.comparedBatches}. The cluster is ${live.offsetsBehind} offsets ahead.`,
  );
  printList(context, 'Only in the cluster', live.onlyLive);
  printList(context, 'Only in the backup', live.onlyRestored);
  printList(context, 'Differences', live.differences);
}

function rangeText({ partition, firstOffset, lastOffset }: Omit<Loss, 'reason'>): string {
  return `${partition}: ${firstOffset} to ${lastOffset ?? 'the end'}`;
}

function printList(context: ToolContext, title: string, items: readonly string[]): void {
  if (items.length === 0) return;
  const more = items.length > ITEMS_SHOWN ? [`and ${items.length - ITEMS_SHOWN} more (see --json)`] : [];
  printLines(context, [`${title}:`, ...[...items.slice(0, ITEMS_SHOWN), ...more].map(item => `  ${item}`)]);
}
