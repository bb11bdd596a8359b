import type { RecordBatch } from '../../../src/common/record/record-batch.ts';
import type { Entry } from '../../support/ledger/entries.ts';
import { findingsOf } from '../../support/ledger/findings.ts';
import { isTemporary, missingFrom } from '../../support/logs/valid-batches.ts';
import { type Case, OVERLAP } from './apply-faults.ts';
import type { DrawnPartition } from './drawn-partition.ts';
import type { Files } from './node-folder.ts';
import { CORRUPT_BYTES, EMPTY_RESPONSES, type Reading } from './reading.ts';

/** Apache Kafka's result at one isolation level. */
interface Standard {
  readonly reading: Reading;
  /** The records that Odradek has to serve. */
  readonly required: Map<number, string>;
}

/** Judges Odradek's handling of one partition, by its acknowledged records and by the records that Apache Kafka serves. */
export class RecoveryVerdict {
  readonly name: string;
  private readonly case: Case;
  /** The offset of the first batch that corruption has destroyed or moved. */
  private readonly corruptOffset: number;
  /** The first offset of the transactions that are open there. `read_committed` stops at it. */
  private readonly undecidedOffset: number;
  private readonly standards = new Map<boolean, Standard>();
  /** The first finding for each rule. */
  private readonly findings = new Map<string, string>();

  constructor(subject: Case) {
    this.case = subject;
    this.name = subject.partition.name;
    const { faults, written, valid } = subject;
    const corrupt = written.find(
      ({ crc, baseOffset }, index) => valid[index]?.crc !== crc || valid[index].baseOffset !== baseOffset,
    );
    this.corruptOffset =
      faults[0]?.kind === 'corruption' ? Number(corrupt?.baseOffset ?? Infinity) : Infinity;
    this.undecidedOffset =
      this.corruptOffset < Infinity ? firstOpenAt(subject, this.corruptOffset) : Infinity;
  }

  get lines(): string[] {
    const circumstances = this.case.circumstances.join(', ');
    return Array.from(this.findings, ([rule, detail]) => `${rule} [${circumstances}] ${this.name} ${detail}`);
  }

  report(rule: string, detail: string): void {
    if (!this.findings.has(rule)) this.findings.set(rule, detail);
  }

  takeStandard(reading: Reading): void {
    const { partition, faults, circumstances, written, valid, lostEndOffset } = this.case;
    // Apache Kafka skips some corrupt batches and lost ends silently. It also forgets open transactions with its
    // producer snapshots, and takes the markers behind a corrupt base offset.
    const brokenOffset = Math.min(this.corruptOffset, lostEndOffset);
    const trusted = faults[0]?.mayMislead
      ? valid.filter(({ baseOffset }) => baseOffset < brokenOffset)
      : valid;
    const endOffset = Math.min(
      brokenOffset,
      reading.isCommitted ? firstOpenOffset(partition, trusted) : Infinity,
      reading.isCommitted && faults[0]?.mayMislead ? this.undecidedOffset : Infinity,
    );
    // An old copy of a segment brings back records that the cleaner has removed.
    const current = new Set(offsetsIn(written));
    const isOutdated = (offset: number): boolean => circumstances.includes(OVERLAP) && !current.has(offset);
    const wrong = this.wrongOffsets(reading);
    const required = new Map(
      [...reading.records].filter(
        ([offset]) =>
          offset >= partition.deletedBelow && offset < endOffset && !isOutdated(offset) && !wrong.has(offset),
      ),
    );
    this.standards.set(reading.isCommitted, { reading, required });
    if (reading.isCommitted || faults.some(({ kind }) => kind !== 'harmless')) return;
    // The comparison would prove nothing if Apache Kafka served nothing.
    const lacking = [...current].filter(offset => offset >= partition.deletedBelow && !required.has(offset));
    if (lacking.length > 0)
      this.report('Apache Kafka lacks records of a whole log', `${span(lacking)}; ${endOf(reading)}`);
  }

  /** A recovery cannot know how the transactions ended that are open at a corrupt batch. Nor can that of Apache Kafka. */
  allowForRecovery(): void {
    const { required } = this.standards.get(true)!;
    for (const offset of required.keys()) if (offset >= this.undecidedOffset) required.delete(offset);
  }

  /** Odradek serves at least the right records that Apache Kafka serves, and no wrong ones. */
  checkServed(stage: string, ours: Reading): void {
    const { faults } = this.case;
    const { reading: theirs, required } = this.standards.get(ours.isCommitted)!;
    const level = ours.isCommitted ? 'read_committed' : 'read_uncommitted';
    const context = `${stage}, ${level}: Odradek ${endOf(ours)}, Apache Kafka ${endOf(theirs)}`;
    const missing = findingsOf(entriesOf(required), entriesOf(ours.records), {
      mayHaveOthers: true,
      mayRepeat: true,
    }).flatMap(({ write }) => write?.offset ?? []);
    const mayStop = theirs.obstacle !== undefined || this.corruptOffset < Infinity || this.waitsInGap(ours);
    if (missing.length > 0) this.report('records not served', `${span(missing)} ${context}`);
    else if (ours.obstacle !== undefined && !mayStop) this.report('consumer stuck', context);
    if (ours.obstacle === CORRUPT_BYTES) this.report('corrupt bytes served', context);

    const misleadsBoth = (offset: number): boolean =>
      faults.some(({ mayMislead }) => mayMislead) && theirs.records.get(offset) === ours.records.get(offset);
    const wrong = [...this.wrongOffsets(ours)].filter(offset => !misleadsBoth(offset));
    if (wrong.length > 0) this.report('wrong records served', `${span(wrong)} ${context}`);
  }

  /** A record that was acknowledged after the faults can be read at its offset. */
  checkWritten(stage: string, offset: number | undefined, ours: Reading): void {
    if (offset === undefined) this.report('write refused', stage);
    else if (!ours.records.has(offset) || this.wrongOffsets(ours).has(offset))
      this.report('new record not served', `${offset} ${stage}: ${endOf(ours)}`);
  }

  /** Each batch with a valid checksum is still in the log, or is set aside. */
  checkKept(stage: string, files: Files): void {
    const { partition, valid } = this.case;
    const undeleted = valid.filter(({ lastOffset }) => lastOffset >= partition.deletedBelow);
    const lasting = [...files].flatMap(([name, bytes]) => (isTemporary(name) ? [] : [bytes]));
    const gone = missingFrom(lasting, undeleted).map(({ baseOffset }) => Number(baseOffset));
    if (gone.length > 0) this.report('valid batches destroyed', `${span(gone)} ${stage}`);
  }

  /** Whether the consumer has every batch before a transaction that is still open and begins in a lost segment. */
  private waitsInGap({ isCommitted, obstacle, position, endOffset }: Reading): boolean {
    const { partition, valid } = this.case;
    if (!isCommitted || obstacle !== EMPTY_RESPONSES) return false;
    const transaction = partition.records.get(Number(endOffset))?.transaction;
    if (transaction?.outcome !== 'open' || transaction.firstOffset !== endOffset) return false;
    return !valid.some(({ baseOffset, nextOffset }) => nextOffset > position && baseOffset <= endOffset);
  }

  /** The offsets at which a consumer has got a record that was not written there, or that its isolation level hides. */
  private wrongOffsets({ records, isCommitted }: Reading): Set<number> {
    const policy = { mayMiss: true, mayReorder: true, isUncommitted: !isCommitted };
    const findings = findingsOf(this.case.partition.writes, entriesOf(records), policy);
    return new Set(findings.flatMap(({ read }) => read?.offset ?? []).sort((a, b) => a - b));
  }
}

/** The first offset of the transactions that have no marker among `batches`. */
function firstOpenOffset({ records }: DrawnPartition, batches: readonly RecordBatch[]): number {
  const open = batches.filter(
    ({ isTransactional, producerId, baseOffset }) =>
      isTransactional &&
      !batches.some(
        each => each.isControlBatch && each.producerId === producerId && each.baseOffset >= baseOffset,
      ),
  );
  const offsets = open.map(({ baseOffset }) => Number(baseOffset));
  return Math.min(...offsets.map(offset => records.get(offset)?.transaction?.firstOffset ?? offset));
}

/** The first offset of the transactions that are open at `offset`. Compaction may have left them no batch below it. */
function firstOpenAt({ partition, written }: Pick<Case, 'partition' | 'written'>, offset: number): number {
  const markers = written.filter(({ isControlBatch, baseOffset }) => isControlBatch && baseOffset < offset);
  const open = [...partition.records].filter(
    ([at, { transaction }]) =>
      transaction !== undefined &&
      !markers.some(({ producerId, baseOffset }) => producerId === transaction.producerId && baseOffset > at),
  );
  return Math.min(offset, ...open.map(([at]) => at));
}

function entriesOf(records: ReadonlyMap<number, string>): Entry[] {
  return Array.from(records, ([offset, value]) => ({ offset, value }));
}

function offsetsIn(batches: readonly RecordBatch[]): number[] {
  return batches.flatMap(batch =>
    batch.isControlBatch ? [] : Array.from(batch.records(), ({ offset }) => Number(offset)),
  );
}

function span(offsets: readonly number[]): string {
  return `(${offsets.length} from ${offsets[0]} to ${offsets.at(-1)})`;
}

function endOf({ position, obstacle }: Reading): string {
  return obstacle === undefined ? `ends at ${position}` : `stops at ${position} with ${obstacle}`;
}
