import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import type { Progress } from '../../../../common/client/reassignment/reassignment-executor.ts';

const PERIOD_MS = 2_000;

/** Prints the progress of a move: whenever partitions finish, and at intervals in between. */
export function progressPrinter(context: ToolContext): (progress: Progress) => void {
  let shown = '';
  let shownDone = -1;
  let nextMs = 0;
  return ({ done, total, copiedBytes, totalBytes }) => {
    const now = context.runtime.clock.monotonicMs();
    const bytes = totalBytes > 0 ? `, ${bytesText(copiedBytes)} of ${bytesText(totalBytes)}` : '';
    const line = `Moved ${done} of ${total} partitions${bytes}`;
    if (line === shown || (now < nextMs && done < total) || (done === shownDone && now < nextMs)) return;
    shown = line;
    shownDone = done;
    nextMs = now + PERIOD_MS;
    context.print(line);
  };
}
