import { join } from 'node:path';
import { ToolError } from '../../common/base/tool-error.ts';
import { isDiskError } from '../../broker/log/disk/log-directory-state.ts';
import { LOCK_FILE } from '../../broker/log/format/log-file-names.ts';
import { checkLock } from '../../common/runtime/node/platform/directory-lock.ts';
import { otherDirectoryOf } from '../../common/runtime/node/platform/processes.ts';
import { LockedError } from '../../common/runtime/runtime.ts';
import type { NodeContext } from './node-context.ts';

/**
 * Returns the id of the process that has locked one of `directories`, or an empty list if none has. A directory whose
 * disk fails is an error only if no other directory names the process.
 */
export function holders(context: NodeContext, directories: readonly string[]): number[] {
  let failure: ToolError | undefined;
  for (const directory of directories) {
    const path = join(directory, LOCK_FILE);
    const refusal = refusalOf(context, path);
    if (refusal instanceof LockedError) return [pidOf(path, refusal)];
    if (refusal !== undefined) failure ??= uncheckedError(path, refusal);
  }
  if (failure !== undefined) throw failure;
  return [];
}

/**
 * Returns the id of the process that holds a lock file. Throws {@link ToolError} if the holder has no id here: it must
 * not count as stopped, and the id from its own container would name another process.
 */
export function holderOf(context: NodeContext, path: string): number | undefined {
  const refusal = refusalOf(context, path);
  if (refusal === undefined) return undefined;
  if (refusal instanceof LockedError) return pidOf(path, refusal);
  throw uncheckedError(path, refusal);
}

function uncheckedError(path: string, refusal: Error): ToolError {
  return new ToolError(
    `${path}: cannot check whether a node uses this directory (${refusal.message}). The check opens this file for writing, ` +
      "so run the command as the directory's owner, on a disk that is writable",
  );
}

function pidOf(path: string, refusal: LockedError): number {
  if (refusal.holderPid !== undefined) {
    const original = otherDirectoryOf(refusal.holderPid, path);
    if (original === undefined) return refusal.holderPid;
    throw new ToolError(
      `${path} is a hard link to the lock of ${original}, where process ${refusal.holderPid} runs. ` +
        'No node runs in this copy. To reach that process, name its own directory or configuration',
    );
  }
  if (refusal.isInDoubt) throw new ToolError(refusal.message);
  throw new ToolError(
    `${path}: the directory is in use by a process of another container or machine; run this command there`,
  );
}

/** Whether a process has or may have locked `directory`, in any container. */
export function isInUse(context: NodeContext, directory: string): boolean {
  return refusalOf(context, join(directory, LOCK_FILE)) !== undefined;
}

function refusalOf({ runtime: { disk } }: NodeContext, path: string): Error | undefined {
  try {
    if (disk.statSync(path) !== undefined) checkLock(path);
    return undefined;
  } catch (error) {
    if (error instanceof LockedError || isDiskError(error)) return error;
    throw error;
  }
}
