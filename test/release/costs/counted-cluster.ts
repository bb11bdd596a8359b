import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { Api } from '../../../src/common/protocol/api.ts';
import { DESCRIBE_QUORUM } from '../../../src/common/protocol/messages/55-describe-quorum.ts';
import type { Infer, Input, Message } from '../../../src/common/protocol/schema.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import {
  askMetadata,
  ClusterProcess,
  type NodeOptions,
  problemIn,
} from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import type { NodeProperties } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { LockStep } from './lock-step.ts';
import { Probe } from './probe.ts';

const NEVER_MS = `${24 * 3_600_000}`;
const COMMAND_SLOT = 0;
const COMMAND_MS = 300_000;
const LOOK_EVERY_MS = 100;

const PROPERTIES: NodeProperties = {
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
  // Both builds must make the same promise, and the releases up to 0.3.0 have another default.
  'log.durability': 'page-cache',
  // A killed node is fenced within the aftermath.
  'broker.session.timeout.ms': '5000',
  // Each node gets one coordinator of each kind, so their random placement changes no count.
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  // Delayed and periodic work would count for the operation during which it is due.
  'group.initial.rebalance.delay.ms': '0',
  'log.segment.delete.delay.ms': '100',
  'metadata.max.idle.interval.ms': '0',
  'healing.scrub.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
  'log.cleaner.backoff.ms': NEVER_MS,
  'log.flush.offset.checkpoint.interval.ms': NEVER_MS,
  'log.flush.start.offset.checkpoint.interval.ms': NEVER_MS,
  'replica.high.watermark.checkpoint.interval.ms': NEVER_MS,
  'log.retention.check.interval.ms': NEVER_MS,
};

/** Three combined nodes of one build in a {@link LockStep}. Call the methods that wait only inside `steps.run`. */
export class CountedCluster {
  readonly steps: LockStep;
  /** The ids of the nodes. The first is the active controller, so that no count depends on who wins the election. */
  ids: readonly [number, number, number] = [1, 2, 3];
  private readonly root: string;
  private readonly processes: ClusterProcess;
  /** The ports of the proxies for clients, by node. */
  private readonly ports: ReadonlyMap<number, number>;
  private readonly clients = new Map<number, WireClient>();

  private constructor(root: string, steps: LockStep, processes: ClusterProcess, ports: Map<number, number>) {
    this.root = root;
    this.steps = steps;
    this.processes = processes;
    this.ports = ports;
  }

  /** Formats nodes of the build in `root`, with their files in `folder`; starts nothing. */
  static async create(root: string, folder: string): Promise<CountedCluster> {
    const steps = new LockStep(await Probe.create(realpathSync(folder)));
    const { network, probe } = steps;
    const plain = odradek(root);
    const ports = new Map<number, number>();
    const voters: string[] = [];
    const nodes: NodeOptions[] = [];
    for (const id of [1, 2, 3]) {
      const [port, replicaPort, controllerPort] = [await freePort(), await freePort(), await freePort()];
      const proxies = [
        await network.inFrontOf(port, 'client'),
        await network.inFrontOf(replicaPort, 'node'),
        await network.inFrontOf(controllerPort, 'node'),
      ] as const;
      ports.set(id, proxies[0]);
      voters.push(`${id}@127.0.0.1:${proxies[2]}`);
      const env = probe.environment(id);
      const launch: BrokerLaunch = { ...plain, command: (...args) => ({ ...plain.command(...args), env }) };
      const properties = {
        listeners: listenersAt([port, replicaPort, controllerPort]),
        'advertised.listeners': listenersAt(proxies),
        'listener.security.protocol.map': LISTENERS.map(name => `${name}:PLAINTEXT`).join(),
        'inter.broker.listener.name': 'REPLICAS',
      };
      const place = { id, port, controllerPort, dataDirectory: join(probe.dataFolder, `${id}`) };
      nodes.push({ ...place, roles: ['broker', 'controller'], launch, properties, ready: async () => true });
    }
    const processes = await ClusterProcess.create({
      workDirectory: folder,
      nodes,
      baseProperties: PROPERTIES,
      properties: { 'controller.quorum.voters': voters.join() },
    });
    return new CountedCluster(root, steps, processes, ports);
  }

  async startAll(): Promise<void> {
    await this.start(...this.ids);
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }];
    const { leaderId } = (await this.send(1, DESCRIBE_QUORUM, 2, { topics })).topics[0]!.partitions[0]!;
    const after = (id: number) => (id % 3) + 1;
    this.ids = [leaderId, after(leaderId), after(after(leaderId))];
  }

  /** Starts nodes, and waits until the cluster is healthy. */
  async start(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const { process } = this.processes.node(id);
      await process.start();
      this.steps.watch(id, process.pid);
    }
    await this.untilHealthy();
  }

  async end(id: number, how: 'stop' | 'kill'): Promise<void> {
    await this.processes.node(id).process[how]();
  }

  /** Waits until all nodes see each other, and all replicas in sync. Its requests pass no proxy, and are not counted. */
  async untilHealthy(): Promise<void> {
    for (const { process } of this.processes.nodes) {
      const isHealthy = async () => {
        const client = await WireClient.open(process);
        const metadata = await askMetadata(client).finally(() => client.close());
        return problemIn(metadata, this.ids.length) === undefined;
      };
      while (!(await isHealthy().catch(() => false))) await this.steps.sleep(LOOK_EVERY_MS);
    }
  }

  /** Sends a client's request to a node. */
  async send<Q extends Message, R extends Message>(
    id: number,
    api: Api<Q, R>,
    version: number,
    body: Input<Q>,
  ): Promise<Infer<R>> {
    return (await this.client(id)).send(api, version, body);
  }

  /** The client's connection to a node. */
  async client(id: number): Promise<WireClient> {
    if (this.clients.get(id)?.closed !== false)
      this.clients.set(id, await WireClient.open(this.ports.get(id)!));
    return this.clients.get(id)!;
  }

  /** Runs a command line of this build, such as `odradek topic list`, against the cluster. Returns its output. */
  async command(line: string, input = ''): Promise<string> {
    const [name, ...args] = line.split(' ');
    const { child, result } = startCommand(
      join(this.root, 'bin', name === 'odradek' ? 'odradek.mjs' : name!),
      [...args, '--bootstrap-server', `127.0.0.1:${this.ports.get(this.ids[1])}`],
      { env: this.steps.probe.environment(COMMAND_SLOT), input, timeoutMs: COMMAND_MS },
    );
    this.steps.watch(COMMAND_SLOT, child.pid!);
    return (await result).stdout;
  }

  logTails(): string {
    return this.processes.logTails();
  }

  async dispose(): Promise<void> {
    await this.processes.dispose();
    this.steps.close();
  }
}

const LISTENERS = ['PLAINTEXT', 'REPLICAS', 'CONTROLLER'];

function listenersAt(ports: readonly number[]): string {
  return LISTENERS.map((name, index) => `${name}://127.0.0.1:${ports[index]}`).join();
}
