import type { Disk, DiskStat } from '../../../common/runtime/runtime.ts';

/**
 * Looks at a path off the event loop, if the disk can do that. Resolves with `undefined` if there is nothing at the path.
 * Rejects with `DiskError`.
 */
export async function statPath(disk: Disk, path: string): Promise<DiskStat | undefined> {
  return disk.stat?.(path) ?? disk.statSync(path);
}
