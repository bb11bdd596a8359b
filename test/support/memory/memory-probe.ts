import { renameSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { BroadcastChannel, isMainThread } from 'node:worker_threads';
import { collectGarbage } from './collect-garbage.ts';

/*
 * Loaded into a broker and its worker threads beside its own program (`--import`). At SIGUSR2 all threads collect their
 * garbage, and the main thread writes how much is left to the file that USED_MEMORY_FILE names: what only grows there is
 * a leak, which resident memory does not tell from garbage that nobody has collected yet.
 */

/** A worker that is busy for longer leaves its garbage in this look. */
const WORKERS_MS = 300;

const channel = new BroadcastChannel('collect-garbage');
if (isMainThread) {
  const { usedMemory } = await import('./used-memory.ts');
  const file = process.env['USED_MEMORY_FILE'] ?? '';
  process.on('SIGUSR2', async () => {
    channel.postMessage('now');
    await sleep(WORKERS_MS);
    writeFileSync(`${file}.new`, JSON.stringify(await usedMemory()));
    renameSync(`${file}.new`, file);
  });
} else {
  channel.onmessage = () => void collectGarbage();
}
channel.unref();
