import { appendFileSync, linkSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';

/*
 * Collects the output of servers and clients in the folder that `.ci/run` names in `STEP_LOGS`, and keeps if the step
 * fails. Without that variable nothing is collected. `name-test-logs.ts` gives each test file a subfolder.
 */

/** Keeps a server's log under a second name, which also gets later lines and outlasts the test's temporary folder. */
export function keepLogFile(path: string): void {
  inFolder(folder => linkSync(path, join(folder, path.split('/').slice(-3).join('-'))));
}

/** Adds an entry to the log of all clients and commands. */
export function noteOfClient(text: string): void {
  inFolder(folder => appendFileSync(join(folder, 'clients.log'), `${new Date().toISOString()} ${text}\n`));
}

function inFolder(write: (folder: string) => void): void {
  const folder = process.env['TEST_LOGS'] ?? process.env['STEP_LOGS'];
  if (folder === undefined) return;
  try {
    mkdirSync(folder, { recursive: true });
    write(folder);
  } catch {
    // A restarted server has its link already, and a log that cannot be kept must not fail a test.
  }
}
