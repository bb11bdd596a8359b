import type { Disk, DiskEntry } from '../../../common/runtime/runtime.ts';

/** Lists a directory off the event loop, if the disk can do that. Rejects with `DiskError`. */
export async function listDirectory(disk: Disk, path: string): Promise<DiskEntry[]> {
  return disk.readDirectory?.(path) ?? disk.readDirectorySync(path);
}
