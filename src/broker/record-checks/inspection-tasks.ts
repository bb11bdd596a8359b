import type { TaskLocation } from '../../common/runtime/node/workers/worker-task.ts';
import type * as Work from './worker-inspection.ts';

export const QUICK_INSPECTION_TASK = 'inspect-small-batch';
export const INSPECTION_TASK = 'inspect-batch';
/** The longest time for compiling the schemas of a task, and for checking a batch. */
export const WORKER_MS = 10_000;

export const INSPECTION_TASKS: readonly (readonly [string, TaskLocation])[] = [
  [QUICK_INSPECTION_TASK, { module: import.meta.url, export: 'callInWorker', isUrgent: true }],
  [INSPECTION_TASK, { module: import.meta.url, export: 'callInWorker' }],
];

/** The input of a task names a function of worker-inspection.ts, which is loaded with the first call. */
export async function callInWorker([name, input]: [keyof typeof Work, never]): Promise<unknown> {
  return await (await import('./worker-inspection.ts'))[name](input, WORKER_MS);
}
