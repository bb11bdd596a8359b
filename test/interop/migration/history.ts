import type { Entry, Policy, Write } from '../../support/ledger/entries.ts';
import { problemsOf } from '../../support/ledger/problems.ts';

interface PlacedValue {
  readonly partition: number;
  readonly offset: number;
  readonly value: string;
}

/** A committed record, as an audit has read it. */
interface StoredRecord extends PlacedValue {
  readonly key: string;
}

const PARTITIONS = 3;
const EXAMPLES_MAX = 5;
/** The producers go on during an audit, and an early audit may have nothing to compare yet. */
const GROWING: Policy = { mayHaveOthers: true, mayBeEmpty: true };

/**
 * Collects the lines of the Java program, and judges them. A line has tabs between its words:
 * ```
 * acked PARTITION OFFSET VALUE              the idempotent producer, for a record of "events"
 * transaction NUMBER committed|aborted      the transactional producer of "ledger"
 * read GROUP PARTITION OFFSET VALUE         a group has got a record of "events"
 * committed GROUP PARTITION OFFSET          the broker has confirmed that the group is done with that record
 * offset GROUP PARTITION OFFSET             an audit: the committed offset of a group
 * stored TOPIC PARTITION OFFSET KEY VALUE   an audit: a committed record
 * answer API ERROR                          an error code in any response
 * exception CLIENT CLASS MESSAGE            an error that has reached the application
 * ```
 */
export class History {
  /** Each as `API ERROR`. */
  readonly errorAnswers = new Set<string>();
  readonly exceptions: { readonly client: string; readonly name: string; readonly message: string }[] = [];
  private readonly acked: PlacedValue[] = [];
  private readonly outcomes = new Map<string, string>();
  /** For each group, its records by `partition/offset`. */
  private readonly read = new Map<string, Map<string, PlacedValue>>();
  /** Each as `group/partition/offset`. */
  private readonly committed = new Set<string>();
  /** The least offset that a group must have, by `group/partition`. */
  private readonly positions = new Map<string, number>();
  private readonly repeated: string[] = [];
  private stored = new Map<string, StoredRecord[]>();
  private offsets = new Map<string, number>();
  /** The promises that the brokers had made when the last audit began, and the records of the audit before it. */
  private due = this.promises();

  add(line: string): void {
    const [kind, a = '', b = '', c = '', d = '', e = ''] = line.split('\t');
    if (kind === 'acked') this.acked.push({ partition: Number(a), offset: Number(b), value: c });
    else if (kind === 'transaction') this.outcomes.set(a, b);
    else if (kind === 'offset') this.offsets.set(`${a}/${b}`, Number(c));
    else if (kind === 'answer') this.errorAnswers.add(`${a} ${b}`);
    else if (kind === 'exception') this.exceptions.push({ client: a, name: b, message: c });
    else if (kind === 'read') {
      const record = { partition: Number(b), offset: Number(c), value: d };
      this.read.set(a, (this.read.get(a) ?? new Map()).set(`${b}/${c}`, record));
      if (this.committed.has(`${a}/${b}/${c}`)) this.repeated.push(`${a}/${b}/${c}`);
    } else if (kind === 'committed') {
      this.committed.add(`${a}/${b}/${c}`);
      // A share group has no committed offset.
      if (a !== 'share') this.positions.set(`${a}/${b}`, Number(c) + 1);
    } else if (kind === 'stored') {
      if (!this.stored.has(a)) this.stored.set(a, []);
      this.stored.get(a)!.push({ partition: Number(b), offset: Number(c), key: d, value: e });
    } else throw new Error(`unexpected line: ${line}`);
  }

  /** The amount of work that each producer and each of `groups` has done. */
  progress(groups: readonly string[]): Map<string, number> {
    const read = groups.map(group => [group, this.read.get(group)?.size ?? 0] as const);
    return new Map([['producer', this.acked.length], ['transactions', this.outcomes.size], ...read]);
  }

  /** The number of records that Kafka Streams had counted at the last audit. */
  get counted(): number {
    return this.records('counts').length;
  }

  /** Call this before the program is told to audit. */
  beginAudit(): void {
    this.due = this.promises();
    this.stored = new Map();
    this.offsets = new Map();
  }

  /** Lists loss, doubling and disorder up to the last audit. */
  problems(): string[] {
    const { acked, outcomes, positions, records } = this.due;
    const events = this.valuesOf('events');
    const behind = positions.filter(([at, least]) => !((this.offsets.get(at) ?? -1) >= least));
    return [
      ...about('the acknowledged events', problemsOf(acked, events, GROWING)),
      ...about('the sequence of the events', problemsOf(sequenceAt(events), events, { mayBeEmpty: true })),
      ...about('the audit before', problemsOf(records, this.storedEntries(), GROWING)),
      ...about('the transactions', problemsOf(writesOf(outcomes), this.valuesOf('ledger'), GROWING)),
      ...[...this.read.keys()].flatMap(group => this.groupProblems(group, { mayMiss: true })),
      ...summary({
        'Kafka Streams has not counted exactly once': this.miscounts(),
        'groups have read records again after their commit': this.repeated,
        'committed offsets have gone back': behind.map(([at]) => at),
      }),
    ];
  }

  /** Lists the work that is left after the producers have ended: empty once all consumers have caught up. */
  unfinished(groups: readonly string[]): string[] {
    const events = this.valuesOf('events');
    return [
      ...groups.flatMap(group => this.groupProblems(group, {})),
      ...about('the acknowledged events', problemsOf(this.acked, events)),
      ...summary({
        'counts are missing': this.counted === events.length ? [] : [`${this.counted} of ${events.length}`],
      }),
    ];
  }

  private promises() {
    const { acked, outcomes, positions } = this;
    return {
      acked: [...acked],
      outcomes: [...outcomes],
      positions: [...positions],
      records: this.storedEntries(),
    };
  }

  private records(topic: string): readonly StoredRecord[] {
    return this.stored.get(topic) ?? [];
  }

  /** The records without their keys, which the producers and the groups do not print. */
  private valuesOf(topic: string): PlacedValue[] {
    return this.records(topic).map(({ partition, offset, value }) => ({ partition, offset, value }));
  }

  private storedEntries(): Entry[] {
    return [...this.stored].flatMap(([topic, all]) =>
      all.map(each => ({ ...each, partition: `${topic}-${each.partition}` })),
    );
  }

  /** Compares a group's records with the audit's. A share group gets its records in any order. */
  private groupProblems(group: string, policy: Policy): string[] {
    const read = [...(this.read.get(group)?.values() ?? [])].sort((a, b) => a.offset - b.offset);
    return about(`the group ${group}`, problemsOf(this.valuesOf('events'), read, { ...GROWING, ...policy }));
  }

  /** The counts of each key are 1, 2, 3 and so on. */
  private miscounts(): string[] {
    const last = new Map<string, number>();
    return this.records('counts').flatMap(({ key, value }) => {
      const before = last.get(key) ?? 0;
      last.set(key, Number(value));
      return Number(value) === before + 1 ? [] : [`${key}: ${value} after ${before}`];
    });
  }
}

/** The records that the producer's numbering puts at the offsets of `events`. */
function sequenceAt(events: readonly PlacedValue[]): Write[] {
  return events.map(({ partition, offset }) => ({
    partition,
    offset,
    value: `${offset * PARTITIONS + partition}`,
  }));
}

/** Each transaction writes its number to every partition. */
function writesOf(outcomes: readonly (readonly [string, string])[]): Write[] {
  return outcomes.flatMap(([value, end]) =>
    Array.from(
      { length: PARTITIONS },
      (_, partition): Write => ({
        partition,
        value,
        outcome: end === 'committed' ? 'acknowledged' : 'aborted',
      }),
    ),
  );
}

function about(subject: string, problems: readonly string[]): string[] {
  return problems.map(problem => `${subject}: ${problem}`);
}

function summary(found: Readonly<Record<string, readonly string[]>>): string[] {
  return Object.entries(found)
    .filter(([, cases]) => cases.length > 0)
    .map(([problem, cases]) => `${problem}: ${cases.length} (${cases.slice(0, EXAMPLES_MAX).join('; ')})`);
}
