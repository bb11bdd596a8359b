import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Frees all garbage of this thread, also outside the heap. */
export async function collectGarbage(): Promise<void> {
  collect();
  // Node frees the native parts of collected objects in a later turn, and V8 those of buffers until the next collection.
  await setImmediate();
  collect();
}
