import * as fs from 'node:fs';
import type { DiskError } from '../../runtime.ts';
import { wallMs } from '../real-time.ts';
import { type Claim, readClaim } from './lock-claim.ts';
import { blockFor, outlastRefusalsSync } from './refusals.ts';
import { removeFileSync } from './remove-files.ts';
import { fileMode } from './permissions.ts';

/*
 * Two systems can share a folder without sharing its locks, as Docker Desktop's containers and their host do. To learn
 * whether a holder runs on the other side, a process creates `<lock>.ping`. The holder answers by setting the
 * modification time of the lock. So an idle holder writes nothing, and no clocks are compared.
 */

export const WATCH_OPTIONS = { persistent: false, interval: 500 } as const;
const ANSWER_WAITS_MAX = 20;
const ANSWER_WAIT_MS = 100;

/** The claims that gave no answer, each with its path: a running holder is silent in a copy of its directory. */
const silentHolders = new Set<string>();

/** Answers until the returned function is called. It needs no timer, and does not keep the process alive. */
export function answerPings(path: string): () => void {
  // Deno's watch would keep the process alive.
  if ('Deno' in globalThis) return () => {};
  const answer = (now: fs.Stats, before: fs.Stats): void => {
    // The first call only reports that there is no file.
    if (now.mtimeMs === 0 && before.mtimeMs === 0) return;
    const seconds = wallMs() / 1000;
    fs.utimes(path, seconds, seconds, () => {});
  };
  fs.watchFile(`${path}.ping`, WATCH_OPTIONS, answer);
  return () => fs.unwatchFile(`${path}.ping`, answer);
}

/**
 * Asks the holder of `claim`, and blocks for up to 2 s. `changed` shows nothing about the holder: the claim has left the
 * file, so the caller must begin again.
 */
export function pingHolder(path: string, claim: Claim): 'answered' | 'silent' | 'changed' {
  const holder = `${path} ${claim.token}`;
  if (silentHolders.has(holder)) return 'silent';
  const modifiedMs = (): number | undefined => fs.statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  const before = modifiedMs();
  const ping = `${path}.ping`;
  try {
    for (let waits = 0; waits < ANSWER_WAITS_MAX; waits++) {
      renew(ping);
      blockFor(ANSWER_WAIT_MS);
      const isTouched = modifiedMs() !== before;
      if (readClaim(path)?.token !== claim.token) return 'changed';
      if (isTouched) return 'answered';
    }
  } finally {
    removeFileSync(ping);
  }
  if (claim.pid !== 0) silentHolders.add(holder);
  return 'silent';
}

/** A watch reports only changes, so it would miss a file that was there before it. */
function renew(ping: string): void {
  removeFileSync(ping);
  try {
    outlastRefusalsSync(() => fs.writeFileSync(ping, '', { flag: 'wx', mode: fileMode() }));
  } catch (error) {
    if ((error as DiskError).code !== 'EEXIST') throw error;
  }
}
