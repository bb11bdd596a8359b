import type { DiskFile } from '../../../common/runtime/runtime.ts';

/** Whether `file` is known not to be the one that had `identity`. */
export function isOtherFile(file: DiskFile, identity: string | undefined): boolean {
  return identity !== undefined && file.identity !== undefined && file.identity !== identity;
}

/**
 * Returns `file`, which was opened again by its path. Closes it and throws ESTALE if it is not the file that had
 * `identity` before: the positions that a log remembers would be wrong in it.
 */
export function sameFile(file: DiskFile, identity: string | undefined): DiskFile {
  if (!isOtherFile(file, identity)) return file;
  file.closeSync();
  const message =
    `ESTALE: another program has replaced ${file.path} while the broker was running. ` +
    'Restart the broker, so that it loads the file';
  throw Object.assign(new Error(message), { code: 'ESTALE' });
}
