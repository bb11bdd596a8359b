import type { TaskLocation } from '../../../common/runtime/node/workers/worker-task.ts';
import type { SchemaTexts } from '../../../common/schemas/check/compiled-schemas.ts';
import type { InspectionInput } from './worker-inspection.ts';

/* The tasks of workers. Their code is loaded with the first call. */

export const QUICK_INSPECTION_TASK = 'inspect-small-batch';
export const INSPECTION_TASK = 'inspect-batch';
export const RECORD_NAMES_TASK = 'record-names';

export const INSPECTION_TASKS: readonly (readonly [string, TaskLocation])[] = [
  [QUICK_INSPECTION_TASK, { module: import.meta.url, export: 'inspectInWorker', isUrgent: true }],
  [INSPECTION_TASK, { module: import.meta.url, export: 'inspectInWorker' }],
  [RECORD_NAMES_TASK, { module: import.meta.url, export: 'recordNamesInWorker' }],
];

export async function inspectInWorker(input: InspectionInput): Promise<unknown> {
  return await (await import('./worker-inspection.ts')).inspect(input);
}

export async function recordNamesInWorker(input: { texts: SchemaTexts; limitMs: number }): Promise<unknown> {
  return (await import('./worker-inspection.ts')).recordNames(input.texts, input.limitMs);
}
