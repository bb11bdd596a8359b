/** A committed record, as an audit has read it. */
interface StoredRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: string;
  readonly value: string;
}

const PARTITIONS = 3;
const EXAMPLES_MAX = 5;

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
  /** Values by `partition/offset`. */
  private readonly acked = new Map<string, string>();
  private readonly outcomes = new Map<string, string>();
  /** For each group, values by `partition/offset`. */
  private readonly read = new Map<string, Map<string, string>>();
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
    if (kind === 'acked') this.acked.set(`${a}/${b}`, c);
    else if (kind === 'transaction') this.outcomes.set(a, b);
    else if (kind === 'offset') this.offsets.set(`${a}/${b}`, Number(c));
    else if (kind === 'answer') this.errorAnswers.add(`${a} ${b}`);
    else if (kind === 'exception') this.exceptions.push({ client: a, name: b, message: c });
    else if (kind === 'read') {
      this.read.set(a, (this.read.get(a) ?? new Map()).set(`${b}/${c}`, d));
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
    return new Map([['producer', this.acked.size], ['transactions', this.outcomes.size], ...read]);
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
    const { acked, positions, records } = this.due;
    const events = new Map(this.records('events').map(each => [placeOf(each), each.value]));
    const now = new Set(this.storedLines());
    const misread = [...this.read].flatMap(([group, values]) =>
      [...values]
        .filter(([at, value]) => (events.get(at) ?? value) !== value)
        .map(([at]) => `${group}/${at}`),
    );
    const behind = positions.filter(([at, least]) => !((this.offsets.get(at) ?? -1) >= least));
    return summary({
      'acknowledged records are lost': acked
        .filter(([at, value]) => events.get(at) !== value)
        .map(([at]) => at),
      'records are doubled, missing or out of order': this.records('events')
        .filter(({ partition, offset, value }) => Number(value) !== offset * PARTITIONS + partition)
        .map(placeOf),
      'records of the audit before have changed': records.filter(line => !now.has(line)),
      'transactions are not atomic': this.brokenTransactions(),
      'Kafka Streams has not counted exactly once': this.miscounts(),
      'groups have read other values than the log has': misread,
      'groups have read records again after their commit': this.repeated,
      'committed offsets have gone back': behind.map(([at]) => at),
    });
  }

  /** Lists the work that is left after the producers have ended: empty once all consumers have caught up. */
  unfinished(groups: readonly string[]): string[] {
    const events = this.records('events');
    const unread = (group: string): string[] =>
      events
        .filter(each => this.read.get(group)?.has(placeOf(each)) !== true)
        .map(each => `${group}/${placeOf(each)}`);
    return summary({
      'records were never read': groups.flatMap(unread),
      'records were never acknowledged': events.map(placeOf).filter(at => !this.acked.has(at)),
      'counts are missing': this.counted === events.length ? [] : [`${this.counted} of ${events.length}`],
    });
  }

  private promises() {
    const { acked, outcomes, positions } = this;
    return {
      acked: [...acked],
      outcomes: [...outcomes],
      positions: [...positions],
      records: this.storedLines(),
    };
  }

  private records(topic: string): readonly StoredRecord[] {
    return this.stored.get(topic) ?? [];
  }

  private storedLines(): string[] {
    return [...this.stored].flatMap(([topic, all]) =>
      all.map(each => `${topic}/${placeOf(each)}=${each.value}`),
    );
  }

  /** A committed transaction has one record in each partition, and an aborted one has none. */
  private brokenTransactions(): string[] {
    const partitionsOf = new Map<string, number[]>();
    for (const { value, partition } of this.records('ledger')) {
      partitionsOf.set(value, [...(partitionsOf.get(value) ?? []), partition]);
    }
    return this.due.outcomes.flatMap(([number, outcome]) => {
      const found = (partitionsOf.get(number) ?? []).sort().join();
      return found === (outcome === 'committed' ? '0,1,2' : '')
        ? []
        : [`${number} ${outcome}, in partitions [${found}]`];
    });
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

function placeOf({ partition, offset }: StoredRecord): string {
  return `${partition}/${offset}`;
}

function summary(found: Readonly<Record<string, readonly string[]>>): string[] {
  return Object.entries(found)
    .filter(([, cases]) => cases.length > 0)
    .map(([problem, cases]) => `${problem}: ${cases.length} (${cases.slice(0, EXAMPLES_MAX).join('; ')})`);
}
