import type { Disk, DiskError } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { heldDirectoryName, PARTITION_METADATA, parseLogDirectoryName } from '../format/log-file-names.ts';
import { expires, isSetAside } from '../recovery/set-aside-tail.ts';

/** The recovery of a quorum keeps the old metadata log under such a name, so that it can be undone. */
const METADATA_PREFIX = '__cluster_metadata-';
/** The files that Odradek and Apache Kafka keep beside the partitions. */
const OWN_FILES =
  /^\.|(checkpoint|^meta\.properties|^used-log-dirs|^spare-room|^pending-deletions|^journal-.*)(\.tmp|\.next)?$/;
const KAFKA_INDEX_CACHE = 'remote-log-index-cache';

/** Whether a file was not copied with its replica, and may be the only copy of its records. */
const outlivesReplica = (name: string): boolean => isSetAside(name) && !expires(name);

/** A log has the name `.replaced-stray` only while a new copy takes its place. */
export function isStrayReplica(name: string): boolean {
  return name.endsWith('-stray') && !name.startsWith(METADATA_PREFIX) && !name.endsWith('.replaced-stray');
}

/**
 * Removes the `-delete` or `-stray` directory of a replica. Without `withLastCopies`, set-aside files that do not
 * expire stay in a directory of the kind `held`, and it resolves with that path. Rejects with `DiskError`.
 */
export async function removeRetired(
  disk: Disk,
  path: string,
  withLastCopies: boolean,
): Promise<string | undefined> {
  try {
    const names = (await listDirectory(disk, path)).map(({ name }) => name);
    const staying = withLastCopies ? [] : names.filter(outlivesReplica);
    // The topic id goes last, so that a startup after a crash still knows whose records the rest are.
    if (path.endsWith('-stray') || names.some(outlivesReplica))
      for (const name of names)
        if (name !== PARTITION_METADATA && !staying.includes(name)) await disk.removeTree(`${path}/${name}`);
    if (staying.length === 0) return void (await disk.removeTree(path));
    const slash = path.lastIndexOf('/') + 1;
    const held = path.slice(0, slash) + heldDirectoryName(path.slice(slash));
    await disk.rename(path, held);
    return held;
  } catch (error) {
    // An operator has removed the directory, or the disk has no room for the new name: the next startup tries again.
    if (isNoRoom(error) || (error as DiskError).code === 'ENOENT') return undefined;
    throw error;
  }
}

/**
 * Lists the entries of `logDir` that may have records, except those that are about to be deleted as a whole.
 * Rejects with `DiskError`, also if one is removed meanwhile.
 */
export async function remainingDirectories(disk: Disk, logDir: string): Promise<string[]> {
  const remaining: string[] = [];
  for (const { name, isDirectory } of await listDirectory(disk, logDir)) {
    const kind = parseLogDirectoryName(name)?.kind;
    if (name.startsWith(METADATA_PREFIX) || (isDirectory ? name === KAFKA_INDEX_CACHE : OWN_FILES.test(name)))
      continue;
    const path = `${logDir}/${name}`;
    // Every ext4 mount has one that only root may read. The broker has written nothing there.
    if (name === 'lost+found' && (await listDirectory(disk, path).catch(() => [])).length === 0) continue;
    if (kind !== 'delete' || (await listDirectory(disk, path)).some(file => outlivesReplica(file.name)))
      remaining.push(path);
  }
  return remaining.sort();
}

/**
 * Lists the stray directories of `logDir`, also that of the metadata log, and the directories that are not named like a
 * partition, other than hidden ones and Apache Kafka's own. Rejects with `DiskError`.
 */
export async function unusedDirectories(disk: Disk, logDir: string): Promise<string[]> {
  return (await listDirectory(disk, logDir))
    .filter(({ name, isDirectory }) => isDirectory && name !== KAFKA_INDEX_CACHE && !name.startsWith('.'))
    .filter(({ name }) => (parseLogDirectoryName(name)?.kind ?? 'stray') === 'stray')
    .map(({ name }) => `${logDir}/${name}`)
    .sort();
}
