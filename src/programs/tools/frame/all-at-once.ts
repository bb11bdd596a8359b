import { mapLimited } from '../../../common/base/slots.ts';
import type { ToolContext } from './tool-context.ts';

/** So many topics or groups are worked on at once. Their requests are pipelined, and share their round trips. */
const ITEMS_AT_ONCE = 500;

/**
 * Does `work` for many items at once, and prints as if they had been done one after the other: each gets a context
 * whose lines wait for those of earlier items. The output ends with the first item that fails, whose error is thrown.
 * Later items may have been done by then, so `work` must change nothing, or catch its errors.
 */
export async function allAtOnce<T, R>(
  context: ToolContext,
  items: readonly T[],
  work: (item: T, context: ToolContext) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const tasks = items.map(item => ({
    item,
    lines: [] as (() => void)[],
    outcome: undefined as PromiseSettledResult<R> | undefined,
  }));
  let hasFailed = false;
  const printFinished = (): void => {
    for (let task = tasks[results.length]; task?.outcome !== undefined; task = tasks[results.length]) {
      for (const print of task.lines.splice(0)) print();
      if (task.outcome.status === 'rejected') throw task.outcome.reason;
      results.push(task.outcome.value);
    }
  };
  await mapLimited(tasks, ITEMS_AT_ONCE, async task => {
    if (hasFailed) return;
    const own = {
      ...context,
      print: (line: string) => void task.lines.push(() => context.print(line)),
      complain: (line: string) => void task.lines.push(() => context.complain(line)),
    };
    [task.outcome] = await Promise.allSettled([work(task.item, own)]);
    hasFailed ||= task.outcome.status === 'rejected';
    printFinished();
  });
  return results;
}
