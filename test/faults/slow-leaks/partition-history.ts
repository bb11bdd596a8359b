import type { Entry } from '../../support/ledger/entries.ts';
import { Ledger } from '../../support/ledger/ledger.ts';
import { problemsOf } from '../../support/ledger/problems.ts';

/** A record as clients know it. `number` stands at the start of its value; `undefined` for a tombstone. */
export interface SoakRecord {
  readonly key: string;
  readonly number: number | undefined;
}

/** A value that says which record it is of. */
export function textOf(number: number, bytes: number): string {
  return `${number}.`.padEnd(bytes, 'soak');
}

export function numberIn(value: string | null): number | undefined {
  return value === null ? undefined : Number.parseInt(value, 10);
}

function entryOf({ key, number }: SoakRecord, offset?: number): Entry {
  return { offset, key, value: number === undefined ? null : `${number}` };
}

/** How records of a topic may leave it. */
export interface TopicPolicy {
  readonly isCompacted: boolean;
  readonly isDeletedFrom: boolean;
}

/** The records and the two ends of one partition as clients have seen them, and the work of retention and the cleaner. */
export class PartitionHistory {
  readonly name: string;
  readonly policy: TopicPolicy;
  /** kafkajs sends a batch again after a lost answer. */
  readonly ledger = new Ledger({ mayRepeat: true });
  private readonly problems: string[] = [];
  private startOffset = -1;
  private highWatermark = -1;

  constructor(name: string, policy: TopicPolicy) {
    this.name = name;
    this.policy = policy;
  }

  private report(problem: string): void {
    // The first ones tell most.
    if (this.problems.length < 20) this.problems.push(`${this.name}: ${problem}`);
  }

  takeAcknowledgement(baseOffset: number, records: readonly SoakRecord[]): void {
    this.ledger.takeBatch(
      baseOffset,
      records.map(record => entryOf(record)),
    );
  }

  /** Takes a record from the consumer that runs all the time. Retention and the cleaner may overtake that consumer. */
  takeRead(offset: number, record: SoakRecord): void {
    this.ledger.takeRead(entryOf(record, offset));
  }

  /** What a leader says of the two ends: neither goes back (S6, R3). */
  takeOffsets(startOffset: number, highWatermark: number): void {
    if (startOffset < this.startOffset) this.report(`starts at ${startOffset}, after ${this.startOffset}`);
    if (highWatermark < this.highWatermark)
      this.report(`has the high watermark ${highWatermark}, after ${this.highWatermark}`);
    this.startOffset = Math.max(this.startOffset, startOffset);
    this.highWatermark = Math.max(this.highWatermark, highWatermark);
  }

  /** Records up to there were deleted, and that was acknowledged. */
  takeDeleted(offset: number): void {
    this.startOffset = Math.max(this.startOffset, offset);
  }

  get present(): { readonly startOffset: number; readonly highWatermark: number } {
    return { startOffset: this.startOffset, highWatermark: this.highWatermark };
  }

  /** The problems so far, and those of what is there at the end: all records from `startOffset` on, in order. */
  verdict(startOffset: number, end: ReadonlyMap<number, SoakRecord>): string[] {
    this.takeOffsets(startOffset, this.highWatermark);
    const { ledger } = this;
    const { isCompacted, isDeletedFrom } = this.policy;
    const left = Array.from(end, ([offset, record]) => entryOf(record, offset));
    // Only this comparison covers the offsets of the copies, which were never acknowledged.
    const overlap = { mayMiss: true, mayHaveOthers: true, mayRepeat: true, mayBeEmpty: true };
    const changes = problemsOf(ledger.read, left, overlap);
    for (const problem of ledger.problems(left, { isCompacted, startOffset }))
      this.report(`at the end, ${problem}`);
    for (const problem of ledger.problems(ledger.read, { mayMiss: true }))
      this.report(`while it ran, ${problem}`);
    for (const problem of changes) this.report(`between the two readers, ${problem}`);
    if (isDeletedFrom && startOffset === 0) this.report('nothing was ever deleted');
    if (isCompacted && end.size * 1.5 > ledger.written.length)
      this.report(`${end.size} records of ${ledger.written.length} are left: it was not compacted`);
    return this.problems;
  }
}
