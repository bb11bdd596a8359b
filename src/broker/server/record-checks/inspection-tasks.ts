import type { TaskLocation } from '../../../common/runtime/node/workers/worker-task.ts';
import type { SchemaTexts } from '../../../common/schemas/check/compiled-schemas.ts';
import type { InspectionInput } from './worker-inspection.ts';

/* The tasks of workers. Their code is loaded with the first call. */

export const QUICK_INSPECTION_TASK = 'inspect-small-batch';
export const INSPECTION_TASK = 'inspect-batch';
export const RECORD_NAMES_TASK = 'record-names';
export const UNCHECKABLE_TASK = 'why-uncheckable';
/** The longest time for compiling the schemas of a task, and for checking a batch. */
export const WORKER_MS = 10_000;

export const INSPECTION_TASKS: readonly (readonly [string, TaskLocation])[] = [
  [QUICK_INSPECTION_TASK, { module: import.meta.url, export: 'inspectInWorker', isUrgent: true }],
  [INSPECTION_TASK, { module: import.meta.url, export: 'inspectInWorker' }],
  [RECORD_NAMES_TASK, { module: import.meta.url, export: 'recordNamesInWorker' }],
  [UNCHECKABLE_TASK, { module: import.meta.url, export: 'whyUncheckableInWorker' }],
];

export async function inspectInWorker(input: InspectionInput): Promise<unknown> {
  return await (await import('./worker-inspection.ts')).inspect(input);
}

export async function recordNamesInWorker(input: { texts: SchemaTexts; limitMs: number }): Promise<unknown> {
  return (await import('./worker-inspection.ts')).recordNames(input.texts, input.limitMs);
}

export async function whyUncheckableInWorker(texts: SchemaTexts): Promise<string | undefined> {
  return (await import('./worker-inspection.ts')).whyUncheckable(texts, WORKER_MS);
}
