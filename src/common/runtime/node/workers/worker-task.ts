import type { ExecutorTask } from '../../runtime.ts';
import { NodeDisk } from '../disk/node-disk.ts';

/* Tasks of worker threads, and the messages to and from a worker. */

/** Where the code of a task is: an export of a module, an `ExecutorTask`, which may give a Promise of its output. */
export interface TaskLocation {
  /** The URL of the module. */
  readonly module: string;
  readonly export: string;
  /** True for a task of milliseconds that a request waits for. Such tasks never queue behind the others. */
  readonly isUrgent?: boolean;
}

/** A message to a worker. */
export interface TaskRequest extends TaskLocation {
  readonly id: number;
  readonly input: unknown;
}

/** The key under which a task's output may list its `ArrayBuffer`s that leave the worker without a copy. */
export const MOVED = Symbol('moved');

/** A worker's reply. */
export interface TaskReply {
  readonly id: number;
  readonly output?: unknown;
  readonly error?: unknown;
}

/** The modules of tasks by their URLs: even a repeated `import()` takes tens of microseconds. */
const modules = new Map<string, Record<string, unknown>>();

/** Runs the task at `location` in this thread. */
export async function runHere(location: TaskLocation, input: unknown): Promise<unknown> {
  const module = modules.get(location.module) ?? ((await import(location.module)) as Record<string, unknown>);
  modules.set(location.module, module);
  const task = module[location.export];
  if (typeof task !== 'function')
    throw new Error(`${location.module} exports no function '${location.export}'`);
  return await (task as ExecutorTask)(input as never, { disk: new NodeDisk() });
}
