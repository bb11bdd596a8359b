import { join } from 'node:path';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import type { Entry } from '../../support/ledger/entries.ts';
import { problemsOf } from '../../support/ledger/problems.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import type { RunningCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import type { Machine } from './machine.ts';
import { LIFETIME_MS } from './site.ts';

export const STEADY_TOPIC = 'steady';
export const STEADY_PARTITIONS = 8;

/** A producer of librdkafka on one machine, which retries for ever, and the list of its acknowledged records. */
export class SteadyProducer {
  /** Each entry is `PARTITION OFFSET VALUE`. */
  readonly acknowledged: string[];
  private readonly failures: string[];
  private readonly machine: Machine;
  private readonly settings: readonly string[];
  private readonly command: RunningCommand;

  /** The machine needs kcat and python3-confluent-kafka. `settings` are librdkafka's. `earlier` must be drained. */
  constructor(machine: Machine, settings: Readonly<Record<string, string>>, earlier?: SteadyProducer) {
    this.acknowledged = [...(earlier?.acknowledged ?? [])];
    this.failures = [...(earlier?.failures ?? [])];
    this.machine = machine;
    this.settings = Object.entries(settings).map(([key, value]) => `'${key}=${value}'`);
    const program = machine.upload(join(projectRoot, 'test/release/linux-hosts/steady-producer.py'));
    this.command = machine.start(
      `python3 ${program} ${STEADY_TOPIC} ${STEADY_PARTITIONS} ${this.acknowledged.length} ${this.settings.join(' ')}`,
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
        () => partitions().size === STEADY_PARTITIONS,
        FAULT_PATIENCE,
      ),
      this.command.result,
    ]);
  }

  /** Returns the records that have failed, and the differences between the topic and the acknowledged records. */
  async problems(): Promise<string[]> {
    const written = this.acknowledged.map(entryOf).sort((a, b) => Number(a.value) - Number(b.value));
    const read = (await this.read()).map(entryOf);
    // The producer goes on while the topic is read.
    return [...this.failures, ...problemsOf(written, read, { mayHaveOthers: true })];
  }

  /** Ends the producer when all its records are acknowledged. */
  async drain(): Promise<void> {
    this.command.child.stdin?.end();
    await this.command.result;
  }

  /** Reads the whole topic, in the form of {@link acknowledged}. */
  async read(): Promise<string[]> {
    const flags = this.settings.map(setting => `-X ${setting}`).join(' ');
    const command = `kcat -C -t ${STEADY_TOPIC} -e -q -X fetch.wait.max.ms=10 -f '%p %o %s\\n' ${flags}`;
    return (await this.machine.output(command, { timeoutMs: 90_000 })).split('\n');
  }
}

function entryOf(line: string): Entry {
  const [partition, offset, value = ''] = line.split(' ');
  // librdkafka reports no offset for a batch whose answer was an error or is lost, if the next batch is acknowledged.
  return { partition: Number(partition), offset: offset === 'None' ? undefined : Number(offset), value };
}
