import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** How often a process looks whether the one before it is ready. */
const LOOK_EVERY_MS = 200;

/**
 * Fills a folder once, however many test processes want it at the same time: one of them does it and the others wait. What
 * was left half done is done again. `edition` tells the states of a folder apart whose contents change with the sources.
 */
export async function preparedFolder(
  folder: string,
  fill: (folder: string) => Promise<void>,
  edition = '',
): Promise<string> {
  const marker = join(folder, `.complete${edition}`);
  if (existsSync(marker)) return folder;
  await oneAtATime(folder, async () => {
    if (existsSync(marker)) return;
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    await fill(folder);
    writeFileSync(marker, '');
  });
  return folder;
}

/** Runs `work` while no other test process runs what has the same path. */
export async function oneAtATime(path: string, work: () => Promise<void>): Promise<void> {
  const lock = `${path}.lock`;
  mkdirSync(dirname(lock), { recursive: true });
  while (!take(lock)) await sleep(LOOK_EVERY_MS);
  try {
    await work();
  } finally {
    rmSync(lock, { force: true });
  }
}

function take(lock: string): boolean {
  try {
    writeFileSync(lock, `${process.pid}`, { flag: 'wx' });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    if (hasEnded(lock)) rmSync(lock, { force: true });
    return false;
  }
}

/** Whether the process that holds a lock has ended without giving it back. */
function hasEnded(lock: string): boolean {
  try {
    const owner = Number(readFileSync(lock, 'utf8'));
    if (owner > 0) process.kill(owner, 0);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH';
  }
}
