import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../../src/common/client/cluster/topic-leaders.ts';
import { parseBootstrapServers } from '../../../src/common/client/connection/bootstrap-servers.ts';
import type { ReadRecord } from '../../../src/common/client/consumer/fetched-records.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { readNodes } from '../../../src/programs/nodes/configuration-files.ts';
import { formatNodes } from '../../../src/programs/nodes/format/format-nodes.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { KafkaRaftServer } from '../../../src/broker/server/wiring/kafka-raft-server.ts';
import { WORKER_TASKS } from '../../../src/broker/server/wiring/worker-tasks.ts';
import { freePorts } from '../processes/free-ports.ts';
import type { CommandResult } from '../processes/run-command.ts';
import { runTool, toolContext } from '../commands/tool-runner.ts';

export const BACKUP_KEY = 'a key for tests, with more than 32 characters';

/** Few partitions and short intervals. */
export const QUICK_PROPERTIES: Readonly<Record<string, string>> = {
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '1',
  'rlmm.config.remote.log.metadata.topic.num.partitions': '2',
  'group.initial.rebalance.delay.ms': '0',
  'remote.log.manager.task.interval.ms': '100',
  'backup.interval.ms': '100',
};

/** A working directory with configuration files, in which commands and nodes of this process run. */
export class RestoreSite {
  readonly root = mkdtempSync(join(tmpdir(), 'odradek-restore-'));
  private readonly runtime = new NodeRuntime({ tasks: WORKER_TASKS });
  private readonly context = { ...toolContext(), workingDirectory: this.root };
  private readonly servers = new Set<KafkaRaftServer>();
  private readonly clients: ClusterClient[] = [];

  /** Writes the files of a cluster with a dynamic quorum. Node `n` has `<data>/<n>`. Resolves with its addresses. */
  async configure(files: readonly string[], data: string, properties: readonly string[]): Promise<string> {
    const ports = await freePorts(2 * files.length);
    const controllers = files.map((_, index) => `127.0.0.1:${ports[2 * index + 1]}`);
    files.forEach((file, index) => {
      const lines = [
        'process.roles=broker,controller',
        `node.id=${index + 1}`,
        `listeners=PLAINTEXT://127.0.0.1:${ports[2 * index]},CONTROLLER://${controllers[index]}`,
        'controller.listener.names=CONTROLLER',
        `controller.quorum.bootstrap.servers=${controllers.join()}`,
        'controller.quorum.election.timeout.ms=200',
        'controller.quorum.fetch.timeout.ms=1000',
        'broker.heartbeat.interval.ms=100',
        'controlled.shutdown.enable=false',
        `log.dirs=${data}/${index + 1}`,
        ...Object.entries(QUICK_PROPERTIES).map(entry => entry.join('=')),
        ...properties,
      ];
      mkdirSync(dirname(join(this.root, file)), { recursive: true });
      writeFileSync(join(this.root, file), `${lines.join('\n')}\n`);
    });
    return files.map((_, index) => `127.0.0.1:${ports[2 * index]}`).join();
  }

  format(path: string): void {
    formatNodes(
      this.context,
      readNodes(this.context, [path]),
      path.endsWith('.properties') ? {} : { directory: join(this.root, path) },
    );
  }

  /** Starts the nodes of a file or a directory. */
  async start(path: string): Promise<KafkaRaftServer[]> {
    const nodes = readNodes(this.context, [path]);
    const servers = nodes.map(({ config }) => new KafkaRaftServer(this.runtime, config, silentLogger, {}));
    for (const server of servers) this.servers.add(server);
    await Promise.all(servers.map(server => server.start()));
    return servers;
  }

  async stop(): Promise<void> {
    for (const client of this.clients.splice(0)) client.close();
    await Promise.all([...this.servers].map(server => server.stop()));
    this.servers.clear();
  }

  /** Runs a line that begins with `odradek`. */
  run(line: string): Promise<CommandResult> {
    const words = line.trim().split(/\s+/).slice(1);
    return runTool(words, { workingDirectory: this.root, environment: { TMPDIR: this.root } });
  }

  /** A client that {@link stop} closes. */
  connect(addresses: string): ClusterClient {
    const parsed = parseBootstrapServers(addresses);
    if (!parsed.ok) throw new Error(parsed.problem);
    this.clients.push(new ClusterClient(this.runtime, silentLogger, parsed.value, {}));
    return this.clients.at(-1)!;
  }

  async close(): Promise<void> {
    await this.stop();
    await this.runtime.executor.close();
    rmSync(this.root, { recursive: true, force: true });
  }
}

/** The paths of the files under a directory that a broker may be changing, sorted. */
export function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true })
      .flatMap(entry =>
        entry.isDirectory() ? filesIn(join(directory, entry.name)) : [join(directory, entry.name)],
      )
      .sort();
  } catch (error) {
    if (existsSync(directory)) throw error;
    return [];
  }
}

/** The name and a hash of each file under a directory. */
export function contentOf(directory: string): string[] {
  const hashOf = (path: string): string => createHash('sha256').update(readFileSync(path)).digest('hex');
  return filesIn(directory).map(path => `${path.slice(directory.length)} ${hashOf(path)}`);
}

/** The manifests in a directory store. */
export function manifestsIn(store: string): { path: string; brokerId: number; capturedMs: number }[] {
  return filesIn(join(store, 'odradek/backup')).flatMap(path => {
    const [, brokerId, capturedMs] = /\/manifests\/(\d+)-\d+-(\d+)$/.exec(path) ?? [];
    return brokerId === undefined
      ? []
      : [{ path, brokerId: Number(brokerId), capturedMs: Number(capturedMs) }];
  });
}

/** Waits until each of the brokers has finished a backup that it began after this call. */
export async function awaitBackup(store: string, brokerIds: readonly number[]): Promise<void> {
  const nowMs = Date.now();
  const done = (): number[] =>
    manifestsIn(store).flatMap(({ brokerId, capturedMs }) => (capturedMs > nowMs ? [brokerId] : []));
  await expect.poll(done).toEqual(expect.arrayContaining([...brokerIds]));
}

/** Reads all partitions of a topic with `read_committed`, from their starts to their high watermarks. */
export async function readCommitted(client: ClusterClient, topic: string): Promise<ReadRecord[]> {
  const leaders = new TopicLeaders(client, [topic]);
  await leaders.refresh();
  const ends = await positionsAt(client, leaders.partitions, LATEST);
  const starts = await positionsAt(client, leaders.partitions, EARLIEST);
  const reader = new RecordReader(client, starts, { onlyCommitted: true });
  const records: ReadRecord[] = [];
  const deadlineMs = Date.now() + 60_000;
  while (reader.next.some(({ partition, offset }) => offset < ends[partition]!.offset)) {
    if (Date.now() > deadlineMs)
      throw new Error(`${topic} cannot be read to its end: a transaction may be open`);
    for (const record of await reader.poll(50)) records.push(record);
  }
  return records;
}
