import type { ElasticPart } from './memory-part.ts';

/** No response is made smaller than this. Socket buffers usually take it at once. */
export const SMALL_RESPONSE_BYTES = 64 * 1024;

/**
 * Counts the memory of responses to clients. Replication does not count and never waits here.
 *
 * | in use      | effect                                                                                    |
 * |-------------|-------------------------------------------------------------------------------------------|
 * | below half  | a fetch may take half of the rest of that half                                            |
 * | above half  | a fetch may take 1/128 of the rest, so that hundreds of slow consumers leave room for all |
 * | 7/8 unsent  | connections that hold memory and read nothing are closed                                  |
 * | all         | large responses wait                                                                      |
 *
 * No response waits while it holds memory, so there is no deadlock. A response that may start may exceed the limit,
 * so a batch of any size gets through.
 */
export class ResponseBudget {
  readonly part: ElasticPart;
  /** The APIs that have had large responses which cannot be made smaller, since the budget was last empty. */
  readonly largeApis = new Set<number>();
  /** The part of the use that waits for clients to read it. The connections keep this count. */
  unsentBytes = 0;
  /** The part of the use that each `BatchRoom` has taken. */
  batchBytes = 0;
  /** The bytes by which TLS connections may still enlarge their encryption buffers. `limitBytes` excludes them. */
  encryptionRoomBytes: number;
  private readonly waiting = new Set<() => void>();
  private bytes = 0;
  /** For each kind of long list: resolves when the last of the queued ones is made. */
  private readonly lastLists = new Map<string, Promise<void>>();

  constructor(part: ElasticPart) {
    this.part = part;
    part.usedBytes = () => this.bytes;
    this.encryptionRoomBytes = Math.floor(part.floorBytes / 2);
  }

  get limitBytes(): number {
    return this.part.limitBytes;
  }

  usedBytes(): number {
    return this.bytes;
  }

  /** The most bytes of records for a response that is planned now. */
  get roomBytes(): number {
    const { limitBytes, bytes } = this;
    return Math.floor(
      Math.max((limitBytes / 2 - bytes) / 2, (limitBytes - bytes) / 128, SMALL_RESPONSE_BYTES),
    );
  }

  /** Reads from disk do not count here: they end by themselves, so no connection is closed for them. */
  get isScarce(): boolean {
    return this.exceeds(this.unsentBytes / (7 / 8));
  }

  /** Whether unfinished reads hold so much that the rest must be left to the disks that are not slow. */
  get isHeldByReads(): boolean {
    return this.exceeds((this.bytes - this.unsentBytes) / (3 / 4));
  }

  get isFull(): boolean {
    return this.bytes >= this.part.limitFor(this.bytes);
  }

  /** Planned reads do not count here: if they did, each could be refused for the others, again and again. */
  get hasRoomForBatch(): boolean {
    return this.unsentBytes + this.batchBytes < this.limitBytes;
  }

  /**
   * Waits until a long list may be encoded. Its size is unknown until its end, so only one of a kind is in the making,
   * and none while large answers that cannot shrink fill the budget. Call the result at the end of the list.
   */
  async beginList(kind: string): Promise<() => void> {
    const earlier = this.lastLists.get(kind);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.lastLists.set(kind, promise);
    await earlier;
    while (this.isFull && this.largeApis.size > 0) await new Promise<void>(wake => this.wait(wake));
    return resolve;
  }

  private exceeds(bytes: number): boolean {
    return bytes > this.part.limitFor(bytes);
  }

  take(bytes: number): void {
    this.bytes += bytes;
  }

  release(bytes: number): void {
    this.bytes -= bytes;
    if (this.bytes === 0 && this.largeApis.size > 0) this.largeApis.clear();
    if (this.waiting.size === 0 || this.isFull) return;
    for (const wake of this.waiting) wake();
    this.waiting.clear();
  }

  /** Calls `wake` once, when the budget is no longer full. `wake` must only schedule work. */
  wait(wake: () => void): void {
    this.waiting.add(wake);
  }

  stopWaiting(wake: () => void): void {
    this.waiting.delete(wake);
  }
}
