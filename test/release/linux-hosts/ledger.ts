import { join } from 'node:path';
import { FAULT_PATIENCE } from '../../support/fault-patience.ts';
import { projectRoot } from '../../support/project.ts';
import type { RunningCommand } from '../../support/run-command.ts';
import { until } from '../../support/until.ts';
import type { Machine } from './machine.ts';
import { LIFETIME_MS } from './site.ts';

export const LEDGER_TOPIC = 'ledger';
export const LEDGER_PARTITIONS = 8;

/** A producer of librdkafka on one machine, which retries for ever, and the list of its acknowledged records. */
export class Ledger {
  /** Each entry is `PARTITION OFFSET VALUE`. */
  readonly acknowledged: string[];
  private readonly failures: string[];
  private readonly machine: Machine;
  private readonly settings: readonly string[];
  private readonly producer: RunningCommand;

  /** The machine needs kcat and python3-confluent-kafka. `settings` are librdkafka's. `earlier` must be drained. */
  constructor(machine: Machine, settings: Readonly<Record<string, string>>, earlier?: Ledger) {
    this.acknowledged = [...(earlier?.acknowledged ?? [])];
    this.failures = [...(earlier?.failures ?? [])];
    this.machine = machine;
    this.settings = Object.entries(settings).map(([key, value]) => `'${key}=${value}'`);
    const program = machine.upload(join(projectRoot, 'test/release/linux-hosts/ledger.py'));
    this.producer = machine.start(
      `python3 ${program} ${LEDGER_TOPIC} ${LEDGER_PARTITIONS} ${this.acknowledged.length} ${this.settings.join(' ')}`,
      {
        keepInputOpen: true,
        timeoutMs: LIFETIME_MS,
        onLine: line => (line.startsWith('failed') ? this.failures : this.acknowledged).push(line),
      },
    );
  }

  /** Waits until every partition has acknowledged another record. */
  async advances(): Promise<void> {
    const before = this.acknowledged.length;
    const partitions = () => new Set(this.acknowledged.slice(before).map(line => line.split(' ')[0]));
    await Promise.race([
      until(
        'each partition acknowledges a record',
        () => partitions().size === LEDGER_PARTITIONS,
        FAULT_PATIENCE,
      ),
      this.producer.result,
    ]);
  }

  /** Returns the records that have failed, and the acknowledged records that the topic lacks at their offsets. */
  async problems(): Promise<string[]> {
    const expected = [...this.acknowledged];
    // librdkafka reports no offset for a batch whose answer was an error or is lost, if the next batch is acknowledged.
    const stored = new Set((await this.read()).flatMap(line => [line, line.replace(/ \d+ /, ' None ')]));
    return [...this.failures, ...expected.filter(line => !stored.has(line)).map(line => `missing ${line}`)];
  }

  /** Ends the producer when all its records are acknowledged. */
  async drain(): Promise<void> {
    this.producer.child.stdin?.end();
    await this.producer.result;
  }

  /** Reads the whole topic, in the form of {@link acknowledged}. */
  async read(): Promise<string[]> {
    const flags = this.settings.map(setting => `-X ${setting}`).join(' ');
    const command = `kcat -C -t ${LEDGER_TOPIC} -e -q -X fetch.wait.max.ms=10 -f '%p %o %s\\n' ${flags}`;
    return (await this.machine.output(command, { timeoutMs: 90_000 })).split('\n');
  }
}
