import * as fs from 'node:fs';
import { type Claim, parseClaim } from './lock-claim.ts';
import { systemFileOf } from './lock-system.ts';

const WATCH_INTERVAL_MS = 500;

/**
 * Until the returned function is called, throws an uncaught error if another process takes the lock over. That can
 * happen to a paused holder on a shared folder. It must then end without the writes of a clean stop.
 */
export function guardClaim(path: string, own: Claim): () => void {
  // Deno's watch would keep the process alive.
  if ('Deno' in globalThis) return () => {};
  let isGuarded = true;
  const check = (): void =>
    fs.readFile(path, 'latin1', (error, text) => {
      const { pid, token } = parseClaim(error === null ? text : '');
      if (!isGuarded || pid === 0 || token === own.token) return;
      throw new Error(
        `${path}: another process has taken over this directory, probably while this one was paused. ` +
          'This process exits, because two writers would corrupt the data. ' +
          'Kill the other node and start it again, so that it checks its logs',
      );
    });
  // A successor removes this file. A watch reports a missing file even if it was gone before its first look.
  const description = systemFileOf(path, own);
  fs.watchFile(description, { persistent: false, interval: WATCH_INTERVAL_MS }, check);
  return () => {
    isGuarded = false;
    fs.unwatchFile(description, check);
  };
}
