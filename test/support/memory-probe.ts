import { renameSync, writeFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

/*
 * Loaded into a broker beside its own program (`--import`). At SIGUSR2 it collects all garbage and writes how much is
 * left to the file that USED_MEMORY_FILE names: what only grows there is a leak, which resident memory does not tell from
 * garbage that nobody has collected yet.
 */
if (isMainThread) {
  const { usedMemory } = await import('./used-memory.ts');
  const file = process.env['USED_MEMORY_FILE'] ?? '';
  process.on('SIGUSR2', async () => {
    writeFileSync(`${file}.new`, JSON.stringify(await usedMemory()));
    renameSync(`${file}.new`, file);
  });
}
