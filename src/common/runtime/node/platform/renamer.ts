import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import type { DiskLock } from '../../runtime.ts';
import { isRefusal, outlastRefusals, outlastRefusalsSync } from './refusals.ts';
import { removeFileSync } from './remove-files.ts';

/** The system's calls. Tests put the rules of another file system here. */
interface RenameCalls {
  renameSync(from: string, to: string): void;
  rename(from: string, to: string): Promise<void>;
}

const SYSTEM: RenameCalls = {
  renameSync: (from, to) => fs.renameSync(from, to),
  rename: (from, to) => fs.promises.rename(from, to),
};

/** The contents of a journal. `aside` is the new name of a replaced file; a directory has none. */
type Steps = readonly [from: string, to: string, aside?: string];

/**
 * Renames as POSIX does, on any file system. NTFS neither renames a directory that has an open file, nor replaces an
 * open file. A broker needs both while reads are in progress. But NTFS does move the open file itself, so a refused
 * rename is made in steps:
 *
 *     directory: create `to`, move each entry, remove `from`
 *     file:      move `to` aside, move `from` to `to`
 *
 * The last step commits the rename. A journal beside the directory's lock names the steps, and the next holder of that
 * lock undoes a rename that a crash has interrupted. Outside of locked directories, a refused rename is only retried.
 */
export class Renamer {
  private readonly calls: RenameCalls;
  /** The path of the journal for each lock that is held. */
  private readonly journals = new Map<DiskLock, string>();

  constructor(calls = SYSTEM) {
    this.calls = calls;
  }

  /** Recovers the directory of a lock that was just taken, and allows steps in it until the result is released. */
  under(lockPath: string, lock: DiskLock): DiskLock {
    const journal = resolve(`${lockPath}.rename`);
    const release = (): void => {
      this.journals.delete(lock);
      lock.release();
    };
    try {
      this.settle(journal);
    } catch (error) {
      release();
      throw error;
    }
    this.journals.set(lock, journal);
    return { release };
  }

  renameSync(from: string, to: string): void {
    outlastRefusalsSync(isRetry => (isRetry ? this.retry(from, to) : this.calls.renameSync(from, to)));
  }

  /** Retries run on the event loop, so that no other change comes between their steps. */
  rename(from: string, to: string): Promise<void> {
    return outlastRefusals(isRetry => (isRetry ? this.retry(from, to) : this.calls.rename(from, to)));
  }

  private retry(from: string, to: string): void {
    const journal = [...this.journals.values()].find(each => isBeside(each, from) && isBeside(each, to));
    // An earlier attempt may have been refused its undoing, or only the removal of its journal.
    if (journal !== undefined && this.settle(journal) === resolve(from)) return;
    try {
      this.calls.renameSync(from, to);
    } catch (error) {
      if (journal === undefined || !isRefusal(error)) throw error;
      const [source, target] = [statOf(from), statOf(to)];
      if (source?.isDirectory() && target === undefined) this.inSteps(journal, [from, to]);
      else if (source?.isFile() && target?.isFile())
        this.inSteps(journal, [from, to, `${journal}.${randomBytes(8).toString('hex')}`]);
      else throw error;
    }
  }

  private inSteps(journal: string, steps: Steps): void {
    const [from, to, aside] = steps;
    const names = steps.map(path => relative(dirname(journal), path!).replaceAll(sep, '/'));
    fs.writeFileSync(journal, JSON.stringify(names), { flush: true });
    try {
      if (aside === undefined) {
        fs.mkdirSync(to);
        this.dissolve(from, to);
      } else {
        this.calls.renameSync(to, aside);
        this.calls.renameSync(from, to);
      }
    } finally {
      this.settle(journal);
    }
  }

  /** Undoes the steps of a journal unless the last one was made, and removes it. Returns `from` if the rename stands. */
  private settle(journal: string): string | undefined {
    if (statOf(journal) === undefined) return undefined;
    const steps = readSteps(journal);
    const isCommitted = steps !== undefined && !statOf(steps[0]) && statOf(steps[1]) !== undefined;
    if (steps !== undefined && !isCommitted) this.undo(steps);
    else if (steps?.[2] !== undefined) removeFileSync(steps[2]);
    removeFileSync(journal);
    return isCommitted ? steps[0] : undefined;
  }

  private undo([from, to, aside]: Steps): void {
    if (aside === undefined) {
      if (statOf(to)) this.dissolve(to, from);
    } else if (statOf(aside)) this.move(aside, to);
  }

  /** Moves all entries of a directory into another one, and removes it. */
  private dissolve(directory: string, into: string): void {
    for (const name of fs.readdirSync(directory)) this.move(join(directory, name), join(into, name));
    fs.rmdirSync(directory);
  }

  /** Never replaces a file: either of the two may hold the only copy of its records. */
  private move(from: string, to: string): void {
    if (statOf(to)) {
      const message = `EEXIST: an interrupted rename has left both '${from}' and '${to}'. Move one of them out of the log directory`;
      throw Object.assign(new Error(message), { code: 'EEXIST', syscall: 'rename' });
    }
    this.calls.renameSync(from, to);
  }
}

/** `undefined` for an incomplete journal: no step is made before the journal is on the disk. */
function readSteps(journal: string): Steps | undefined {
  const text = fs.readFileSync(journal, 'utf8');
  try {
    const paths = (JSON.parse(text) as string[]).map(name => join(dirname(journal), name));
    return paths.length >= 2 && paths.every(path => isBeside(journal, path))
      ? (paths as [string, string])
      : undefined;
  } catch {
    return undefined;
  }
}

/** Whether `path` is inside the directory of `journal`. */
function isBeside(journal: string, path: string): boolean {
  return resolve(path).startsWith(join(dirname(journal), sep));
}

function statOf(path: string): fs.Stats | undefined {
  return fs.lstatSync(path, { throwIfNoEntry: false });
}
