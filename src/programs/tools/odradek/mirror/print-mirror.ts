import { durationText, formatTime } from '../../../../common/base/text/time-text.ts';
import type { MirrorStatus } from '../../../../common/client/admin/mirrors.ts';
import type { MirrorNote } from '../../../../common/protocol/mirror-structs.ts';
import {
  type CopySummary,
  condensedNotes,
  leftOutNotes,
  summarizeMirror,
} from '../../../diagnosis/mirror-summary.ts';
import { printLines, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

const NOTES_MAX = 40;

/** One line for each finding, the gravest first. */
export function noteLines(notes: readonly MirrorNote[], max = NOTES_MAX): string[] {
  const lines = condensedNotes(notes).map(({ level, text }) => `${level}: ${text}`);
  return lines.length <= max
    ? lines
    : [...lines.slice(0, max), `and ${lines.length - max} more; --json has all`];
}

function lagText({ lagMs }: CopySummary): string {
  if (lagMs === undefined) return '-';
  return lagMs < 10_000 ? `${(lagMs / 1000).toFixed(1)} s` : durationText(lagMs);
}

const percentText = ({ copiedPercent }: CopySummary): string =>
  copiedPercent === undefined ? '-' : `${copiedPercent} %`;

function checkpointText(
  { runtime }: ToolContext,
  { checkpointMs, latestCheckpointMs }: MirrorStatus,
): string {
  const ago = (ms: number | bigint): string =>
    `${durationText(Math.max(0, runtime.clock.wallMs() - Number(ms)))} ago`;
  if (latestCheckpointMs <= checkpointMs)
    return checkpointMs < 0 ? 'not copied yet' : `copied ${ago(checkpointMs)}`;
  return `copied in part ${ago(latestCheckpointMs)}, in full ${checkpointMs < 0 ? 'not yet' : ago(checkpointMs)}`;
}

export function printStatus(context: ToolContext, mirror: MirrorStatus): void {
  const summary = summarizeMirror(mirror);
  const { name, hiddenTopics } = mirror;
  const facts = [`Mirror ${name} of cluster ${mirror.sourceClusterId}: ${summary.state}`];
  if (summary.state === 'first copy') facts.push(`${percentText(summary)} done`);
  else if (summary.lagMs !== undefined && mirror.state !== 'promoting') facts.push(`lag ${lagText(summary)}`);
  context.print(facts.join(', '));
  if (mirror.state !== 'promoted')
    context.print(`Consumer group offsets: ${checkpointText(context, mirror)}`);
  if (summary.topics.length > 0) {
    printTable(
      context,
      ['topic', 'partitions', 'state', 'copied', 'lag'],
      summary.topics.map(each => [each.name, each.partitions, each.state, percentText(each), lagText(each)]),
    );
  }
  if (hiddenTopics > 0)
    context.print(`You are not authorized to describe ${hiddenTopics} more of its topics.`);
  printLines(context, noteLines(summary.notes));
}

/** Prints what a forced promotion may have lost or repeated. */
export function printLosses(context: ToolContext, mirror: MirrorStatus): void {
  const { topics, notes } = mirror;
  const time = (ms: number | bigint, otherwise: string): string =>
    ms < 0 ? otherwise : formatTime(Number(ms));
  printTable(
    context,
    [
      'topic',
      'partition',
      'may lack offsets from',
      'last known end',
      'aborted from',
      'complete as of',
      'groups as of',
    ],
    topics.flatMap(({ name, ends, checkpointMs }) =>
      ends.map(({ partition, endOffset, stableOffset, sourceEndOffset, completeMs }) => [
        name,
        partition,
        String(endOffset),
        sourceEndOffset < 0 ? 'unknown' : String(sourceEndOffset),
        stableOffset < endOffset ? String(stableOffset) : '-',
        time(completeMs, 'unknown'),
        time(checkpointMs, 'never'),
      ]),
    ),
  );
  printLines(context, [
    "Records written after 'complete as of' may be missing. Topics created after 'groups as of' may be missing.",
    "Consumer groups resume from the offsets that they had committed at 'groups as of', or from later ones.",
    'Open transactions were aborted in this cluster. The source may have committed them.',
    "Transactions after 'groups as of' can be lost, processed again, or committed in only some partitions.",
    'Kafka Streams applications that were running may need a reset of their state.',
    ...noteLines(leftOutNotes(mirror)),
    ...noteLines(notes),
  ]);
}
