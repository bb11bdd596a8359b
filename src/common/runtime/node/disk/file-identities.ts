import * as fs from 'node:fs';
import { promisify } from 'node:util';

/**
 * The types of ext4, XFS, Btrfs, ZFS and tmpfs in `statfs`. FUSE, SMB and others may give a file a new inode number
 * while it is closed.
 */
const STABLE_FILE_SYSTEMS = [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0x0102_1994];

/** Finds the `DiskFile.identity` of open files. An error counts as no identity: the next use of the file reports it. */
export class FileIdentities {
  /** Whether the file system of a device is one of {@link STABLE_FILE_SYSTEMS}. */
  private readonly isStableByDevice = new Map<number, boolean>();
  private hasBirthTimes: boolean | undefined;

  ofSync(fd: number): string | undefined {
    if (process.platform !== 'linux') return undefined;
    try {
      const stat = fs.fstatSync(fd);
      if (!this.isStableByDevice.has(stat.dev)) this.note(stat, fs.statfsSync(`/proc/self/fd/${fd}`));
      return this.identityOf(stat);
    } catch {
      return undefined;
    }
  }

  /** {@link ofSync} off the event loop. */
  async of(fd: number): Promise<string | undefined> {
    if (process.platform !== 'linux') return undefined;
    try {
      const stat = await promisify(fs.fstat)(fd);
      if (!this.isStableByDevice.has(stat.dev))
        this.note(stat, await fs.promises.statfs(`/proc/self/fd/${fd}`));
      return this.identityOf(stat);
    } catch {
      return undefined;
    }
  }

  private note({ dev }: fs.Stats, { type }: fs.StatsFs): void {
    this.isStableByDevice.set(dev, STABLE_FILE_SYSTEMS.includes(type));
  }

  /** ext4 gives the inode number of a removed file to the next new file. The time of birth tells the two apart. */
  private identityOf({ dev, ino, birthtimeMs }: fs.Stats): string | undefined {
    if (this.isStableByDevice.get(dev) !== true) return undefined;
    // /proc has no time of birth. If it shows one, `statx` is not available, and Node reports the last change instead.
    this.hasBirthTimes ??= fs.statSync('/proc').birthtimeMs === 0;
    return this.hasBirthTimes ? `${ino}-${birthtimeMs}` : `${ino}`;
  }
}
