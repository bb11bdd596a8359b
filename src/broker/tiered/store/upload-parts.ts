import { createHash } from 'node:crypto';
import { Slots } from '../../../common/base/slots.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { MD5_TASK } from './md5-task.ts';
import type { ObjectSource } from './object-store.ts';

/** The parts of segments in memory, for all uploads of a store together. */
export const PARTS_IN_FLIGHT = 4;
const READ_BYTES = 1024 * 1024;
/** MD5 of so many bytes holds the event loop for about 0.2 ms. */
const HASH_BYTES = 128 * 1024;
/** Unused memory is given up after this time. */
const IDLE_MS = 60_000;

/** The bytes of one request, with their MD5 in base64. */
export interface Part {
  readonly bytes: Uint8Array;
  readonly md5: string;
}

/** Reads the parts of uploads into a bounded amount of reused memory, and computes their checksums. */
export class UploadParts {
  private readonly runtime: Runtime;
  private readonly partBytes: number;
  private readonly slots = new Slots(PARTS_IN_FLIGHT);
  /** Reads of segments may wait for a quota, with their slots. Content that is in memory does not queue behind them. */
  private readonly bufferSlots = new Slots(1);
  private readonly turns = new Slots(1);
  private readonly free: Buffer[] = [];
  private idleTimer: Timer | undefined;
  private isClosed = false;

  constructor(runtime: Runtime, partBytes: number) {
    this.runtime = runtime;
    this.partBytes = partBytes;
  }

  /** Calls `use` with the part at `position`. The memory is reused only after the promise of `use` has settled. */
  async with<T>(
    content: Buffer | ObjectSource,
    position: number,
    use: (part: Part) => Promise<T>,
  ): Promise<T> {
    const [source, slots] = Buffer.isBuffer(content)
      ? [this.sourceOf(content), this.bufferSlots]
      : [content, this.slots];
    return slots.run(async () => {
      const memory = this.free.pop() ?? Buffer.from(new SharedArrayBuffer(this.partBytes));
      try {
        const bytes = memory.subarray(0, Math.min(this.partBytes, source.sizeInBytes - position));
        for (let done = 0; done < bytes.length; done += READ_BYTES) {
          await source.read(bytes.subarray(done, done + READ_BYTES), position + done);
        }
        return await use({ bytes, md5: await this.md5OfShared(bytes) });
      } finally {
        this.release(memory);
      }
    });
  }

  close(): void {
    this.isClosed = true;
    this.idleTimer?.cancel();
    this.free.length = 0;
  }

  private sourceOf(content: Buffer): ObjectSource {
    const read = async (target: Buffer, position: number): Promise<void> => {
      await this.nextTurn();
      content.copy(target, 0, position);
    };
    return { sizeInBytes: content.length, read };
  }

  /** Resolves for one caller in each turn of the event loop. */
  private nextTurn(): Promise<void> {
    return this.turns.run(() => this.runtime.turns.background.next());
  }

  private release(memory: Buffer): void {
    if (this.isClosed) return;
    this.free.push(memory);
    this.idleTimer?.cancel();
    this.idleTimer = this.runtime.timers.after(IDLE_MS, () => this.free.splice(0));
  }

  private md5OfShared(bytes: Buffer): Promise<string> {
    if (bytes.length <= HASH_BYTES) return this.md5OnLoop(bytes);
    // The runtime of a command has no such task.
    return (this.runtime.executor.run(MD5_TASK, bytes) as Promise<string>).catch(() => this.md5OnLoop(bytes));
  }

  private async md5OnLoop(bytes: Buffer): Promise<string> {
    const hash = createHash('md5').update(bytes.subarray(0, HASH_BYTES));
    for (let done = HASH_BYTES; done < bytes.length; done += HASH_BYTES) {
      await this.nextTurn();
      hash.update(bytes.subarray(done, done + HASH_BYTES));
    }
    return hash.digest('base64');
  }
}
