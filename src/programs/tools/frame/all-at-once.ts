import { mapLimited } from '../../../common/base/slots.ts';
import type { ToolContext } from './tool-context.ts';

/** So many topics or groups are worked on at once. Their requests are pipelined, and share their round trips. */
const ITEMS_AT_ONCE = 500;
/** A broker makes the changes of one connection in turn, and the last of them must not time out. */
const CHANGES_AT_ONCE = 50;

/**
 * Does `work` for many items at once, and prints as if they had been done one after the other: each gets a context
 * whose lines wait for those of earlier items. The output ends with the first item that fails, whose error is thrown.
 * Later items may have been done by then, so `work` must change nothing, or catch its errors.
 */
export async function allAtOnce<T, R>(
  context: ToolContext,
  items: readonly T[],
  work: (item: T, context: ToolContext) => Promise<R>,
  limit = ITEMS_AT_ONCE,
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
  await mapLimited(tasks, limit, async task => {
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

/**
 * As {@link allAtOnce}, for `work` that changes the cluster. No item begins after a failure, and those that have begun
 * still print their outcome. Throws the error of the first item that has failed.
 */
export async function changeAll(
  context: ToolContext,
  names: readonly string[],
  work: (name: string, context: ToolContext) => Promise<void>,
): Promise<void> {
  const unique = [...new Set(names)];
  const errors = new Map<string, Error>();
  const skipped: string[] = [];
  const attempt = async (name: string, own: ToolContext): Promise<void> => {
    if (errors.size > 0) skipped.push(name);
    else await work(name, own).catch((error: Error) => void errors.set(name, error));
  };
  await allAtOnce(context, unique, attempt, CHANGES_AT_ONCE);
  const [first, ...others] = unique.filter(name => errors.has(name));
  if (first === undefined) return;
  for (const name of others) context.complain(`${name}: ${errors.get(name)!.message}`);
  if (skipped.length > 0) context.complain(`Not attempted after the failure: ${skipped.join(', ')}`);
  throw errors.get(first);
}
