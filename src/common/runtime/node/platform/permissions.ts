import * as fs from 'node:fs';
import { dirname } from 'node:path';
import type { DiskError } from '../../runtime.ts';

/*
 * The permissions of all files and directories that the programs create. Each creation names its mode, because the
 * umask of the process may belong to somebody else, as in `createCluster`. The umask can only take rights away.
 */

const OF_OTHERS = 0o007;
const OF_GROUP = 0o070;
const STICKY = 0o1000;
/** Some systems put every user into one group: `staff` on macOS, and `users` on Linux. */
const GROUP_OF_ALL = process.platform === 'darwin' ? 20 : 100;

/** The rights that strangers have in an entry of this group. */
function rightsOfStrangers(gid: number | undefined): number {
  return gid === GROUP_OF_ALL ? OF_GROUP | OF_OTHERS : OF_OTHERS;
}

export function fileMode(): number {
  return 0o644 & ~rightsOfStrangers(process.getegid?.());
}

export function directoryMode(): number {
  return 0o777 & ~rightsOfStrangers(process.getegid?.());
}

/** The mode of a missing parent. Root creates a directory for another user, who must be able to pass its parents. */
export function parentMode(): number {
  return directoryMode() | (process.geteuid?.() === 0 ? 0o011 : 0);
}

/** Implements `Disk.closeToOthers`. */
export async function closeToOthers(path: string): Promise<boolean> {
  if (process.platform === 'win32') return true;
  try {
    const { mode, gid } = await fs.promises.stat(path);
    const open = mode & rightsOfStrangers(gid);
    // A sticky directory, such as /tmp, is meant for all users.
    if (open !== 0 && (mode & STICKY) === 0) await fs.promises.chmod(path, mode & 0o7777 & ~open);
    return true;
  } catch (error) {
    return (error as DiskError).code === 'ENOENT';
  }
}

/**
 * Gives a file that root has opened at `path` the owner and the group of its directory, because a node of that owner
 * could not read a file of root. It never throws: many file systems let nobody change an owner.
 */
export function leaveToOwnerOfDirectory(fd: number, path: string): void {
  if (process.geteuid?.() !== 0) return;
  try {
    const { uid, gid } = fs.statSync(dirname(path));
    if (uid === 0 && gid === 0) return;
    // The owner of the directory may have put a link to another file there.
    const named = fs.lstatSync(path);
    if (named.isFile() && named.nlink === 1 && named.ino === fs.fstatSync(fd).ino)
      fs.fchownSync(fd, uid, gid);
  } catch {
    // The file stays root's. A user who cannot read it gets an error that names it.
  }
}
