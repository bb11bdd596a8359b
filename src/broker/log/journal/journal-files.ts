import type { Disk } from '../../../common/runtime/runtime.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import { journalIdOf, journalPartName, SPENT_PART } from '../format/log-file-names.ts';

/** The paths of the parts in a log directory, by the id of their journal. Throws `DiskError`. */
export function journalsIn(disk: Disk, logDir: string): Map<string, string[]> {
  const journals = new Map<string, string[]>();
  for (const { name } of disk.readDirectorySync(logDir)) {
    const id = journalIdOf(name);
    if (id !== undefined) journals.getOrInsert(id, []).push(`${logDir}/${name}`);
  }
  return journals;
}

/** The most bytes that the replay of the journals in a log directory adds to the logs. Throws `DiskError`. */
export function journalBytesIn(disk: Disk, logDir: string): number {
  const paths = [...journalsIn(disk, logDir).values()].flat();
  return paths.reduce((sum, path) => sum + (disk.statSync(path)?.size ?? 0), 0);
}

const isSpentPart = (path: string): boolean => path.endsWith(SPENT_PART);

/** Whether a crash has interrupted the removal of the journal with these parts. */
export function isSpent(paths: readonly string[]): boolean {
  return paths.some(isSpentPart);
}

/**
 * Removes a journal whose batches are durable in their segments. Some of its parts alone would look like a corrupt
 * journal, or like an earlier state. So one part first gets a name that voids them all, and goes last. Rejects with a
 * `DiskError`.
 */
export async function removeJournal(
  disk: Disk,
  dir: LogDirectoryState,
  id: string,
  paths: readonly string[],
): Promise<void> {
  const first = paths.find(isSpentPart) ?? paths[0]!;
  const spent = `${dir.path}/${journalPartName(id, SPENT_PART)}`;
  if (first !== spent) await disk.rename(first, spent);
  await disk.syncDirectory(dir.path);
  for (const path of paths) if (path !== first) await disk.removeTree(path);
  if (paths.length > 1) await disk.syncDirectory(dir.path);
  await disk.removeTree(spent);
}

/** Removes all journals of a log directory whose logs are synced. Rejects with a `DiskError`. */
export async function removeJournalsIn(disk: Disk, dir: LogDirectoryState): Promise<void> {
  for (const [id, paths] of journalsIn(disk, dir.path)) await removeJournal(disk, dir, id, paths);
}
