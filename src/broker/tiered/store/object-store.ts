/** Why an operation of a store has failed. */
export type StoreFailure = 'not-found' | 'no-bucket' | 'credentials' | 'denied' | 'corrupt' | 'unavailable';

export const STORE_FULL =
  'the store is full. Give it more space, or delete a large topic. With a backup, then run odradek cluster purge-topic';

/** The message names the operation, the object and the store, and never a secret. */
export class StoreError extends Error {
  readonly failure: StoreFailure;

  constructor(failure: StoreFailure, message: string) {
    super(message);
    this.name = 'StoreError';
    this.failure = failure;
  }
}

/** The store works without the right that is missing. The message says what is lost. */
export class OptionalRightError extends StoreError {
  constructor(message: string) {
    super('denied', message);
  }
}

/** The content of an upload that is too large for memory. */
export interface ObjectSource {
  readonly sizeInBytes: number;
  /** Fills `target` with the bytes from `position` on. A store may ask for the same bytes again. */
  read(target: Buffer, position: number): Promise<void>;
}

export interface StoredObject {
  readonly key: string;
  readonly sizeInBytes: number;
}

/**
 * A bucket or a directory. Keys have `/` between their parts. An object appears whole or not at all, and is durable
 * when `put` resolves. An operation that makes no progress for some time fails. All reject with {@link StoreError}.
 */
export interface ObjectStore {
  /** For messages: `s3://bucket` or the path of the directory. */
  readonly name: string;
  /** Creates or replaces an object. The caller must not change a `Buffer` afterwards. */
  put(key: string, content: Buffer | ObjectSource): Promise<void>;
  /** Returns a whole object. An object with more than `maxBytes` counts as corrupt. */
  get(key: string, maxBytes: number): Promise<Buffer>;
  /** Fills `target` with the bytes from `position` on, and never writes to it after the promise has settled. */
  readRange(key: string, position: number, target: Buffer): Promise<void>;
  /** The objects whose keys start with `prefix`, sorted by key. */
  list(prefix: string): Promise<StoredObject[]>;
  /** Removes objects, and what unfinished uploads to these keys have left. A missing object is no error. */
  remove(keys: readonly string[]): Promise<void>;
  /** Removes all objects and unfinished uploads whose keys start with `prefix`, which must end with `/`. */
  removeAll(prefix: string): Promise<void>;
  /**
   * Starts an upload in parts, aborts it and lists such uploads, to test the rights. May reject with {@link
   * OptionalRightError}. Left out if the store has no such uploads.
   */
  tryUnfinishedUpload?(key: string): Promise<void>;
  /** Makes running operations fail, and closes the connections. */
  close(): void;
}
