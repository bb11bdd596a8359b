import type { Disk, DiskError } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { isSetAside } from '../recovery/set-aside-tail.ts';

/**
 * Removes the `-delete` directory of a replica whose partition may still exist. Files that were set aside were not
 * copied with the replica, so they stay, in a `-stray` directory. Resolves with its path then. Rejects with `DiskError`.
 */
export async function removeExceptSetAside(disk: Disk, path: string): Promise<string | undefined> {
  try {
    const names = (await listDirectory(disk, path)).map(({ name }) => name);
    if (!names.some(isSetAside)) {
      await disk.removeTree(path);
      return undefined;
    }
    for (const name of names) if (!isSetAside(name)) await disk.removeTree(`${path}/${name}`);
    const stray = path.replace(/-delete$/, '-stray');
    await disk.rename(path, stray);
    return stray;
  } catch (error) {
    // An operator has removed the directory, or the disk has no room for the new name: the next startup tries again.
    if (isNoRoom(error) || (error as DiskError).code === 'ENOENT') return undefined;
    throw error;
  }
}
