import { expect } from 'vitest';
import { propertiesOf, snippetsOf, snippetWith } from '../../support/manual/document-snippets.ts';
import type { CommandResult } from '../../support/processes/run-command.ts';
import { untilPasses } from '../../support/runner/until.ts';
import { OPERATOR } from './base-system.ts';
import { builtPackage } from './built-packages.ts';
import { STEADY_PARTITIONS, STEADY_TOPIC, SteadyProducer } from './steady-producer.ts';
import type { Machine, MachineCommandOptions } from './machine.ts';
import { Machines } from './machines.ts';

export const FIRST = ['kafka-1', 'kafka-2', 'kafka-3'];
const BOOTSTRAP = FIRST.map(name => `${name}:9092`).join(',');
export const ADMIN = `--bootstrap-server ${BOOTSTRAP} --command-config secure/admin.conf`;
export const CHECK = `odradek cluster status --check ${ADMIN}`;
/** systemd gives each start of a service a new id. */
export const START = 'systemctl show odradek --value --property InvocationID';
export const PATIENCE = { timeout: 150_000, interval: 2000 };

/** The blocks of commands of the manual, by the comment in their first line. */
export function blocksOf(snippets: readonly { text: string }[]): Map<string, string> {
  return new Map(snippets.map(({ text }) => [text.split('\n')[0]!.slice(2), text]));
}

/** The blocks of the production guide, and those of the later tasks to which it links. */
export const GUIDE = [
  ...snippetsOf('docs/operators/PRODUCTION.md', 'sh'),
  ...[
    snippetWith('^# Pin a restore point\n'),
    snippetWith('^# Change the version\n'),
    snippetWith('^# Release the pin\n'),
    snippetWith('^# Drain a machine\n'),
    snippetWith('^# Undrain it\n'),
    snippetWith('^# Renew the certificates\n'),
    snippetWith('^# Replace a disk\n'),
    snippetWith('^# Replace a machine\n'),
  ].map(text => ({ text })),
];

/** Follows the manual on a workstation that has the package as `odradek.deb`. */
export class Administrator {
  readonly machines: Machines;
  readonly workstation: Machine;
  readonly followed = new Set<string>();
  private readonly blocks: ReadonlyMap<string, string>;

  private constructor(machines: Machines, blocks: ReadonlyMap<string, string>) {
    this.machines = machines;
    this.workstation = machines.get('workstation');
    this.blocks = blocks;
  }

  /** Only the workstation is on at first. */
  static async arrive(blocks: ReadonlyMap<string, string>): Promise<Administrator> {
    const [file, machines] = await Promise.all([builtPackage('deb'), Machines.open()]);
    const administrator = new Administrator(machines, blocks);
    await administrator.workstation.powerOn();
    await administrator.takePackage(file);
    return administrator;
  }

  get nodes(): Machine[] {
    return this.machines.running.filter(machine => machine !== this.workstation);
  }

  async takePackage(file: string): Promise<void> {
    await this.run(`cp ${this.workstation.upload(file)} odradek.deb`);
  }

  run(script: string, options: MachineCommandOptions = {}): Promise<CommandResult> {
    return this.workstation.run(script, { ...options, user: OPERATOR });
  }

  /** Returns both outputs of a script. VERBOSE=1 prints them. */
  async output(script: string): Promise<string> {
    const { stdout, stderr } = await this.run(script);
    if (process.env['VERBOSE'] !== undefined) console.log(`${script}\n${stdout}${stderr}`);
    return stdout + stderr;
  }

  onNodes(script: string): Promise<string[]> {
    return Promise.all(this.nodes.map(node => node.output(script)));
  }

  /** Runs a block of the manual, and returns its output. */
  follow(title: string, edit = (text: string) => text): Promise<string> {
    const block = this.blocks.get(title);
    if (block === undefined) throw new Error(`the manual has no block '${title}'`);
    this.followed.add(title);
    // A loop of the manual ends with `break` after a failure, and its exit code would be 0.
    return this.output(`break() { exit 1; }\n${edit(block)}`);
  }

  /** librdkafka's settings for the user `admin`. */
  async clientSettings(): Promise<Record<string, string>> {
    const admin = propertiesOf((await this.run('cat secure/admin.conf')).stdout);
    return {
      'bootstrap.servers': BOOTSTRAP,
      'security.protocol': 'sasl_ssl',
      'ssl.ca.location': `/home/${OPERATOR}/secure/authority.pem`,
      'ssl.endpoint.identification.algorithm': 'https',
      'sasl.mechanism': admin['sasl.mechanism']!,
      'sasl.username': 'admin',
      'sasl.password': /password="([^"]*)"/.exec(admin['sasl.jaas.config']!)![1]!,
    };
  }

  async startProducer(): Promise<SteadyProducer> {
    await this.workstation.run('apt-get install -y kcat python3-confluent-kafka');
    await this.run(`odradek topic create ${STEADY_TOPIC} -p ${STEADY_PARTITIONS} ${ADMIN}`);
    return new SteadyProducer(this.workstation, await this.clientSettings());
  }

  /** Waits until the cluster has no problem and takes writes, and then reads every acknowledged record. */
  async expectServing(producer: SteadyProducer): Promise<void> {
    await untilPasses(() => this.run(CHECK), PATIENCE);
    await producer.advances();
    expect(await producer.problems()).toEqual([]);
  }

  async restorePoints(): Promise<{ until: string; pin: { label: string } | null }[]> {
    const { stdout } = await this.run('sudo odradek cluster points secure/node-100.properties --json');
    return JSON.parse(stdout).backups.flatMap(({ points }: { points: unknown[] }) => points);
  }

  async awaitNewBackup(): Promise<void> {
    const now = Date.now();
    const newestMs = async () =>
      Math.max(...(await this.restorePoints()).map(({ until }) => Date.parse(until)));
    await expect.poll(newestMs, PATIENCE).toBeGreaterThan(now);
  }

  async printJournals(): Promise<void> {
    const journal =
      'journalctl --unit odradek --unit odradek-install --priority warning --lines 15 | cut -c -400';
    for (const text of await this.onNodes(journal)) console.log(text);
  }
}
