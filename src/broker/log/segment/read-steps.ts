import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { FileInLane } from '../disk/file-in-lane.ts';
import { readUpTo, readUpToAsync } from './disk-bytes.ts';

/** One read of a file: `length` bytes at `position` into the start of `target`. */
export interface ReadStep {
  readonly file: DiskFile;
  readonly target: Buffer;
  readonly length: number;
  readonly position: number;
}

/**
 * A wait for work that several readers share, such as the rebuild of an index. The function starts that work if
 * necessary, and returns a promise unless it is done. {@link runNow} cannot wait, and skips the step.
 */
export type WaitStep = () => Promise<void> | undefined;

/**
 * A generator that yields each read it needs and is resumed with the number of bytes read. The same code can thus run
 * without interruption ({@link runNow}) or off the event loop ({@link runInTurns}). The error of a step is thrown
 * inside the generator.
 */
export type ReadSteps<T> = Generator<ReadStep | WaitStep, T, number>;

/** Calls `check` after each read of `steps`, also after a failed one. If it throws, the steps end with its error. */
export function* checkedSteps<T>(steps: ReadSteps<T>, check: () => void): ReadSteps<T> {
  try {
    let step = steps.next();
    while (step.done !== true) {
      let goOn: () => typeof step;
      try {
        const count = yield step.value;
        goOn = () => steps.next(count);
      } catch (error) {
        goOn = () => steps.throw(error);
      }
      check();
      step = goOn();
    }
    return step.value;
  } finally {
    steps.return(undefined as T);
  }
}

/** Asynchronous work as a step. Only for {@link runInTurns}. */
export function* awaited<T>(work: () => Promise<T>): ReadSteps<T> {
  let result!: T;
  yield async () => {
    result = await work();
  };
  return result;
}

/** Runs all reads on the event loop. Only for steps that read a bounded amount. */
export function runNow<T>(steps: ReadSteps<T>): T {
  let step = steps.next();
  while (step.done !== true) {
    const { value } = step;
    step = typeof value === 'function' ? steps.next(0) : resume(steps, () => readNow(value));
  }
  return step.value;
}

/**
 * The bytes that one caller may read on the event loop. From the page cache that takes 0.1 ms, less than a read in
 * another thread.
 */
const READ_NOW_BYTES = 96 * 1024;

/**
 * Runs the first reads on the event loop: up to `nowBytes`, and while their log directory has a `ReadAllowance` left.
 * Runs all others off it, and returns a promise then. Between two steps the state of the log can change.
 */
export function runInTurns<T>(steps: ReadSteps<T>, nowBytes = READ_NOW_BYTES): T | Promise<T> {
  const step = runQuickSteps(steps, nowBytes);
  return step.done === true ? step.value : runAside(steps, step.value);
}

/** As {@link runInTurns}, but ends the steps and returns `undefined` in place of a promise. */
export function runIfQuick<T>(steps: ReadSteps<T | undefined>): T | undefined {
  const step = runQuickSteps(steps, READ_NOW_BYTES);
  if (step.done === true) return step.value;
  steps.return(undefined);
  return undefined;
}

/** Returns the end of `steps`, or the first step that must not run on the event loop. */
function runQuickSteps<T>(steps: ReadSteps<T>, nowBytes: number): IteratorResult<ReadStep | WaitStep, T> {
  let bytes = 0;
  let step = steps.next();
  while (step.done !== true) {
    const { value } = step;
    if (typeof value === 'function') {
      let work: Promise<void> | undefined;
      try {
        work = value();
      } catch (error) {
        step = steps.throw(error);
        continue;
      }
      if (work !== undefined) return { value: () => work };
      step = steps.next(0);
      continue;
    }
    const { file, length } = value;
    bytes += length;
    if (bytes > nowBytes) break;
    if (!(file instanceof FileInLane)) step = resume(steps, () => readNow(value));
    else if (file.diskState.defers || !file.readAllowance.covers(length)) break;
    else step = resume(steps, () => file.readAllowance.spend(() => readNow(value)));
  }
  return step;
}

async function runAside<T>(steps: ReadSteps<T>, first: ReadStep | WaitStep): Promise<T> {
  let step: IteratorResult<ReadStep | WaitStep, T> = { value: first };
  while (step.done !== true) {
    const value: ReadStep | WaitStep = step.value;
    let count = 0;
    try {
      if (typeof value === 'function') await value();
      else count = await readUpToAsync(value.file, value.target, value.length, value.position);
    } catch (error) {
      step = steps.throw(error);
      continue;
    }
    step = steps.next(count);
  }
  return step.value;
}

function readNow({ file, target, length, position }: ReadStep): number {
  return readUpTo(file, target, length, position);
}

function resume<T>(steps: ReadSteps<T>, read: () => number): IteratorResult<ReadStep | WaitStep, T> {
  let count: number;
  try {
    count = read();
  } catch (error) {
    return steps.throw(error);
  }
  return steps.next(count);
}
