import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { type DiskError, type DiskLock, LockedError } from '../../runtime.ts';
import { removeFileSync } from './remove-files.ts';
import { type KernelLocker, type LockedFile, listedLock, lockFile, probeLock } from './kernel-lock.ts';
import {
  type Claim,
  formatClaim,
  hadKernelLock,
  holderOfClaim,
  isInContainer,
  ownClaim,
  readClaim,
} from './lock-claim.ts';
import { guardClaim } from './lock-guard.ts';
import { answerPings, pingHolder } from './lock-ping.ts';
import {
  earlierSystemFiles,
  foreignSystemOf,
  formatSystem,
  isLocalClaim,
  ownSystem,
  systemFileOf,
} from './lock-system.ts';
import { fileMode } from './permissions.ts';
import { blockFor } from './refusals.ts';

/*
 * The lock of a directory has two parts. The kernel's lock on the file keeps out Apache Kafka and the nodes of other
 * containers. The claim in the file names the holder, and keeps out the processes that cannot take the kernel's lock:
 * earlier versions, and installations that lack the means. The claim of a system whose locks and processes do not
 * show here is never taken over: nothing tells a paused holder from a dead one. Two systems can look like one, so a
 * holder that seems dead is also asked, unless it ran here on a local disk.
 *
 * A dead process's claim is taken over, never removed: the successor links its claim to `<lock>.<token of the dead
 * claim>`, which only one process can do. It then checks that the lock still holds the dead claim, and puts its own
 * there. So if two processes find the same dead claim, one wins and the other finds the lock held.
 */

const ATTEMPTS_MAX = 100;
/** A holder writes its claim just after it has taken the kernel's lock. A refusal waits so long for its name. */
const NAME_WAITS_MAX = 20;
const NAME_WAIT_MS = 10;

/**
 * Throws {@link LockedError} if the lock is held, and `DiskError` if its holder cannot be asked. It leaves the file as
 * it is, also if the holder seems dead.
 */
export function checkLock(path: string, lockers?: readonly KernelLocker[]): void {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const claim = readClaim(path);
    if (claim === undefined) return;
    const state = probeLock(path, lockers);
    if (state === 'held') {
      refuseOrAwaitName(path, attempt);
      continue;
    }
    if (state === 'unavailable') refuseHiddenKafka(path, claim);
    refuseUnlessDead(path, claim, state === 'free');
    if (isSilent(path, claim) && readClaim(path)?.token === claim.token) return;
  }
  throw new LockedError(path, undefined);
}

/** Takes the lock or throws {@link LockedError}. */
export function takeLock(path: string, lockers?: readonly KernelLocker[]): DiskLock {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const claim = readClaim(path);
    const file = lockFile(path, lockers);
    if (file === 'unavailable' && attempt === 0) refuseHiddenKafka(path, claim);
    if (file === 'held') {
      refuseOrAwaitName(path, attempt);
      continue;
    }
    const lock = tryHold(path, file === 'unavailable' ? undefined : file, claim === undefined);
    if (lock !== undefined) return lock;
  }
  throw new LockedError(path, undefined);
}

/** Closes `file` unless it returns the lock. */
function tryHold(path: string, file: LockedFile | undefined, wasMissing: boolean): DiskLock | undefined {
  const own = ownClaim(file !== undefined);
  const lock = lockOf(path, own, file);
  let isHeld = false;
  try {
    const system = ownSystem(path);
    const flush = system.fileSystem !== 'local';
    fs.writeFileSync(systemFileOf(path, own), formatSystem(system), { mode: fileMode(), flush });
    const earlier = earlierSystemFiles(path, own);
    // A description without its claim shows that somebody has removed the lock, possibly under its running holder.
    const mayBeRemoved = earlier.length > 0;
    // A running holder answers a ping by touching the lock file, so the lock file must exist.
    if (mayBeRemoved && wasMissing) fs.appendFileSync(path, '', { mode: fileMode() });
    const found = readClaim(path);
    if (mayBeRemoved && !isRemovedHolderSilent(path, found, wasMissing)) return undefined;
    if (!tryClaim(path, own, found, file?.fd)) return undefined;
    // The file stays open, so other machines would not see the claim until the cache is written back.
    if (file !== undefined && flush) fs.fdatasyncSync(file.fd);
    for (const each of earlier) removeFileSync(each);
    isHeld = true;
    if (system.fileSystem === 'local') return lock;
    const stopGuarding = guardClaim(path, own);
    return {
      release() {
        stopGuarding();
        lock.release();
      },
    };
  } finally {
    if (!isHeld) lock.release();
  }
}

function lockOf(path: string, own: Claim, file: LockedFile | undefined): DiskLock {
  const stopAnswering = answerPings(path);
  let isReleased = false;
  return {
    release() {
      if (isReleased) return;
      isReleased = true;
      stopAnswering();
      try {
        // The file goes first: after the close it may be the lock of another process.
        if (readClaim(path)?.token === own.token) removeFileSync(path);
        removeFileSync(systemFileOf(path, own));
      } finally {
        file?.close();
      }
    },
  };
}

/** Apache Kafka writes no claim, and only the kernel's lock shows that it runs in another container. */
function refuseHiddenKafka(path: string, claim: Claim | undefined): void {
  if (claim?.pid === 0 && isInContainer()) throw new LockedError(path, undefined, 'another container');
}

function refuseOrAwaitName(path: string, attempt: number): void {
  const pid = visibleHolder(path);
  if (pid !== undefined || attempt >= NAME_WAITS_MAX) throw new LockedError(path, pid);
  blockFor(NAME_WAIT_MS);
}

function refuseUnlessDead(path: string, claim: Claim, wasKernelLockFree: boolean, claimPath = path): void {
  const isLockFree = wasKernelLockFree && hadKernelLock(claim);
  const system = foreignSystemOf(path, claim, isLockFree);
  if (system !== undefined) throw new LockedError(claimPath, undefined, system);
  const holder = isLockFree ? 'ended' : holderOfClaim(claim);
  if (holder === 'unknown') throw new LockedError(claimPath, undefined, 'another container');
  if (holder !== 'ended') throw new LockedError(path, holder);
}

/** Throws {@link LockedError} if the holder answers. `false` if the lock changed meanwhile. */
function isSilent(path: string, claim: Claim): boolean {
  const result = claim.pid === 0 || isLocalClaim(path, claim) ? 'silent' : pingHolder(path, claim);
  if (result === 'answered') throw new LockedError(path, undefined);
  return result === 'silent';
}

/** As {@link isSilent}, for a holder whose claim is no longer in the file. */
function isRemovedHolderSilent(path: string, found: Claim | undefined, wasMissing: boolean): boolean {
  if (found === undefined) return false;
  const result = found.pid === 0 ? pingHolder(path, found) : 'silent';
  if (result !== 'answered') return result === 'silent';
  // In a container, an empty file would count as Apache Kafka's.
  if (wasMissing) removeFileSync(path);
  throw new LockedError(path, undefined);
}

/** The id that the holder of the kernel's lock has in this PID namespace. */
function visibleHolder(path: string): number | undefined {
  const claim = readClaim(path);
  const isOfThisSystem = claim !== undefined && foreignSystemOf(path, claim, false) === undefined;
  const holder = listedLock(path)?.pid ?? (isOfThisSystem && holderOfClaim(claim));
  return typeof holder === 'number' ? holder : undefined;
}

/** Replaces `found` by `own`. `false` if the lock changed meanwhile; throws {@link LockedError} if it is held. */
function tryClaim(path: string, own: Claim, found: Claim | undefined, fd: number | undefined): boolean {
  const draft = `${path}.${randomBytes(8).toString('hex')}.tmp`;
  try {
    fs.writeFileSync(draft, formatClaim(own), { flag: 'wx', mode: fileMode() });
    return found === undefined
      ? fd === undefined && tryLink(draft, path)
      : trySucceed(path, draft, found, fd);
  } finally {
    removeFileSync(draft);
  }
}

/** Takes over from a dead claim, or from a file without a claim. */
function trySucceed(path: string, draft: string, dead: Claim, fd: number | undefined): boolean {
  refuseUnlessDead(path, dead, fd !== undefined);
  if (!isSilent(path, dead)) return false;

  // A successor may have died between its two takeover steps. Then its claim is the one to take over.
  const steps = [`${path}.${dead.token}`];
  while (!tryLink(draft, steps.at(-1)!)) {
    const successor = readClaim(steps.at(-1)!);
    if (successor === undefined) return false;
    refuseUnlessDead(path, successor, fd !== undefined, steps.at(-1)!);
    // A power loss can leave these files empty, and all empty files have the same token.
    const next = `${path}.${successor.token}`;
    steps.push(steps.includes(next) ? `${steps.at(-1)}.${successor.token}` : next);
  }
  let isTaken = false;
  try {
    isTaken = readClaim(path)?.token === dead.token && replaceClaim(path, draft, fd);
  } finally {
    for (const step of isTaken ? steps : [steps.at(-1)!]) removeFileSync(step);
  }
  return isTaken;
}

/** `false` if the file that `fd` has locked is no longer at `path`: its last holder removed it after the open. */
function replaceClaim(path: string, draft: string, fd: number | undefined): boolean {
  if (fd === undefined) {
    fs.renameSync(draft, path);
    return true;
  }
  const named = fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  if (named?.ino !== fs.fstatSync(fd, { bigint: true }).ino) return false;
  // The kernel's lock belongs to this file, so the claim is written in place.
  const claim = fs.readFileSync(draft);
  fs.writeSync(fd, claim, 0, claim.length, 0);
  fs.ftruncateSync(fd, claim.length);
  return true;
}

function tryLink(from: string, to: string): boolean {
  try {
    fs.linkSync(from, to);
    return true;
  } catch (error) {
    const { code } = error as DiskError;
    if (code === 'EEXIST') return false;
    // On Windows, FAT answers EISDIR.
    if (!['EPERM', 'ENOTSUP', 'ENOSYS', 'EISDIR'].includes(code ?? '')) throw error;
    return tryCopy(from, to);
  }
}

/** The fallback for file systems without hard links. Also exclusive, but a reader may see the file still empty. */
function tryCopy(from: string, to: string): boolean {
  try {
    fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL);
    return true;
  } catch (error) {
    if ((error as DiskError).code === 'EEXIST') return false;
    throw error;
  }
}
