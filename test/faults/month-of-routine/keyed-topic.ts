import { isDeepStrictEqual } from 'node:util';
import type { SimRandom } from '../../support/sim-random.ts';
import { lastValues, readTopic, type WrittenRecord, writeTopic } from '../../support/kcat-records.ts';
import { tracer } from '../../support/leftovers.ts';

/** Enough keys that each write reaches every partition, whose segments then roll. */
const BUSY_KEYS = 12;

/** A topic that kcat writes with `acks=all`, and the values that its keys must have. One operation runs at a time. */
export class KeyedTopic {
  readonly name: string;
  /** Is in every value. A later topic with the same name has another one. */
  readonly tracer: string;
  /** The tracers of the keys whose tombstones were acknowledged. */
  readonly deletedKeys: string[] = [];
  private readonly values = new Map<string, string>();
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
      const keys = [...this.values.keys()].filter(key => !key.startsWith('busy') && random.chance(0.5));
      await this.send(keys.map(key => ({ key, value: null })));
      this.deletedKeys.push(...keys);
      return keys;
    });
  }

  /** For a topic with one partition. `deleteBelow` must delete the records below its offset, which are all records. */
  deleteRecords(deleteBelow: (offset: number) => Promise<void>): Promise<void> {
    return this.inTurn(async () => {
      await deleteBelow(this.recordCount);
      this.values.clear();
    });
  }

  /** Reads the topic, and describes the keys with a wrong value. */
  async problems(): Promise<string[]> {
    const read = lastValues(await readTopic(this.bootstrap(), this.name));
    if (isDeepStrictEqual(read, this.values)) return [];
    const wrong = [...new Set([...read.keys(), ...this.values.keys()])]
      .filter(key => read.get(key) !== this.values.get(key))
      .map(key => `${key} is ${read.get(key)}, not ${this.values.get(key)}`);
    return [`${wrong.length} keys of ${this.name} are wrong: ${wrong.slice(0, 5).join('; ')}`];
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
    for (const { key, value } of records) {
      if (value === null) this.values.delete(key);
      else this.values.set(key, value);
    }
  }
}
