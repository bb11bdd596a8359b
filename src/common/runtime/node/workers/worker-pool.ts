import { Worker } from 'node:worker_threads';
import type { TaskLocation, TaskReply, TaskRequest } from './worker-task.ts';

/** A worker ends when it has had no task for this long, or at most twice as long. */
export const IDLE_MS = 30_000;

interface Pending {
  readonly request: TaskRequest;
  resolve(output: unknown): void;
  reject(error: unknown): void;
}

interface Member {
  readonly worker: Worker;
  /** The tasks that the worker has got and not answered, by their ids. */
  readonly tasks: Map<number, Pending>;
  /** Whether the worker has answered since the last look for idle workers. */
  hasWorked: boolean;
}

/** Background workers have a lower priority than the event loop; urgent ones have the same. */
export type WorkerPriority = 'background' | 'urgent';

/** Worker threads, started when there is work and no idle one, and ended when they stay idle. */
export class WorkerPool {
  private readonly workersMax: () => number;
  private readonly priority: WorkerPriority;
  private readonly tasksPerWorker: number;
  /** The workers that take tasks, oldest first. A worker leaves before it ends, so it gets no task too late. */
  private readonly members = new Set<Member>();
  /** All threads that have not ended yet. */
  private readonly threads = new Set<Worker>();
  private readonly waiting: Pending[] = [];
  private idleTimer: NodeJS.Timeout | undefined;
  private nextId = 0;
  private closed = false;

  /** With `tasksPerWorker` above 1, a worker finds its next task without waiting for the event loop. */
  constructor(workersMax: () => number, priority: WorkerPriority, tasksPerWorker = 1) {
    this.workersMax = workersMax;
    this.priority = priority;
    this.tasksPerWorker = tasksPerWorker;
  }

  run(location: TaskLocation, input: unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const request = { id: this.nextId++, module: location.module, export: location.export, input };
      this.waiting.push({ request, resolve, reject });
      this.dispatch();
    });
  }

  async close(): Promise<void> {
    this.closed = true;
    clearTimeout(this.idleTimer);
    for (const pending of this.waiting.splice(0)) pending.reject(new Error('the executor is closed'));
    await Promise.all([...this.threads].map(worker => worker.terminate()));
  }

  private dispatch(): void {
    while (this.waiting.length > 0) {
      const member = this.leastBusyMember();
      if (member === undefined) return;
      const { worker, tasks } = member;
      const pending = this.waiting.shift()!;
      if (tasks.size === 0) worker.ref();
      tasks.set(pending.request.id, pending);
      worker.postMessage(pending.request);
    }
  }

  /**
   * The oldest idle worker, so that the others can end; else a new one; else the one with the fewest tasks. Returns
   * `undefined` if none can take a task.
   */
  private leastBusyMember(): Member | undefined {
    let best: Member | undefined;
    let fewest = this.tasksPerWorker;
    for (const member of this.members) {
      if (member.tasks.size >= fewest) continue;
      best = member;
      fewest = member.tasks.size;
    }
    return fewest > 0 && this.members.size < this.workersMax() ? this.startMember() : best;
  }

  private startMember(): Member {
    const worker = new Worker(new URL('./node-executor-worker.js', import.meta.url), {
      workerData: this.priority,
    });
    const tasks = new Map<number, Pending>();
    const member = { worker, tasks, hasWorked: false };
    this.members.add(member);
    this.threads.add(worker);
    this.watchIdleness();
    let failure: unknown;
    worker.on('message', (reply: TaskReply) => {
      const pending = tasks.get(reply.id);
      tasks.delete(reply.id);
      member.hasWorked = true;
      // An idle worker does not keep the process alive.
      if (tasks.size === 0) worker.unref();
      if ('error' in reply) pending?.reject(reply.error);
      else pending?.resolve(reply.output);
      this.dispatch();
    });
    worker.on('error', error => {
      this.members.delete(member);
      failure = error;
    });
    worker.on('exit', code => {
      this.members.delete(member);
      this.threads.delete(worker);
      for (const pending of tasks.values())
        pending.reject(failure ?? new Error(`a worker ended with code ${code} in the middle of a task`));
      if (!this.closed) this.dispatch();
    });
    return member;
  }

  /** One timer serves the whole pool, so a task costs none. */
  private watchIdleness(): void {
    this.idleTimer ??= setTimeout(() => this.endIdleMembers(), IDLE_MS).unref();
  }

  private endIdleMembers(): void {
    this.idleTimer = undefined;
    for (const member of this.members) {
      if (member.tasks.size === 0 && !member.hasWorked) {
        this.members.delete(member);
        void member.worker.terminate();
      }
      member.hasWorked = false;
    }
    if (this.members.size > 0) this.watchIdleness();
  }
}
