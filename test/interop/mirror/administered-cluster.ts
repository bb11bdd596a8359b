import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { MirrorStatus } from '../../../src/common/client/admin/mirrors.ts';
import type { MirrorSummary } from '../../../src/programs/diagnosis/mirror-summary.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes, newKafkaId } from '../../support/processes/cluster-process.ts';
import { type ReadRecord, readTopic } from '../../support/clients/kcat-records.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import type { Properties } from '../../support/secured-listeners/security.ts';

export const PATIENCE = { timeout: 180_000, interval: 1_000 };

/** Several clusters on a small machine miss shorter timeouts. */
const NODE_PROPERTIES: Properties = {
  'broker.heartbeat.interval.ms': '1000',
  'broker.session.timeout.ms': '9000',
  'controller.quorum.fetch.timeout.ms': '5000',
  'transaction.state.log.num.partitions': '3',
  'log.cleaner.dedupe.buffer.size': '4194304',
};

const ON_ONE_NODE: Properties = Object.fromEntries(
  [
    'default.replication.factor',
    'min.insync.replicas',
    'offsets.topic.replication.factor',
    'transaction.state.log.replication.factor',
    'transaction.state.log.min.isr',
  ].map(key => [key, '1']),
);

export interface KraftClusterOptions {
  /** Default: Odradek. */
  readonly launch?: BrokerLaunch;
  /** Default: 1, 2 and 3. */
  readonly ids?: readonly number[];
  readonly properties?: Properties;
  readonly formatArguments?: readonly string[];
}

/** A folder that is removed when the test ends. */
export function testFolder(label: string): string {
  const { path, remove } = temporaryFolder(label);
  onTestFinished(remove);
  return path;
}

/** A cluster of any kind as its administrator sees it, at listeners without a login. */
export class AdministeredCluster {
  readonly bootstrap: string;
  /** All that the commands for this cluster have printed. */
  protected output = '';

  constructor(bootstrap: string) {
    this.bootstrap = bootstrap;
  }

  /** Runs a command of `odradek` against this cluster. */
  async run(line: string): Promise<CommandResult> {
    const result = await runTool([...line.split(' '), '-b', this.bootstrap]);
    this.output += result.stdout + result.stderr;
    return result;
  }

  /** As {@link run}, for a command that must succeed. Returns its output. */
  async must(line: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(line);
    expect(exitCode, `${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  /** Runs a snippet of the manual in a shell with `variables`, and returns its output. Rejects if a command fails. */
  async follow(snippet: string, variables: Properties, cwd = projectRoot): Promise<string> {
    const script = `odradek() { '${join(projectRoot, 'bin/odradek.mjs')}' "$@"; }\n${snippet}`;
    const options = { cwd, env: { ...process.env, ...variables }, timeoutMs: 300_000 };
    const { stdout, stderr } = await runCommand('sh', ['-e', '-c', script], options);
    this.output += stdout + stderr;
    return stdout;
  }

  /** The records of a topic as kcat reads them; with `uncommitted` also those of aborted and open transactions. */
  read(topic: string, isolation: 'committed' | 'uncommitted' = 'committed'): Promise<ReadRecord[]> {
    return readTopic(this.bootstrap, topic, PATIENCE.timeout, `read_${isolation}`);
  }

  /** Expects the same offsets, timestamps, keys, values, headers and outcomes of transactions in both clusters. */
  async expectCopyOf(source: AdministeredCluster, topics: readonly string[]): Promise<void> {
    for (const topic of topics) {
      for (const isolation of ['committed', 'uncommitted'] as const) {
        const records = await source.read(topic, isolation);
        expect(records.length, topic).toBeGreaterThan(0);
        expect(await this.read(topic, isolation), `${topic}, ${isolation}`).toEqual(records);
      }
    }
  }
}

/** A cluster of processes in KRaft mode, which end with the test. */
export class KraftCluster extends AdministeredCluster {
  readonly cluster: ClusterProcess;
  private readonly folder: string;

  private constructor(cluster: ClusterProcess, folder: string) {
    super(cluster.bootstrap);
    this.cluster = cluster;
    this.folder = folder;
  }

  /** Formats the nodes with a cluster id of their own, and starts nothing. */
  static async create(options: KraftClusterOptions = {}): Promise<KraftCluster> {
    const { launch = odradek(), ids = [1, 2, 3], formatArguments = [] } = options;
    const folder = testFolder('mirror-site');
    mkdirSync(join(folder, 'mirrors'));
    const cluster = await ClusterProcess.create({
      workDirectory: join(folder, 'nodes'),
      nodes: combinedNodes(launch, ids),
      clusterId: newKafkaId(),
      formatArguments,
      properties: {
        ...NODE_PROPERTIES,
        ...(ids.length === 1 && ON_ONE_NODE),
        'odradek.mirror.directory': join(folder, 'mirrors'),
        'odradek.mirror.interval.ms': '1000',
        ...options.properties,
      },
    });
    onTestFinished(() => cluster.dispose());
    return new KraftCluster(cluster, folder);
  }

  /** Writes a file into the directory where the brokers look for their sources. */
  place(name: string, text: string): void {
    writeFileSync(join(this.folder, 'mirrors', name), text);
  }

  async status(mirror: string): Promise<MirrorStatus & { readonly summary: MirrorSummary }> {
    return JSON.parse(await this.must(`mirror status ${mirror} --json`))[0];
  }

  /** Waits for a checkpoint that began after the call, and until every partition is being copied without a finding. */
  async caughtUp(mirror: string): Promise<void> {
    const nowMs = Date.now();
    const look = async () => {
      const { checkpointMs, summary } = await this.status(mirror);
      const states = [...new Set(summary.topics.map(({ state }) => state))];
      return { hasCheckpoint: checkpointMs > nowMs, states, notes: summary.notes };
    };
    await expect.poll(look, PATIENCE).toEqual({ hasCheckpoint: true, states: ['copying'], notes: [] });
  }

  /** The places that have `text`: the output of commands, and the nodes' logs, metadata and other files. */
  placesOf(text: string): string[] {
    const files = readdirSync(join(this.folder, 'nodes'), { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name));
    const found = files.filter(file => readFileSync(file).includes(text));
    return this.output.includes(text) ? ['the output of a command', ...found] : found;
  }
}
