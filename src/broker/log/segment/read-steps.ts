import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { FileInLane } from '../disk/file-in-lane.ts';
import { DiskBytes } from './disk-bytes.ts';

/** One read of a file: `length` bytes at `position` into the start of `target`. */
export interface ReadStep {
  readonly file: DiskFile;
  readonly target: Buffer;
  readonly length: number;
  readonly position: number;
}

/**
 * A generator that yields each read it needs and is resumed with the number of bytes read. The same code can thus run
 * without interruption ({@link runNow}) or off the event loop ({@link runInTurns}).
 */
export type ReadSteps<T> = Generator<ReadStep, T, number>;

/** Calls `check` after each read of `steps`, also after a failed one. If it throws, the steps end with its error. */
export function* checkedSteps<T>(steps: ReadSteps<T>, check: () => void): ReadSteps<T> {
  try {
    let step = steps.next();
    while (step.done !== true) {
      let resume: () => typeof step;
      try {
        const count = yield step.value;
        resume = () => steps.next(count);
      } catch (error) {
        resume = () => steps.throw(error);
      }
      check();
      step = resume();
    }
    return step.value;
  } finally {
    steps.return(undefined as T);
  }
}

/** Runs all reads on the event loop. */
export function runNow<T>(steps: ReadSteps<T>): T {
  let step = steps.next();
  while (step.done !== true) step = readNow(steps, step.value);
  return step.value;
}

/**
 * The bytes that may be read on the event loop. From the page cache that takes 0.1 ms, less than a read in another
 * thread.
 */
const READ_NOW_BYTES = 96 * 1024;

/**
 * Runs the first reads, up to `nowBytes` in total, on the event loop, and all others off it; on a slow disk all reads. Returns a promise if
 * any read runs off the loop. Between two reads the state of the log can change.
 */
export function runInTurns<T>(steps: ReadSteps<T>, nowBytes = READ_NOW_BYTES): T | Promise<T> {
  let bytes = 0;
  let step = steps.next();
  while (step.done !== true) {
    bytes += step.value.length;
    const { file } = step.value;
    if (bytes > nowBytes || (file instanceof FileInLane && file.diskState.defers))
      return runAside(steps, step.value);
    step = readNow(steps, step.value);
  }
  return step.value;
}

async function runAside<T>(steps: ReadSteps<T>, first: ReadStep): Promise<T> {
  for (let read = first; ; ) {
    let count: number;
    try {
      count = await DiskBytes.readUpToAsync(read.file, read.target, read.length, read.position);
    } catch (error) {
      const step = steps.throw(error);
      if (step.done === true) return step.value;
      read = step.value;
      continue;
    }
    const step = steps.next(count);
    if (step.done === true) return step.value;
    read = step.value;
  }
}

/** A disk error is thrown inside the generator, where it yielded the read. */
function readNow<T>(steps: ReadSteps<T>, read: ReadStep): IteratorResult<ReadStep, T> {
  let count: number;
  try {
    count = DiskBytes.readUpTo(read.file, read.target, read.length, read.position);
  } catch (error) {
    return steps.throw(error);
  }
  return steps.next(count);
}
