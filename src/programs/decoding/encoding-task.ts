import type { TaskLocation } from '../../common/runtime/node/workers/worker-task.ts';
import type { encodeJsonTexts } from './part-encoder.ts';

/** The check against a JSON Schema can take seconds, so a server runs it in a worker. */
export const ENCODING_TASK = 'encode-json';
export const ENCODING_TASKS: ReadonlyMap<string, TaskLocation> = new Map([
  [ENCODING_TASK, { module: import.meta.url, export: 'encodeInWorker' }],
]);

export async function encodeInWorker(input: Parameters<typeof encodeJsonTexts>): Promise<unknown> {
  return (await import('./part-encoder.ts')).encodeJsonTexts(...input);
}
