import type { BackupFolder } from '../../backup/backup-folder.ts';
import type { Runtime } from '../../runtime/runtime.ts';

const LOOK_MS = 1_000;

/**
 * Whether a broker of the original cluster still writes to its backup. If the newest manifest is recent, this waits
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
  for (const endMs = clock.monotonicMs() + waitMs; clock.monotonicMs() < endMs; ) {
    await new Promise<void>(resolve => timers.after(Math.min(LOOK_MS, waitMs / 4), resolve));
    if ((await folder.listManifests()).some(({ key }) => !known.has(key))) return true;
  }
  return false;
}
