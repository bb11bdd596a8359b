import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

/** The bounds of what is kept: the latest failed steps, the newest logs of each step, and the end of each log. */
const BOUNDS = { steps: 20, stepBytes: 64 * 2 ** 20, fileBytes: 8 * 2 ** 20 };

/**
 * Keeps the output of a failed step and its logs in a new subfolder of `home`, and returns that subfolder. The logs of
 * test files that have passed are left out.
 *
 * @param {string} home
 * @param {{ name: string, output: string }} step
 * @param {string} collected the folder that test/support/processes/step-logs.ts has filled
 */
export function keepLogs(home, { name, output }, collected, bounds = BOUNDS) {
  mkdirSync(home, { recursive: true });
  for (const old of readdirSync(home)
    .sort()
    .reverse()
    .slice(bounds.steps - 1))
    rmSync(join(home, old), { recursive: true, force: true });
  const folder = join(home, `${new Date().toISOString().replaceAll(':', '-')}-${name}`);
  mkdirSync(folder);
  writeFileSync(join(folder, 'output.log'), Buffer.from(output).subarray(-bounds.fileBytes));

  const filesIn = pattern => Array.from(output.matchAll(pattern), ([, file]) => file);
  const failed = filesIn(/^ FAIL .*?(test\/\S+\.ts)/gm);
  const passed = filesIn(/^ ✓ .*?(test\/\S+\.ts) \(/gm).filter(file => !failed.includes(file));
  const logs = readdirSync(collected, { recursive: true })
    .filter(path => !passed.includes(dirname(path)))
    .map(path => ({ path, stats: statSync(join(collected, path)) }))
    .filter(({ stats }) => stats.isFile())
    .sort((a, b) => b.stats.mtimeMs - a.stats.mtimeMs);
  let leftBytes = bounds.stepBytes;
  for (const { path, stats } of logs) {
    const bytes = Math.min(stats.size, bounds.fileBytes, leftBytes);
    if (bytes === 0) continue;
    leftBytes -= bytes;
    mkdirSync(join(folder, dirname(path)), { recursive: true });
    writeFileSync(join(folder, path), readRange(join(collected, path), stats.size - bytes, bytes));
  }
  return folder;
}

function readRange(path, position, length) {
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(file, bytes, 0, length, position));
  } finally {
    closeSync(file);
  }
}
