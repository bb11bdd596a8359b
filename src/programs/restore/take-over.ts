import { BackupFolder, listBackups } from '../../broker/backup/format/backup-folder.ts';
import { RECENT_MS } from '../../broker/backup/upload/upload-plan.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { sleep } from '../../common/runtime/waits.ts';

const LOOK_MS = 1_000;

/**
 * The other backups under `root` that were written recently and share a topic id with `folder`. The clusters of such
 * backups descend from one original, and use the same remote segments.
 */
export async function recentRelativesOf(
  { clock }: Runtime,
  folder: BackupFolder,
  root: string,
): Promise<BackupFolder[]> {
  const topicIdsOf = async (backup: BackupFolder) =>
    [...(await backup.survey()).entries.values()].map(({ topicId }) => topicId);
  const own = new Set(await topicIdsOf(folder));
  const relatives: BackupFolder[] = [];
  for (const [name, newestMs] of await listBackups(folder.store, root)) {
    if (name === folder.name || clock.wallMs() - newestMs > RECENT_MS) continue;
    const other = new BackupFolder(folder.store, root, name);
    if ((await topicIdsOf(other)).some(id => own.has(id))) relatives.push(other);
  }
  return relatives;
}

/**
 * Whether a broker still writes to a backup. If the newest manifest is recent, this waits
 * until two more should have come. `onWait` is told the longest time that this can take.
 */
export async function isStillWritten(
  runtime: Runtime,
  folder: BackupFolder,
  onWait: (waitMs: number) => void,
): Promise<boolean> {
  const { clock, timers } = runtime;
  const { manifests, objects } = await folder.survey();
  const known = new Set(objects.map(({ key }) => key));
  const waitMs = Math.max(
    0,
    ...manifests.map(
      ({ capturedMs, intervalMs }) => 2 * intervalMs + LOOK_MS - Math.max(0, clock.wallMs() - capturedMs),
    ),
  );
  if (waitMs > 0) onWait(waitMs);
  for (const endMs = clock.monotonicMs() + waitMs; clock.monotonicMs() < endMs;) {
    await sleep(timers, Math.min(LOOK_MS, waitMs / 4));
    if ((await folder.listManifests()).some(({ key }) => !known.has(key))) return true;
  }
  return false;
}
