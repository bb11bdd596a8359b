import { Worker } from 'node:worker_threads';
import type { TaskLocation, TaskReply, TaskRequest } from './worker-task.ts';

interface Pending {
  readonly request: TaskRequest;
  resolve(output: unknown): void;
  reject(error: unknown): void;
}

/** Background workers have a lower priority than the event loop; urgent ones have the same. */
export type WorkerPriority = 'background' | 'urgent';

/** Worker threads, started when there is work and no idle one. */
export class WorkerPool {
  private readonly workersMax: number;
  private readonly priority: WorkerPriority;
  private readonly tasksPerWorker: number;
  /** The tasks that each worker has got and not answered, by their ids. */
  private readonly workers = new Map<Worker, Map<number, Pending>>();
  private readonly waiting: Pending[] = [];
  private nextId = 0;
  private closed = false;

  /** With `tasksPerWorker` above 1, a worker finds its next task without waiting for the event loop. */
  constructor(workersMax: number, priority: WorkerPriority, tasksPerWorker = 1) {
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
    for (const pending of this.waiting.splice(0)) pending.reject(new Error('the executor is closed'));
    await Promise.all([...this.workers.keys()].map(worker => worker.terminate()));
  }

  private dispatch(): void {
    while (this.waiting.length > 0) {
      const worker = this.leastBusyWorker();
      if (worker === undefined) return;
      const tasks = this.workers.get(worker)!;
      const pending = this.waiting.shift()!;
      if (tasks.size === 0) worker.ref();
      tasks.set(pending.request.id, pending);
      worker.postMessage(pending.request);
    }
  }

  /** An idle worker, else a new one, else the one with the fewest tasks; `undefined` if none can take a task. */
  private leastBusyWorker(): Worker | undefined {
    let best: Worker | undefined;
    let fewest = this.tasksPerWorker;
    for (const [worker, { size }] of this.workers) {
      if (size >= fewest) continue;
      best = worker;
      fewest = size;
    }
    return fewest > 0 && this.workers.size < this.workersMax ? this.startWorker() : best;
  }

  private startWorker(): Worker {
    const worker = new Worker(new URL('./node-executor-worker.js', import.meta.url), {
      workerData: this.priority,
    });
    const tasks = new Map<number, Pending>();
    this.workers.set(worker, tasks);
    let failure: unknown;
    worker.on('message', (reply: TaskReply) => {
      const pending = tasks.get(reply.id);
      tasks.delete(reply.id);
      // An idle worker does not keep the process alive.
      if (tasks.size === 0) worker.unref();
      if ('error' in reply) pending?.reject(reply.error);
      else pending?.resolve(reply.output);
      this.dispatch();
    });
    worker.on('error', error => {
      failure = error;
    });
    worker.on('exit', code => {
      this.workers.delete(worker);
      for (const pending of tasks.values())
        pending.reject(failure ?? new Error(`a worker ended with code ${code} in the middle of a task`));
      if (!this.closed) this.dispatch();
    });
    return worker;
  }
}
