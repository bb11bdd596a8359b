import type { Entry, Policy, Write } from './entries.ts';
import { problemsOf } from './problems.ts';

/** Collects the writes of a test and the reads of one reader. A test that has both as lists calls `problemsOf`. */
export class Ledger {
  readonly written: Write[] = [];
  readonly read: Entry[] = [];
  private readonly policy: Policy;

  constructor(policy: Policy = {}) {
    this.policy = policy;
  }

  /** Call this in the order in which the records of a partition were sent. */
  takeWrite(write: Write): void {
    this.written.push(write);
  }

  /** Takes writes that have got consecutive offsets. */
  takeBatch(baseOffset: number | bigint, writes: readonly Write[]): void {
    for (const [index, write] of writes.entries())
      this.takeWrite({ ...write, offset: Number(baseOffset) + index });
  }

  takeRead(entry: Entry): void {
    this.read.push(entry);
  }

  /** Judges the collected reads, or the reads of another reader. `policy` adds to the policy of the ledger. */
  problems(read: readonly Entry[] = this.read, policy: Policy = {}): string[] {
    return problemsOf(this.written, read, { ...this.policy, ...policy });
  }
}
