import { type Entry, hasSameContent, type Write } from './entries.ts';

/** Stands for the index of an entry that does not exist. */
export const NONE = -1;

/**
 * Pairs each read with its write, and judges nothing. A read is the *original* of a write if it has the same content,
 * and the same offset where both have one. A write has at most one original. Further reads with its content are *copies*.
 */
export class Matching {
  /** For each read, the index of the write of which it is the original or a copy. */
  readonly writeOf: Int32Array;
  /** For each write, the index of its original. */
  readonly originalOf: Int32Array;
  /** For each write, the index of its first copy. */
  readonly firstCopyOf: Int32Array;
  private readonly written: readonly Write[];
  private readonly read: readonly Entry[];
  /** False if the client's partitioner has placed the writes. A record may then be read from any partition. */
  private readonly knowsPartitions: boolean;
  /** The index of the first write at each offset, by partition. */
  private readonly places = new Map<Entry['partition'], Map<number, number>>();

  constructor(written: readonly Write[], read: readonly Entry[]) {
    this.written = written;
    this.read = read;
    this.knowsPartitions = written.every(({ partition }) => partition !== undefined);
    this.writeOf = new Int32Array(read.length).fill(NONE);
    this.originalOf = new Int32Array(written.length).fill(NONE);
    this.firstCopyOf = new Int32Array(written.length).fill(NONE);
    this.matchByOffset();
    if (this.writeOf.includes(NONE)) this.matchByContent();
  }

  /** The index of the first write that has the partition and the offset of `entry`. */
  writeAt(entry: Entry): number {
    if (entry.offset === undefined) return NONE;
    return this.places.get(this.partitionOf(entry))?.get(entry.offset) ?? NONE;
  }

  /** A text that is equal for the entries that have the same key in the same partition. */
  keyOf(entry: Entry): string {
    return JSON.stringify([this.partitionOf(entry), entry.key]);
  }

  private contentOf(entry: Entry): string {
    return JSON.stringify([this.partitionOf(entry), entry.key, entry.value]);
  }

  private partitionOf({ partition }: Entry): Entry['partition'] {
    return this.knowsPartitions ? partition : undefined;
  }

  private matchByOffset(): void {
    for (const [index, write] of this.written.entries()) {
      if (write.offset === undefined || this.writeAt(write) !== NONE) continue;
      const partition = this.partitionOf(write);
      this.places.set(partition, (this.places.get(partition) ?? new Map()).set(write.offset, index));
    }
    for (const [at, entry] of this.read.entries()) {
      const index = this.writeAt(entry);
      if (index !== NONE && this.isUnread(index) && hasSameContent(this.written[index]!, entry))
        this.pair(at, index);
    }
  }

  /** Among equal writes, such as the tombstones of one key, a read gets the first one that keeps the order. */
  private matchByContent(): void {
    const stacks = this.writesByContent();
    const lastWrites = new Map<Entry['partition'], number>();
    for (const [at, entry] of this.read.entries()) {
      const stack = this.writeOf[at] === NONE ? stacks.get(this.contentOf(entry)) : undefined;
      if (stack !== undefined) this.matchAmong(stack, at, lastWrites.get(entry.partition) ?? NONE);
      const index = this.writeOf[at]!;
      if (index !== NONE && this.originalOf[index] === at) lastWrites.set(entry.partition, index);
    }
  }

  /** The indexes of the writes with each content. The first write is at the end of its list. */
  private writesByContent(): Map<string, number[]> {
    const stacks = new Map<string, number[]>();
    for (let index = this.written.length - 1; index >= 0; index--) {
      const content = this.contentOf(this.written[index]!);
      const stack = stacks.get(content);
      if (stack === undefined) stacks.set(content, [index]);
      else stack.push(index);
    }
    return stacks;
  }

  private matchAmong(stack: number[], at: number, lastWrite: number): void {
    // Without this, many equal records would take quadratic time.
    while (stack.length > 1 && !this.isUnread(stack.at(-1)!)) stack.pop();
    const hasOffset = this.read[at]!.offset !== undefined;
    const fits = (index: number): boolean =>
      this.isUnread(index) && !(hasOffset && this.written[index]!.offset !== undefined);
    const index = stack.findLast(each => each > lastWrite && fits(each)) ?? stack.findLast(fits);
    if (index !== undefined) {
      this.pair(at, index);
      return;
    }
    const copied = stack.at(-1)!;
    this.writeOf[at] = copied;
    if (this.firstCopyOf[copied] === NONE) this.firstCopyOf[copied] = at;
  }

  private isUnread(index: number): boolean {
    return this.originalOf[index] === NONE;
  }

  private pair(at: number, index: number): void {
    this.writeOf[at] = index;
    this.originalOf[index] = at;
  }
}
