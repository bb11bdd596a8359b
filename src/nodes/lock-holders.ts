import { join } from 'node:path';
import { LOCK_FILE } from '../log/log-file-names.ts';
import { LockedError } from '../runtime/runtime.ts';
import type { NodeContext } from './node-context.ts';

/** Returns the id of the process that has locked one of `directories`, or an empty list if none has. */
export function holders(context: NodeContext, directories: readonly string[]): number[] {
  for (const directory of directories) {
    const pid = holderOf(context, join(directory, LOCK_FILE));
    if (pid !== undefined) return [pid];
  }
  return [];
}

/** Returns the id of the process that holds a lock file. */
export function holderOf({ runtime: { disk } }: NodeContext, path: string): number | undefined {
  if (disk.statSync(path) === undefined) return undefined;
  try {
    disk.lockSync(path).release();
    return undefined;
  } catch (error) {
    if (error instanceof LockedError) return error.holderPid;
    // For example, the user may not write there: it is not known whether a process runs.
    throw error;
  }
}
