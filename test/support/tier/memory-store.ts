import type { Timers } from '../../../src/common/runtime/runtime.ts';
import {
  type ObjectSource,
  type ObjectStore,
  type StoredObject,
  StoreError,
  type StoreFailure,
} from '../../../src/broker/tiered/store/object-store.ts';

export type StoreOperation = 'put' | 'get' | 'readRange' | 'list' | 'remove' | 'removeAll';

export interface StoreRequest {
  readonly operation: StoreOperation;
  /** The key, the prefix, or the first of the keys. */
  readonly key: string;
}

/** What goes wrong with one request, in this order. */
export interface StoreFault {
  /** The request waits for this promise. */
  readonly until?: Promise<unknown>;
  /** The request takes this long. The store needs timers for it. */
  readonly delayMs?: number;
  /** The request fails, and has no effect. */
  readonly fail?: StoreFailure;
  /** The request takes effect, and fails as `unavailable`. */
  readonly loseAnswer?: boolean;
}

/**
 * A bucket in memory, with faults. It is an {@link ObjectStore} itself, and `close()` fails only the requests that run.
 * Brokers that share it each get their own {@link connect}: `{ ...runtime, objectStore: () => bucket.connect() }`.
 */
export class MemoryStore implements ObjectStore {
  readonly name = 'memory://bucket';
  readonly objects: Map<string, Buffer>;
  /** Every request so far, also those of connections. */
  readonly requests: StoreRequest[];
  /** Decides the fault of each request, also of connections that have no fault of their own for it. */
  fault: (request: StoreRequest, uploadBytes?: number) => StoreFault | undefined = () => undefined;
  private readonly timers: Timers | undefined;
  private readonly bucket: MemoryStore | undefined;
  private readonly running = new Set<() => void>();
  private isClosed = false;

  constructor(timers?: Timers, bucket?: MemoryStore) {
    this.timers = timers;
    this.bucket = bucket;
    this.objects = bucket?.objects ?? new Map();
    this.requests = bucket?.requests ?? [];
  }

  /** A client of the same bucket, which stays closed after `close()`. With a node's `timers`, delays die with the node. */
  connect(timers = this.timers): MemoryStore {
    return new MemoryStore(timers, this);
  }

  count(operation?: StoreOperation): number {
    return this.requests.filter(each => operation === undefined || each.operation === operation).length;
  }

  keys(prefix = ''): string[] {
    return [...this.objects.keys()].filter(key => key.startsWith(prefix)).sort();
  }

  /** Inverts one byte of an object. */
  corrupt(key: string, position: number): void {
    const bytes = this.objects.get(key)!;
    bytes[position] = bytes[position]! ^ 0xff;
  }

  /** Holds the requests that match until the returned function is called. */
  hold(matches: (request: StoreRequest) => boolean = () => true): () => void {
    const before = this.fault;
    let release = (): void => {};
    const until = new Promise<void>(resolve => {
      release = resolve;
    });
    this.fault = request => (matches(request) ? { ...before(request), until } : before(request));
    return release;
  }

  async put(key: string, content: Buffer | ObjectSource): Promise<void> {
    const bytes = Buffer.isBuffer(content) ? Buffer.from(content) : Buffer.alloc(content.sizeInBytes);
    if (!Buffer.isBuffer(content)) await content.read(bytes, 0);
    await this.request('put', key, () => this.objects.set(key, bytes), bytes.length);
  }

  get(key: string, maxBytes: number): Promise<Buffer> {
    return this.request('get', key, () => {
      const bytes = this.existing('get', key);
      if (bytes.length > maxBytes) throw this.error('corrupt', 'get', key);
      return Buffer.from(bytes);
    });
  }

  readRange(key: string, position: number, target: Buffer): Promise<void> {
    return this.request('readRange', key, () => {
      const bytes = this.existing('readRange', key);
      if (position + target.length > bytes.length) throw this.error('corrupt', 'readRange', key);
      bytes.copy(target, 0, position, position + target.length);
    });
  }

  list(prefix: string): Promise<StoredObject[]> {
    return this.request('list', prefix, () =>
      this.keys(prefix).map(key => ({ key, sizeInBytes: this.objects.get(key)!.length })),
    );
  }

  remove(keys: readonly string[]): Promise<void> {
    return this.request('remove', keys[0] ?? '', () => {
      for (const key of keys) this.objects.delete(key);
    });
  }

  async removeAll(prefix: string): Promise<void> {
    if (!prefix.endsWith('/')) throw new RangeError(`the prefix '${prefix}' does not end with a slash`);
    await this.request('removeAll', prefix, () => {
      for (const key of this.keys(prefix)) this.objects.delete(key);
    });
  }

  close(): void {
    this.isClosed = this.bucket !== undefined;
    for (const abort of this.running) abort();
  }

  private async request<T>(
    operation: StoreOperation,
    key: string,
    effect: () => T,
    uploadBytes = 0,
  ): Promise<T> {
    if (this.isClosed) throw this.error('unavailable', operation, key);
    const request = { operation, key };
    this.requests.push(request);
    const { until, delayMs, fail, loseAnswer } =
      this.fault(request, uploadBytes) ?? this.bucket?.fault(request) ?? {};
    if (until !== undefined) await this.wait(request, done => void until.then(done));
    if (delayMs !== undefined) await this.wait(request, done => this.timers!.after(delayMs, done));
    if (fail !== undefined) throw this.error(fail, operation, key);
    const result = effect();
    if (loseAnswer) throw this.error('unavailable', operation, key);
    return result;
  }

  private wait({ operation, key }: StoreRequest, start: (done: () => void) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        this.running.delete(abort);
        reject(this.error('unavailable', operation, key));
      };
      this.running.add(abort);
      start(() => {
        this.running.delete(abort);
        resolve();
      });
    });
  }

  private existing(operation: StoreOperation, key: string): Buffer {
    const bytes = this.objects.get(key);
    if (bytes === undefined) throw this.error('not-found', operation, key);
    return bytes;
  }

  private error(failure: StoreFailure, operation: StoreOperation, key: string): StoreError {
    return new StoreError(failure, `Cannot ${operation} ${this.name}/${key}: ${failure}`);
  }
}
