import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname, release } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { type FileSystemKind, fileSystemKindOf } from './file-system-kind.ts';
import { bootOf, type Claim, isInContainer, ownBoot, readIfPresent } from './lock-claim.ts';

/*
 * Two systems can share a folder without sharing its locks, as Docker Desktop's containers and their host do. So before
 * a process makes a claim, it describes its system in `<lock>.<token>.system`:
 *
 *     platform | kind of the file system | machine | host name
 *
 * This is a file of its own because earlier versions take a lock with a second line for free.
 */

export interface LockSystem {
  readonly platform: string;
  readonly fileSystem: FileSystemKind;
  /** An id that outlasts a reboot, or {@link NO_MACHINE}. */
  readonly machine: string;
  /** Only for messages. */
  readonly host: string;
}

const NO_MACHINE = '-';
const SYSTEM_LINE = /^(\w{1,16}) (local|network|guest|unknown) ([\w-]{1,64}) ([\w.-]{0,255})\n/;
const PLATFORM_NAMES = new Map(Object.entries({ linux: 'Linux', darwin: 'macOS', win32: 'Windows' }));
/** The kernels of Docker Desktop, WSL and OrbStack, which run all containers of a user in one virtual machine. */
const DESKTOP_KERNELS = /linuxkit|microsoft|orbstack/i;

export function ownSystem(lockPath: string): LockSystem {
  const fileSystem = fileSystemKindOf(dirname(lockPath));
  const name = machineName(fileSystem);
  const machine = name ? createHash('sha256').update(name).digest('hex').slice(0, 16) : NO_MACHINE;
  return { platform: process.platform, fileSystem, machine, host: hostname().replace(/[^\w.-]/g, '_') };
}

function machineName(fileSystem: FileSystemKind): string | undefined {
  // Containers on different machines can have the same name, and the machine id of their image.
  if (isInContainer())
    return fileSystem === 'guest' ? (DESKTOP_KERNELS.exec(release())?.[0] ?? hostname()) : undefined;
  try {
    return `${hostname()} ${process.platform === 'linux' ? fs.readFileSync('/etc/machine-id', 'latin1') : ''}`;
  } catch {
    return hostname();
  }
}

export function systemFileOf(lockPath: string, { token }: Claim): string {
  return `${lockPath}.${token}.system`;
}

export function formatSystem({ platform, fileSystem, machine, host }: LockSystem): string {
  return `${platform} ${fileSystem} ${machine} ${host}\n`;
}

/** The paths of the descriptions that the holders before `own` have left. */
export function earlierSystemFiles(lockPath: string, own: Claim): string[] {
  return fs.readdirSync(dirname(lockPath)).flatMap(name => {
    const [, lock, token] = /^(.+)\.([0-9a-f]{16})\.system$/.exec(name) ?? [];
    return lock === basename(lockPath) && token !== own.token ? [join(dirname(lockPath), name)] : [];
  });
}

/**
 * Names the system of a claim whose holder could run there unnoticed. `undefined` if the claim can be judged here:
 * it is from this kernel, from one that no longer has the directory, or from one that shares its locks with this one.
 * `isLockFree`: the holder had the kernel's lock, and this process has found that free.
 */
export function foreignSystemOf(lockPath: string, claim: Claim, isLockFree: boolean): string | undefined {
  if (claim.pid === 0) return undefined;
  const theirs = readSystem(systemFileOf(lockPath, claim));
  const boot = bootOf(claim.startTime);
  const name = nameOf(theirs, boot !== undefined);
  if ((boot === undefined) !== (ownBoot() === undefined)) return name;
  if (theirs !== undefined && theirs.platform !== process.platform) return name;
  if (boot !== undefined && boot === ownBoot()) return undefined;

  // Outside Linux an earlier version's claim shows nothing of its system, and its node must remain stoppable.
  if (theirs === undefined && boot === undefined) return undefined;
  const ours = ownSystem(lockPath);
  if (ours.machine !== NO_MACHINE && theirs?.machine === ours.machine) return undefined;
  const excludesHolder = ({ fileSystem }: LockSystem): boolean =>
    fileSystem === 'local' || (fileSystem === 'network' && isLockFree);
  return excludesHolder(ours) && (theirs === undefined || excludesHolder(theirs)) ? undefined : name;
}

/** Whether the claim was made on this machine and on a local disk, so that a live holder would show here. */
export function isLocalClaim(lockPath: string, claim: Claim): boolean {
  const boot = bootOf(claim.startTime);
  const ours = ownSystem(lockPath);
  const theirs = readSystem(systemFileOf(lockPath, claim));
  const isSameMachine = ours.machine !== NO_MACHINE && theirs?.machine === ours.machine;
  const isSame = isSameMachine || (boot !== undefined && boot === ownBoot());
  return isSame && ours.fileSystem === 'local' && (theirs === undefined || theirs.fileSystem === 'local');
}

/** `undefined` if an earlier version made the claim, or a power loss has corrupted the file. */
function readSystem(path: string): LockSystem | undefined {
  const [, platform, fileSystem, machine, host] = SYSTEM_LINE.exec(readIfPresent(path) ?? '') ?? [];
  if (platform === undefined) return undefined;
  return { platform, fileSystem: fileSystem as FileSystemKind, machine: machine!, host: host! };
}

function nameOf(system: LockSystem | undefined, isLinux: boolean): string {
  if (system === undefined) return isLinux ? 'a Linux system' : 'a macOS or Windows system';
  return `the ${PLATFORM_NAMES.get(system.platform) ?? system.platform} system "${system.host}"`;
}
