import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { lastValues, readTopic, type WrittenRecord, writeTopic } from '../../support/clients/kcat-records.ts';
import { problemsOf } from '../../support/ledger/problems.ts';
import { tracer } from '../../support/logs/leftovers.ts';

/** Enough keys that each write reaches every partition, whose segments then roll. */
const BUSY_KEYS = 12;

/** A topic that kcat writes with `acks=all`, and the values that its keys must have. One operation runs at a time. */
export class KeyedTopic {
  readonly name: string;
  /** Is in every value. A later topic with the same name has another one. */
  readonly tracer: string;
  /** The tracers of the keys whose tombstones were acknowledged. */
  readonly deletedKeys: string[] = [];
  /** The acknowledged records that DeleteRecords has not removed. */
  private written: WrittenRecord[] = [];
  private readonly bootstrap: () => string;
  private last: Promise<unknown> = Promise.resolve();
  private recordCount = 0;

  constructor(name: string, generation: number, bootstrap: () => string) {
    this.name = name;
    this.tracer = tracer(`topic ${name} ${generation}`);
    this.bootstrap = bootstrap;
  }

  /** Overwrites the busy keys, and adds `count` keys that are never written again. */
  write(count: number): Promise<void> {
    return this.inTurn(() => {
      const busy = Array.from({ length: BUSY_KEYS }, (_, index) => `busy ${index}`);
      const added = Array.from({ length: count }, (_, index) =>
        tracer(`key ${this.name} ${this.recordCount + index}`),
      );
      return this.send(
        [...busy, ...added].map(key => ({ key, value: `${this.tracer} ${this.recordCount}` })),
      );
    });
  }

  /** Writes tombstones for about half of the keys that are never written again. Returns those keys. */
  deleteKeys(random: SimRandom): Promise<string[]> {
    return this.inTurn(async () => {
      const keys = [...lastValues(this.written).keys()].filter(
        key => !key.startsWith('busy') && random.chance(0.5),
      );
      await this.send(keys.map(key => ({ key, value: null })));
      this.deletedKeys.push(...keys);
      return keys;
    });
  }

  /** For a topic with one partition. `deleteBelow` must delete the records below its offset, which are all records. */
  deleteRecords(deleteBelow: (offset: number) => Promise<void>): Promise<void> {
    return this.inTurn(async () => {
      await deleteBelow(this.recordCount);
      this.written = [];
    });
  }

  /** Reads the topic, which must have the last value of each key. */
  async problems(): Promise<string[]> {
    const read = await readTopic(this.bootstrap(), this.name);
    // DeleteRecords may have removed all records, and a passing topic may not have had any yet.
    const problems = problemsOf(this.written, read, { isCompacted: true, mayRepeat: true, mayBeEmpty: true });
    return problems.map(problem => `${this.name}: ${problem}`);
  }

  /** Runs `work` while no other operation does. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.last.then(work);
    this.last = result;
    return result;
  }

  private async send(records: readonly WrittenRecord[]): Promise<void> {
    await writeTopic(this.bootstrap(), this.name, records);
    this.recordCount += records.length;
    this.written.push(...records);
  }
}
