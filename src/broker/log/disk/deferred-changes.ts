import { isAtOrBelow } from '../format/log-file-names.ts';

/** One change of a file or of a name, which runs off the event loop. */
export interface DeferredChange {
  readonly kind: 'open' | 'write' | 'truncate' | 'close' | 'rename' | 'remove' | 'makeDirectory';
  readonly path: string;
  /** For `rename`: the new path. */
  readonly to?: string;
  /** For a `write` at position 0: its bytes. */
  readonly content?: Buffer;
  run(): Promise<void>;
}

interface Queue {
  /** The names in the log directory that lead to this queue. A rename adds one. */
  readonly names: string[];
  /** The pending changes, in order. The first one is running. */
  readonly changes: Set<DeferredChange>;
  /** Resolves when the last change has ended. */
  last: Promise<void>;
}

/**
 * The changes in one log directory that the logs have made and the disk has not carried out yet. Each partition
 * directory, and each file beside them, has a queue whose changes run one at a time, in order. A process that is killed
 * therefore leaves a partition in a state that it had a moment earlier. After a failure only files are still closed.
 */
export class DeferredChanges {
  /** Called for the first failure. No caller gets that error, so the log directory must go offline. */
  onFailure: (error: Error) => void = () => {};
  private readonly prefix: string;
  private readonly runInLane: (operation: () => Promise<void>) => Promise<void>;
  private readonly queues = new Map<string, Queue>();
  private failure: Error | undefined;

  constructor(logDir: string, runInLane: (operation: () => Promise<void>) => Promise<void>) {
    this.prefix = `${logDir}/`;
    this.runInLane = runInLane;
  }

  get isEmpty(): boolean {
    return this.queues.size === 0;
  }

  /**
   * Fails the log directory because closing one of its files has reported a lost write. From now on its writes and
   * fsyncs fail. {@link onFailure} is called in a later step, since the caller may be in the middle of another log.
   */
  fail(error: Error): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    void Promise.resolve().then(() => this.onFailure(error));
  }

  throwIfFailed(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /** Whether changes are pending in the queue of `path`. */
  has(path: string): boolean {
    return !this.isEmpty && this.queues.has(this.nameOf(path));
  }

  /** The entry of the log directory that is or contains `path`; empty for the log directory itself. */
  private nameOf(path: string): string {
    const end = path.indexOf('/', this.prefix.length);
    return path.slice(this.prefix.length, end < 0 ? undefined : end);
  }

  add(change: DeferredChange): void {
    const queue: Queue = this.queues.get(this.nameOf(change.path)) ?? {
      names: [],
      changes: new Set(),
      last: Promise.resolve(),
    };
    for (const name of [this.nameOf(change.path), this.nameOf(change.to ?? change.path)]) {
      if (this.queues.has(name)) continue;
      this.queues.set(name, queue);
      queue.names.push(name);
    }
    queue.changes.add(change);
    queue.last = queue.last.then(() => this.run(queue, change));
  }

  private async run(queue: Queue, change: DeferredChange): Promise<void> {
    try {
      if (this.failure === undefined || change.kind === 'close') await this.runInLane(() => change.run());
    } catch (error) {
      if (this.failure !== undefined) return;
      this.failure = error as Error;
      this.onFailure(this.failure);
    } finally {
      queue.changes.delete(change);
      if (queue.changes.size === 0) for (const name of queue.names) this.queues.delete(name);
    }
  }

  /**
   * Resolves when the changes so far in the queue of `path` are done, or all changes if `path` is the log directory.
   * Returns `undefined` if there are none. Rejects if any change has failed.
   */
  done(path: string): Promise<void> | undefined {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    if (this.isEmpty) return undefined;
    const name = this.nameOf(path);
    if (name !== '' && !this.queues.has(name)) return undefined;
    const queues = name === '' ? [...this.queues.values()] : [this.queues.get(name)!];
    return Promise.all(queues.map(queue => queue.last)).then(() => this.throwIfFailed());
  }

  private pendingFor(path: string): DeferredChange[] {
    return [...(this.queues.get(this.nameOf(path))?.changes ?? [])];
  }

  /** The bytes that the last pending write puts at the start of the file at `path`. */
  contentOf(path: string): Buffer | undefined {
    return this.pendingFor(path).findLast(change => change.kind === 'write' && change.path === path)?.content;
  }

  /**
   * The paths at which the disk may now have the file that `change` is going to use. There are two while a rename of
   * the file is running: the first one is right if it exists, else the second one.
   */
  pathsBefore(change: DeferredChange): string[] {
    const pending = this.pendingFor(change.path);
    let { path } = change;
    for (let slot = pending.indexOf(change) - 1; slot >= 0; slot--) {
      const { path: from, to } = pending[slot]!;
      if (to === undefined || !isAtOrBelow(path, to)) continue;
      const earlier = from + path.slice(to.length);
      if (slot === 0) return [earlier, path];
      path = earlier;
    }
    return [path];
  }
}
