import type { Violation } from '../simulation-types.ts';
import {
  INPUT_TOPIC,
  type Ledger,
  type LedgerRecord,
  type Reading,
  type ReadPartition,
  type Write,
} from './ledger.ts';

/*
 * The restored cluster equals the ledger at the reported time, or the report names exactly the difference.
 *
 * Brokers back up at different moments, so a restore may also have writes from after the reported time. Such a write
 * must then be as whole as an earlier one. A write is *due* if its writer was told before the reported time, or if a
 * part of it is there, or a part of a later transaction of its writer.
 */

export interface LostRange {
  readonly partition: string;
  readonly firstOffset: number;
  /** `null` for the end of the original's log. */
  readonly lastOffset: number | null;
  readonly reason?: string;
}

/** The fields of `odradek cluster restore --json` that the checker reads. */
export interface Report {
  readonly backup: string;
  readonly clusterId: string;
  readonly newest: string;
  readonly completeUntil: string;
  readonly undoesCommits: boolean;
  readonly remoteSegments: number;
  readonly notCovered: readonly string[];
  readonly stale: readonly { readonly partition: string; readonly completeUntil: string }[];
  readonly gaps: readonly LostRange[];
  readonly missingStarts: readonly LostRange[];
  readonly doubtfulTransactions: readonly string[];
  readonly damaged: readonly string[];
  readonly lost: readonly LostRange[];
  readonly overCompacted: readonly string[];
}

/** What the simulator has done to the cluster and its store. */
export interface Circumstances {
  /** No node's clock is further from the right time. */
  readonly skewMs: number;
  /** The time of `--until`, or else the end of the cluster. */
  readonly untilMs: number;
  /** Whether an object was corrupted or removed. */
  readonly isHarmed: boolean;
  /** Set if nothing has disturbed the cluster's last rounds: the report must be complete until this time at least. */
  readonly completeMs: number | undefined;
  /** The time up to which the list of restore points has promised the records of this point. */
  readonly listedTime?: string | undefined;
  /** When the rounds of the restored state had read their logs. Without it, no start may be missing. */
  readonly roundsEndMs?: number;
}

/** A restore undoes the commits of up to so many ms before the oldest backup, to be safe against wrong clocks. */
export const CUT_MS = 6_000;
/** The only partition that has the offsets of groups. */
const OFFSETS_PARTITION = '__consumer_offsets-0';

export function checkRestore(
  ledger: Ledger,
  report: Report,
  reading: Reading,
  circumstances: Circumstances,
): Violation[] {
  return [...new Comparison(ledger, report, reading, circumstances).violations()];
}

class Comparison {
  private readonly ledger: Ledger;
  private readonly report: Report;
  private readonly reading: Reading;
  private readonly circumstances: Circumstances;

  /** By the id of a record or a commit. */
  private readonly writes = new Map<string, Write>();
  /** By the id of a record that was read. */
  private readonly readAt = new Map<string, number>();
  /** The transactions that are due because of what was read, each with the id that shows it. */
  private readonly shown = new Map<Write, string>();

  constructor(ledger: Ledger, report: Report, reading: Reading, circumstances: Circumstances) {
    this.ledger = ledger;
    this.report = report;
    this.reading = reading;
    this.circumstances = circumstances;

    for (const write of ledger.writes) {
      for (const { id } of write.records) this.writes.set(id, write);
      if (write.commit !== undefined) this.writes.set(write.commit.id, write);
    }
    const seen = reading.commits.map(({ id }) => ({ id, name: OFFSETS_PARTITION }));
    for (const partition of reading.partitions) {
      for (const { id, offset } of partition.records) {
        this.readAt.set(id, offset);
        seen.push({ id, name: nameOf(partition) });
      }
    }
    for (const { id, name } of seen) {
      const write = this.writes.get(id);
      if (write?.isTransaction && !this.mayBeHalf(name)) this.shown.set(write, id);
    }
    const later = new Map<string, string>();
    for (const write of ledger.writes.toReversed()) {
      const id = this.shown.get(write) ?? (write.toldMs < Infinity ? later.get(write.writer) : undefined);
      if (id === undefined) continue;
      this.shown.set(write, id);
      later.set(write.writer, id);
    }
  }

  *violations(): Iterable<Violation> {
    yield* this.checkTopics();
    for (const partition of this.reading.partitions) yield* this.checkReadRecords(partition);
    for (const partition of this.reading.partitions) yield* this.checkDueRecords(partition);
    yield* this.checkGroups();
    yield* this.checkAlarms();
  }

  /** Whether an event of the ledger is before a time of the report, on every node's clock. */
  private isBefore(eventMs: number, time: string): boolean {
    return eventMs + this.circumstances.skewMs + 1 < Date.parse(time);
  }

  /** Whether a request was sent early enough to have a part in the restored state. */
  private isInTime(sentMs: number): boolean {
    const { untilMs, skewMs } = this.circumstances;
    return sentMs <= untilMs + skewMs + 1;
  }

  /** Whether the report says that this partition may lack its part of a transaction, or have it alone. */
  private mayBeHalf(name: string): boolean {
    const { notCovered, stale, doubtfulTransactions } = this.report;
    return (
      notCovered.includes(name) ||
      doubtfulTransactions.includes(name) ||
      stale.some(each => each.partition === name)
    );
  }

  /** Whether the report names an offset as lost. An unknown offset may lie in any range. */
  private isLost(name: string, offset: number | undefined, ranges = this.report.lost): boolean {
    return ranges.some(
      ({ partition, firstOffset, lastOffset }) =>
        partition === name &&
        (offset === undefined || (firstOffset <= offset && offset <= (lastOffset ?? Infinity))),
    );
  }

  /** Why the part of a write in this partition must be there; `undefined` if it need not. */
  private whyDue(write: Write, name: string): Violation | undefined {
    const { report } = this;
    if (
      report.notCovered.includes(name) ||
      (write.isTransaction && report.doubtfulTransactions.includes(name))
    )
      return undefined;
    const times = [
      report.completeUntil,
      ...report.stale.flatMap(each => (each.partition === name ? each.completeUntil : [])),
    ];
    if (times.every(time => this.isBefore(write.toldMs, time)))
      return { invariant: 'restore-loss', message: `it was committed ${ago(write.toldMs, times.at(-1)!)}` };
    const { listedTime } = this.circumstances;
    // A restore may undo transactions, and take an earlier state of a compacted log. Only its report tells of that.
    const isPlain =
      !write.isTransaction &&
      write.records.some(({ topicId }) => !this.ledger.topics.get(topicId)!.isCompacted);
    if (isPlain && listedTime !== undefined && this.isBefore(write.toldMs, listedTime))
      return {
        invariant: 'restore-loss',
        message: `it was committed ${ago(write.toldMs, listedTime)}, the time of the listed point`,
      };
    const id = this.shown.get(write);
    if (id === undefined || this.mayBeHalf(name)) return undefined;
    return { invariant: 'half-transaction', message: `${id} is there, of the same or a later transaction` };
  }

  private *checkTopics(): Iterable<Violation> {
    const { report, reading } = this;
    const hasOldMetadata = report.damaged.some(sentence =>
      sentence.includes('the newest metadata that can be read'),
    );
    for (const { name, id, createdMs, deleteSentMs, deletedMs } of hasOldMetadata
      ? []
      : this.ledger.topics.values()) {
      const isThere = reading.partitions.some(({ topicId }) => topicId === id);
      if (!isThere && this.isBefore(createdMs, report.completeUntil) && !this.isInTime(deleteSentMs))
        yield {
          invariant: 'restore-loss',
          message: `the topic ${name} is missing: it was there ${ago(createdMs, report.completeUntil)}`,
        };
      if (isThere && this.isBefore(deletedMs, report.completeUntil))
        yield {
          invariant: 'restore-surplus',
          message: `the topic ${name} is back: it was deleted ${ago(deletedMs, report.completeUntil)}`,
        };
    }
  }

  /** Why a record or a commit that was read must not be there; `undefined` if it may. */
  private whyWrong(id: string, name: string): string | undefined {
    const write = this.writes.get(id);
    if (write === undefined) return 'no client of this cluster has written it';
    if (write.sentMs === Infinity)
      return this.report.doubtfulTransactions.includes(name)
        ? undefined
        : 'its transaction was never committed';
    if (this.isInTime(write.sentMs)) return undefined;
    return `it was sent ${write.sentMs - this.circumstances.untilMs} ms after the wanted time`;
  }

  private *checkReadRecords(partition: ReadPartition): Iterable<Violation> {
    const name = nameOf(partition);
    // Corruption and compaction can spare some records of a range.
    const whollyLost = this.report.lost.filter(
      ({ reason }) => reason !== 'damaged' && reason !== 'compacted',
    );
    for (const { id, offset, key, value } of partition.records) {
      const sent = this.writes.get(id)?.records.find(record => record.id === id);
      const isSame =
        sent?.topicId === partition.topicId &&
        sent.partition === partition.partition &&
        (sent.offset ?? offset) === offset &&
        this.readAt.get(id) === offset &&
        sent.key === key &&
        sent.value === value;
      const problem =
        this.whyWrong(id, name) ?? (isSame ? undefined : 'it was written with another place or content');
      if (problem !== undefined)
        yield { invariant: 'restore-surplus', message: `${name} has ${id} at offset ${offset}: ${problem}` };
      if (this.isLost(name, offset, whollyLost))
        yield {
          invariant: 'false-alarm',
          message: `the report names offset ${offset} of ${name} as lost, but it is there`,
        };
    }
  }

  private *checkDueRecords(read: ReadPartition): Iterable<Violation> {
    const name = nameOf(read);
    const topic = this.ledger.topics.get(read.topicId);
    if (topic === undefined) return;
    const trims = topic.trims.filter(
      ({ partition, sentMs }) => partition === read.partition && this.isInTime(sentMs),
    );
    const startOffset = Math.max(0, ...trims.map(({ offset }) => offset));
    const records = this.ledger.writes
      .flatMap(write => write.records)
      .filter(({ topicId, partition }) => topicId === read.topicId && partition === read.partition);
    for (const record of records) {
      const { id, offset, key } = record;
      if (offset === undefined || offset < startOffset || this.readAt.has(id) || this.isLost(name, offset))
        continue;
      if (topic.isCompacted && this.isReplaced(record, records, read)) continue;
      const write = this.writes.get(id)!;
      const lastOffset = read.records.at(-1)?.offset ?? -1;
      const isHole = !write.isTransaction && offset < lastOffset && !this.report.notCovered.includes(name);
      const due =
        this.whyDue(write, name) ??
        (isHole ? { invariant: 'restore-loss', message: 'later records are there' } : undefined);
      if (due === undefined) continue;
      const value = topic.isCompacted
        ? `, and "${key}" has ${read.records.findLast(each => each.key === key)?.id ?? 'no value'}`
        : '';
      yield {
        ...due,
        message: `${name} (end ${read.endOffset}) lacks ${id} at offset ${offset}${value}: ${due.message}`,
      };
    }
  }

  /** Whether the key of a record has a later state, so that compaction may have removed the record. */
  private isReplaced(record: LedgerRecord, records: readonly LedgerRecord[], read: ReadPartition): boolean {
    const last = read.records.findLast(({ key }) => key === record.key);
    if (last !== undefined && last.offset > record.offset!) return true;
    return records.some(({ id, key, value, offset }) => {
      const write = this.writes.get(id)!;
      if (key !== record.key || write.sentMs === Infinity || (offset ?? Infinity) < record.offset!)
        return false;
      if (this.isLost(nameOf(read), offset)) return true;
      // Compaction also removes a tombstone, after all older records of its key.
      const isGone = value === null && last === undefined && (offset ?? 0) < read.endOffset;
      return isGone && this.isInTime(write.sentMs);
    });
  }

  private *checkGroups(): Iterable<Violation> {
    const { ledger, reading } = this;
    const input = reading.partitions.find(({ topic, partition }) => topic === INPUT_TOPIC && partition === 0);
    for (const { id, group, offset } of reading.commits) {
      const most = this.writes.get(id)?.commit?.offset ?? 0;
      const wanted = Math.min(most, input?.endOffset ?? Infinity);
      // The restore may add markers behind the end to which it has lowered the offset.
      const lowest = Math.min(most, (input?.records.at(-1)?.offset ?? -1) + 1);
      const problem =
        this.whyWrong(id, OFFSETS_PARTITION) ??
        (lowest <= offset && offset <= wanted
          ? undefined
          : `${most} was committed, and the log ends at ${input?.endOffset}`);
      if (problem !== undefined)
        yield {
          invariant: 'restore-offset',
          message: `${group} has the offset ${offset} of ${id}: ${problem}`,
        };
    }
    if (this.isLost(OFFSETS_PARTITION, undefined)) return;
    for (const [index, write] of ledger.writes.entries()) {
      const due = write.commit && this.whyDue(write, OFFSETS_PARTITION);
      if (due === undefined) continue;
      const { id, group } = write.commit!;
      const found = reading.commits.find(commit => commit.group === group);
      const other = found && this.writes.get(found.id);
      // A plain commit without an answer may have arrived after later ones.
      const isLate = other?.isTransaction === false && other.toldMs === Infinity;
      if (other !== undefined && (isLate || ledger.writes.indexOf(other) >= index)) continue;
      yield {
        ...due,
        message: `${group} lacks the commit ${id}, and has ${found?.id ?? 'none'}: ${due.message}`,
      };
    }
  }

  /**
   * Whether a client deleted the range so late that wrong clocks could put it after the reported time. A tiered log
   * cannot get such records back, so the report names them. Its start may be missing only if the deletion has come
   * before a round could read the records; the store must keep the segments of a later deletion.
   */
  private isDeletedLater({ partition: name, lastOffset, reason }: LostRange): boolean {
    if ((reason !== 'deleted' && reason !== 'missing-start') || lastOffset === null) return false;
    const latestMs = reason === 'deleted' ? Infinity : (this.circumstances.roundsEndMs ?? -Infinity);
    return [...this.ledger.topics.values()].some(({ name: topic, trims }) =>
      trims.some(
        ({ partition, offset, sentMs }) =>
          `${topic}-${partition}` === name &&
          offset > lastOffset &&
          sentMs <= latestMs &&
          !this.isBefore(sentMs + CUT_MS, this.report.completeUntil),
      ),
    );
  }

  private *checkAlarms(): Iterable<Violation> {
    const { report } = this;
    const { isHarmed, completeMs } = this.circumstances;
    if (isHarmed) return;
    const alarm = (field: keyof Report, reason: string): Violation => ({
      invariant: 'false-alarm',
      message: `the report has ${field} ${JSON.stringify(report[field])}, but ${reason}`,
    });
    const missingStarts = report.missingStarts.filter(
      range => !this.isDeletedLater({ ...range, reason: 'missing-start' }),
    );
    const unexplained = { ...report, missingStarts };
    for (const field of ['damaged', 'gaps', 'missingStarts'] as const)
      if (unexplained[field].length > 0) yield alarm(field, 'nobody has corrupted or removed an object');
    if (completeMs === undefined) return;
    for (const field of ['notCovered', 'stale', 'doubtfulTransactions', 'overCompacted'] as const)
      if (report[field].length > 0) yield alarm(field, 'the last rounds were undisturbed');
    if (!report.lost.every(range => this.isDeletedLater(range)))
      yield alarm('lost', 'the last rounds were undisturbed');
    if (Date.parse(report.completeUntil) < completeMs)
      yield alarm('completeUntil', `undisturbed rounds have covered ${new Date(completeMs).toISOString()}`);
  }
}

function nameOf({ topic, partition }: ReadPartition): string {
  return `${topic}-${partition}`;
}

function ago(eventMs: number, time: string): string {
  return eventMs === -Infinity ? 'before the first start' : `${Date.parse(time) - eventMs} ms before ${time}`;
}
