import { Worker } from 'node:worker_threads';
import type { TaskLocation, TaskReply, TaskRequest } from './worker-task.ts';

interface Pending {
  readonly request: TaskRequest;
  resolve(output: unknown): void;
  reject(error: unknown): void;
}

/** Background workers have a lower priority than the event loop; urgent ones have the same. */
export type WorkerPriority = 'background' | 'urgent';

/** Worker threads, started when there is work and no idle one, each with one task at a time. */
export class WorkerPool {
  private readonly workersMax: number;
  private readonly priority: WorkerPriority;
  private readonly idle: Worker[] = [];
  private readonly busy = new Map<Worker, Pending>();
  private readonly waiting: Pending[] = [];
  private nextId = 0;
  private closed = false;

  constructor(workersMax: number, priority: WorkerPriority) {
    this.workersMax = workersMax;
    this.priority = priority;
  }

  run(location: TaskLocation, input: unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ request: { ...location, id: this.nextId++, input }, resolve, reject });
      this.dispatch();
    });
  }

  async close(): Promise<void> {
    this.closed = true;
    for (const pending of this.waiting.splice(0)) pending.reject(new Error('the executor is closed'));
    await Promise.all([...this.idle, ...this.busy.keys()].map(worker => worker.terminate()));
  }

  private dispatch(): void {
    while (this.waiting.length > 0) {
      const worker = this.idle.pop() ?? this.startWorker();
      if (worker === undefined) return;
      const pending = this.waiting.shift()!;
      this.busy.set(worker, pending);
      worker.ref();
      worker.postMessage(pending.request);
    }
  }

  private startWorker(): Worker | undefined {
    if (this.busy.size + this.idle.length >= this.workersMax) return undefined;
    const worker = new Worker(new URL('./node-executor-worker.js', import.meta.url), {
      workerData: this.priority,
    });
    let failure: unknown;
    worker.on('message', (reply: TaskReply) => {
      const pending = this.busy.get(worker);
      this.busy.delete(worker);
      this.idle.push(worker);
      // An idle worker does not keep the process alive.
      worker.unref();
      if ('error' in reply) pending?.reject(reply.error);
      else pending?.resolve(reply.output);
      this.dispatch();
    });
    worker.on('error', error => {
      failure = error;
    });
    worker.on('exit', code => {
      const pending = this.busy.get(worker);
      this.busy.delete(worker);
      const at = this.idle.indexOf(worker);
      if (at >= 0) this.idle.splice(at, 1);
      pending?.reject(failure ?? new Error(`a worker ended with code ${code} in the middle of a task`));
      if (!this.closed) this.dispatch();
    });
    return worker;
  }
}
