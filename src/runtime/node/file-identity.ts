import * as fs from 'node:fs';
import { promisify } from 'node:util';

/**
 * The types of ext4, XFS, Btrfs, ZFS and tmpfs in `statfs`. FUSE, SMB and others may give a file a new inode number
 * while it is closed.
 */
const STABLE_FILE_SYSTEMS = [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0x0102_1994];

/** Whether the file system of a device is one of {@link STABLE_FILE_SYSTEMS}. */
const isStableByDevice = new Map<number, boolean>();
let hasBirthTimes: boolean | undefined;

/** The `DiskFile.identity` of the open file `fd`. */
export function identitySync(fd: number): string | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    const stat = fs.fstatSync(fd);
    if (!isStableByDevice.has(stat.dev)) noteFileSystem(stat, fs.statfsSync(`/proc/self/fd/${fd}`));
    return identityOf(stat);
  } catch {
    // The next use of the file reports a fault of the disk.
    return undefined;
  }
}

/** {@link identitySync} off the event loop. */
export async function identity(fd: number): Promise<string | undefined> {
  if (process.platform !== 'linux') return undefined;
  try {
    const stat = await promisify(fs.fstat)(fd);
    if (!isStableByDevice.has(stat.dev))
      noteFileSystem(stat, await fs.promises.statfs(`/proc/self/fd/${fd}`));
    return identityOf(stat);
  } catch {
    // The next use of the file reports a fault of the disk.
    return undefined;
  }
}

function noteFileSystem({ dev }: fs.Stats, { type }: fs.StatsFs): void {
  isStableByDevice.set(dev, STABLE_FILE_SYSTEMS.includes(type));
}

/** ext4 gives the inode number of a removed file to the next new file. The time of birth tells the two apart. */
function identityOf({ dev, ino, birthtimeMs }: fs.Stats): string | undefined {
  if (isStableByDevice.get(dev) !== true) return undefined;
  // /proc has no time of birth. If it shows one, `statx` is not available, and Node reports the last change instead.
  hasBirthTimes ??= fs.statSync('/proc').birthtimeMs === 0;
  return hasBirthTimes ? `${ino} ${birthtimeMs}` : `${ino}`;
}
