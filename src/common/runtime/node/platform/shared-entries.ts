import { constants, promises as fs } from 'node:fs';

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
    // A file is never changed after it is written, so it needs only the right to read.
    const rights = wanted.mode & (found.isDirectory() ? GROUP_RIGHTS : GROUP_READS);
    if (found.uid === uid && found.gid === wanted.gid && (found.mode & rights) === rights) return;
    const entry = await fs.open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    try {
      if ((await entry.stat()).ino !== found.ino) return;
      // The rights are for the group of the model. If that cannot be set, no other group gets them.
      await entry.chown(uid, wanted.gid);
      // The unit of systemd forbids a mode with the setgid bit.
      await entry.chmod((found.mode & 0o777) | rights);
    } finally {
      await entry.close();
    }
  } catch {
    // The entry stays as it was made. A user who cannot use it gets an error that names it.
  }
}
