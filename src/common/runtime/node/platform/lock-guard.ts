import * as fs from 'node:fs';
import { clearTimeout, setTimeout, type Timeout } from '../real-time.ts';
import { type Claim, parseClaim } from './lock-claim.ts';
import { WATCH_OPTIONS } from './lock-ping.ts';
import { systemFileOf } from './lock-system.ts';

/**
 * Until the returned function is called, throws an uncaught error if another process takes the lock over. That can
 * happen to a paused holder on a shared folder. It must then end without the writes of a clean stop.
 */
export function guardClaim(path: string, own: Claim): () => void {
  // Deno's watch would keep the process alive.
  if ('Deno' in globalThis) return () => {};
  let isGuarded = true;
  let retry: Timeout | undefined;
  const check = (): void =>
    fs.readFile(path, 'latin1', (error, text) => {
      clearTimeout(retry);
      // A watch reports each change once, and a failed read shows nothing.
      if (isGuarded && error !== null && error.code !== 'ENOENT')
        retry = setTimeout(check, WATCH_OPTIONS.interval);
      const { pid, token } = parseClaim(error === null ? text : '');
      if (!isGuarded || pid === 0 || token === own.token) return;
      throw new Error(
        `${path}: another process has taken over this directory, probably while this one was paused. ` +
          'This process exits, because two writers would corrupt the data. ' +
          'Kill the other node and start it again, so that it checks its logs',
      );
    });
  // A successor removes the description. A watch reports a missing file even if it was gone before its first look.
  const watched = [path, systemFileOf(path, own)];
  for (const each of watched) fs.watchFile(each, WATCH_OPTIONS, check);
  return () => {
    isGuarded = false;
    clearTimeout(retry);
    for (const each of watched) fs.unwatchFile(each, check);
  };
}
