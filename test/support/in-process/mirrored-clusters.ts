import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { expect, onTestFinished } from 'vitest';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/cluster/create-cluster.ts';
import { MemoryLogger, silentLogger } from '../../../src/common/base/logger.ts';
import { describeMirror } from '../../../src/common/client/admin/mirrors.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { parseBootstrapServers } from '../../../src/common/client/connection/bootstrap-servers.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { runTool } from '../commands/tool-runner.ts';

export const PATIENCE = { timeout: 45_000, interval: 100 };

/** A cluster in this process with its clients. All end with the test. */
export class ClusterWithClients {
  readonly cluster: Cluster;
  readonly client: ClusterClient;
  readonly kafka: Kafka;
  readonly log: MemoryLogger;

  private constructor(cluster: Cluster, log: MemoryLogger) {
    const parsed = parseBootstrapServers(cluster.bootstrapServers);
    this.cluster = cluster;
    this.log = log;
    this.client = new ClusterClient(new NodeRuntime(), silentLogger, parsed.ok ? parsed.value : []);
    this.kafka = new Kafka({
      ...cluster.clientSettings().kafkajs,
      logLevel: logLevel.NOTHING,
      retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 60 },
    });
  }

  static async start(options: ClusterOptions = {}): Promise<ClusterWithClients> {
    const logger = new MemoryLogger();
    const started = new ClusterWithClients(await createCluster({ brokers: 1, logger, ...options }), logger);
    onTestFinished(async () => {
      started.client.close();
      await started.cluster.close();
    });
    return started;
  }

  /** Runs a command of `odradek` against this cluster. */
  run(line: string, input = '') {
    return runTool([...line.split(' '), '-b', this.cluster.bootstrapServers], { input });
  }

  /** As {@link run}, for a command that must succeed. Returns its output. */
  async must(line: string, input = ''): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(line, input);
    expect(exitCode, `${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  /** As {@link must}, for a command that reports a loss. */
  async lossy(line: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.run(line);
    expect(exitCode, `${line}\n${stdout}${stderr}`).toBe(2);
    return stdout;
  }

  async connected<T extends { connect(): Promise<void>; disconnect(): Promise<void> }>(
    client: T,
  ): Promise<T> {
    await client.connect();
    onTestFinished(() => client.disconnect());
    return client;
  }

  producer(transactionalId?: string) {
    const options = {
      createPartitioner: Partitioners.DefaultPartitioner,
      idempotent: true,
      maxInFlightRequests: 1,
    };
    return this.connected(this.kafka.producer({ ...options, ...(transactionalId && { transactionalId }) }));
  }

  async offsetsOf(group: string): Promise<Record<string, number>> {
    const offsets = await committedOffsets(this.client, group);
    return Object.fromEntries(Array.from(offsets, ([key, { offset }]) => [key, Number(offset)]));
  }

  status() {
    return describeMirror(this.client, 'east');
  }

  /** Waits for a checkpoint that began after the call. */
  async checkpoint(): Promise<void> {
    const nowMs = Date.now();
    await expect.poll(async () => (await this.status()).checkpointMs, PATIENCE).toBeGreaterThan(nowMs);
  }
}

/** Starts a cluster whose brokers have the file of a mirror `east` with `properties`. It does not create the mirror. */
export async function startWest(properties: Readonly<Record<string, string>>, options: ClusterOptions = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-mirrors-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const file = join(directory, 'east.properties');
  writeFileSync(
    file,
    Object.entries(properties)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
  );
  const own = { 'odradek.mirror.directory': directory, 'odradek.mirror.interval.ms': 200 };
  return {
    west: await ClusterWithClients.start({ ...options, properties: { ...own, ...options.properties } }),
    file,
  };
}

/** Two clusters: `west` can mirror `east`. */
export async function startEastAndWest(source: ClusterOptions = {}, target: ClusterOptions = {}) {
  const east = await ClusterWithClients.start(source);
  return { east, ...(await startWest(east.cluster.clientSettings().java, target)) };
}
