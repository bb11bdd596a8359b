import { mkdtempSync } from 'node:fs';

/** Makes a directory that only this user can read. Its path is `prefix` and some random characters. */
export function makeTemporaryDirectory(prefix: string): string {
  return mkdtempSync(prefix);
}
