import type { Executor } from '../../runtime.ts';
import type { WorkerCounts } from './worker-counts.ts';
import { WorkerPool } from './worker-pool.ts';
import { runHere, type TaskLocation } from './worker-task.ts';

/** An urgent worker needs this many tasks to stay busy while the event loop handles a turn. */
const TASKS_PER_URGENT_WORKER = 3;

/**
 * Runs tasks in two pools of worker threads: one for urgent tasks, and one for all others, which may take seconds. The
 * tasks are fixed when the executor is made: a name can never become the path of a module. One more worker runs all
 * transfers at once.
 *
 * Run from TypeScript sources (tests), tasks run in this thread.
 */
export class NodeExecutor implements Executor {
  private readonly tasks: ReadonlyMap<string, TaskLocation>;
  private readonly counts: () => WorkerCounts;
  private readonly background = new WorkerPool(() => this.counts().background, 'background');
  private readonly urgent = new WorkerPool(() => this.urgentWorkers, 'urgent', TASKS_PER_URGENT_WORKER);
  /** Urgent, because consumers wait for downloads, and a permit to change a store needs a recent answer of it. */
  private readonly transfers = new WorkerPool(() => 1, 'urgent', Number.POSITIVE_INFINITY);
  private readonly runsHere = import.meta.url.endsWith('.ts');
  private closed = false;

  /** `countsOf` is called once, when the counts are first needed: most commands start no worker. */
  constructor(tasks: ReadonlyMap<string, TaskLocation>, countsOf: () => WorkerCounts) {
    this.tasks = tasks;
    let counts: WorkerCounts | undefined;
    this.counts = () => (counts ??= countsOf());
  }

  get parallelTasks(): number {
    return this.counts().urgent * TASKS_PER_URGENT_WORKER;
  }

  get threadsMax(): number {
    return this.counts().background + this.urgentWorkers;
  }

  private get urgentWorkers(): number {
    return Math.max(1, this.counts().urgent);
  }

  run(task: string, input: unknown): Promise<unknown> {
    const location = this.tasks.get(task);
    if (location === undefined) return Promise.reject(new Error(`no task '${task}' is registered`));
    return this.runIn(location.isUrgent === true ? this.urgent : this.background, location, input);
  }

  /** Runs a task that mostly waits for the network. */
  runTransfer(location: TaskLocation, input: unknown): Promise<unknown> {
    return this.runIn(this.transfers, location, input);
  }

  async close(): Promise<void> {
    this.closed = true;
    await Promise.all([this.background.close(), this.urgent.close(), this.transfers.close()]);
  }

  private runIn(pool: WorkerPool, location: TaskLocation, input: unknown): Promise<unknown> {
    if (this.closed) return Promise.reject(new Error('the executor is closed'));
    return this.runsHere ? runHere(location, input) : pool.run(location, input);
  }
}
