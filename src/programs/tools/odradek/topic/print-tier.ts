import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import type { Offset } from '../../../../common/base/int64.ts';
import type { PartitionTier } from '../../../../common/client/admin/tier.ts';
import { printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

const UNKNOWN = '?';

/** Prints where the records of a tiered topic are, and below that table the problems of its partitions. */
export function printTier(context: ToolContext, topic: string, partitions: readonly PartitionTier[]): void {
  context.print('');
  printTable(
    context,
    ['partition', 'log start', 'local start', 'copied up to', 'in the tier', 'to copy'],
    partitions.map(each => [
      each.partition,
      offsetCell(each.logStartOffset),
      offsetCell(each.localStartOffset),
      each.lastCopiedOffset === -1 ? 'nothing' : offsetCell(each.lastCopiedOffset),
      amountText(each.remoteBytes, each.remoteSegments),
      amountText(each.copyLagBytes, each.copyLagSegments),
    ]),
  );
  const troubled = partitions.filter(({ problem }) => problem !== null);
  const [first] = troubled;
  if (first === undefined) return;
  context.print(`${topic}-${first.partition}: ${first.problem}`);
  if (troubled.length > 1)
    context.print(`${troubled.length} partitions have a problem: 'odradek why tier ${topic}' explains them.`);
}

function offsetCell(offset: Offset | null): string | number {
  return typeof offset === 'number' ? offset : String(offset ?? UNKNOWN);
}

function amountText(bytes: number | null, segments: number | null): string {
  if (bytes === null || segments === null) return UNKNOWN;
  return segments === 0
    ? 'nothing'
    : `${bytesText(bytes)} in ${segments} segment${segments === 1 ? '' : 's'}`;
}
