import { constants, promises as fs, type Stats } from 'node:fs';

const SETGID = 0o2000;
const GROUP_RIGHTS = 0o070;
const GROUP_READS = 0o040;

/** Implements `Disk.share`. It never rejects: many shared file systems have no owners, or let nobody change them. */
export async function shareLike(path: string, model: string, isNew: boolean): Promise<void> {
  const self = process.geteuid?.();
  if (self === undefined || (self === 0 && !isNew)) return;
  try {
    const [wanted, found] = await Promise.all([fs.stat(model), fs.lstat(path)]);
    if (found.uid !== self) return;
    const uid = self === 0 ? wanted.uid : self;
    if (found.uid === uid && found.gid === wanted.gid && modeOf(found, wanted) === (found.mode & 0o7777))
      return;
    const entry = await fs.open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    try {
      if ((await entry.stat()).ino !== found.ino) return;
      // The rights are for the group of the model. If that cannot be set, no other group gets them.
      await entry.chown(uid, wanted.gid);
      await entry.chmod(modeOf(found, wanted));
    } finally {
      await entry.close();
    }
  } catch {
    // The entry stays as it was made. A user who cannot use it gets an error that names it.
  }
}

/** A file is never changed after it is written, so it needs only the right to read. */
function modeOf(entry: Stats, model: Stats): number {
  return (entry.mode & 0o7777) | (model.mode & (entry.isDirectory() ? SETGID | GROUP_RIGHTS : GROUP_READS));
}
