import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { METADATA, type MetadataResponse } from '../../../src/common/protocol/messages/03-metadata.ts';
import type { Infer } from '../../../src/common/protocol/schema.ts';
import { answersMetadata, type BrokerLaunch, BrokerProcess } from './broker-process.ts';
import { freePort } from './free-ports.ts';
import {
  type NodePlace,
  type NodeProperties,
  ONE_REPLICA,
  propertiesOfPlace,
  propertiesText,
  type Role,
  THREE_REPLICAS,
} from '../config/node-properties.ts';
import { untilPasses } from '../runner/until.ts';
import { WireClient } from '../wire/wire-client.ts';

/** One node of a cluster: its id, its roles and the program that runs it. */
export interface NodeOptions {
  readonly id: number;
  readonly roles: readonly Role[];
  /** `odradek()`, `releasedOdradek(commit)` or `apacheKafka(version)`. `switchTo` changes it later. */
  readonly launch: BrokerLaunch;
  /** The address at which the node listens. Default 127.0.0.1. */
  readonly host?: string;
  /** Default: a free port. */
  readonly port?: number;
  /** Default: a free port. */
  readonly controllerPort?: number;
  /** The port of a second listener of the broker, with the name SSL. */
  readonly tlsPort?: number;
  /** Holds the node's config file and output. Default: `node-ID` in the cluster's work directory. */
  readonly workDirectory?: string;
  /** Default: `data` in the node's work directory. A directory that has `meta.properties` is not formatted. */
  readonly dataDirectory?: string;
  /** Override the properties of the cluster. */
  readonly properties?: NodeProperties;
  /** The whole config file, in place of all properties. It must agree with `port` and `dataDirectory`. */
  readonly configText?: string;
  /**
   * Whether a start is complete; must not reject. By default a broker's Metadata must list that broker, and a node that is
   * only a controller must accept a connection.
   */
  readonly ready?: (node: BrokerProcess) => Promise<boolean>;
}

export interface ClusterOptions {
  /** Each node has a folder of its own in it. */
  readonly workDirectory: string;
  readonly nodes: readonly NodeOptions[];
  /**
   * `static` (default): `controller.quorum.voters` names the voters. `dynamic`: they are records of the metadata log,
   * which can be changed (KIP-853).
   */
  readonly quorum?: 'static' | 'dynamic';
  /** Default: `THREE_REPLICAS`. With `{}` the nodes have the defaults of their program. */
  readonly baseProperties?: NodeProperties;
  /** For every node. They override the base properties, and the keys for the listeners and the quorum. */
  readonly properties?: NodeProperties;
  /** Default: one fixed id, so that two clusters can take turns on one directory. */
  readonly clusterId?: string;
  /** Further arguments of the tool that formats a new node. */
  readonly formatArguments?: readonly string[];
}

/** The options of {@link singleNode}. */
export type SingleNodeOptions = Omit<NodeOptions, 'id' | 'roles' | 'launch'> &
  Pick<ClusterOptions, 'workDirectory' | 'clusterId' | 'formatArguments'>;

/** A node that was made: its process, with what the cluster knows of it. */
export interface ClusterNode {
  readonly id: number;
  readonly roles: readonly Role[];
  readonly process: BrokerProcess;
}

export type ClusterMetadata = Infer<typeof MetadataResponse>;
export type TopicMetadata = ClusterMetadata['topics'][number];

/** Three nodes, each broker and controller. */
export function combinedNodes(launch: BrokerLaunch, ids: readonly number[] = [1, 2, 3]): NodeOptions[] {
  return ids.map(id => ({ id, roles: ['broker', 'controller'], launch }));
}

/** Brokers 1, 2, 3 and controllers 11, 12, 13 in processes of their own. */
export function separateNodes(launch: BrokerLaunch): NodeOptions[] {
  return [
    ...[11, 12, 13].map((id): NodeOptions => ({ id, roles: ['controller'], launch })),
    ...[1, 2, 3].map((id): NodeOptions => ({ id, roles: ['broker'], launch })),
  ];
}

/** A cluster of node 1 alone, which is broker and controller. It has `ONE_REPLICA`, and its files directly in `workDirectory`. */
export function singleNode(launch: BrokerLaunch, options: SingleNodeOptions): ClusterOptions {
  const { clusterId = DEFAULT_CLUSTER_ID, formatArguments = [], ...own } = options;
  const node: NodeOptions = {
    id: 1,
    roles: ['broker', 'controller'],
    launch,
    ready: ({ port }) => answersMetadata(port, 1_000),
    ...own,
    properties: { ...ONE_REPLICA, ...own.properties },
  };
  return { workDirectory: own.workDirectory, nodes: [node], baseProperties: {}, clusterId, formatArguments };
}

/** Of the tool that formats: the node is no voter, or not yet one. */
export const NO_INITIAL_CONTROLLERS = '--no-initial-controllers';

const DEFAULT_CLUSTER_ID = 'b2RyYWRlay10ZXN0LWNsdQ';
const METADATA_VERSION = 12;
const PATIENCE_MS = 3_000;

/**
 * The launcher of all nodes that tests run as processes. A cluster may mix this version of Odradek, earlier releases and
 * Apache Kafka.
 */
export class ClusterProcess {
  nodes: readonly ClusterNode[] = [];
  private readonly options: ClusterOptions;
  private readonly quorum: Quorum;

  private constructor(options: ClusterOptions, quorum: Quorum) {
    this.options = options;
    this.quorum = quorum;
  }

  /** Writes the config files and formats the directories; starts nothing. */
  static async create(options: ClusterOptions): Promise<ClusterProcess> {
    const placed: PlacedNode[] = [];
    for (const node of options.nodes) placed.push(await place(node, options));
    const controllers = placed.filter(({ roles }) => roles.includes('controller'));
    const quorum = (options.quorum === 'dynamic' ? dynamicQuorum : staticQuorum)(controllers);
    const cluster = new ClusterProcess(options, quorum);
    cluster.nodes = await Promise.all(placed.map(each => cluster.createNode(each)));
    return cluster;
  }

  /** Creates the cluster of {@link singleNode}, and returns its only process; does not start it. */
  static async createSingle(launch: BrokerLaunch, options: SingleNodeOptions): Promise<BrokerProcess> {
    return (await ClusterProcess.create(singleNode(launch, options))).node(1).process;
  }

  /** Formats one more node, which is no voter; does not start it. */
  async add(node: NodeOptions): Promise<ClusterNode> {
    const added = await this.createNode(await place(node, this.options));
    this.nodes = [...this.nodes, added];
    return added;
  }

  private async createNode(node: PlacedNode): Promise<ClusterNode> {
    const { options, quorum } = this;
    const { id, roles, host, port, controllerPort, workDirectory, dataDirectory } = node;
    const properties = {
      ...propertiesOfPlace(node),
      ...quorum.properties,
      ...(options.baseProperties ?? THREE_REPLICAS),
      ...options.properties,
      ...node.properties,
    };
    const serves = () =>
      roles.includes('broker') ? listsBroker(host, port, id) : acceptsConnections(host, controllerPort);
    const process = await BrokerProcess.create(node.launch, {
      workDirectory,
      dataDirectory,
      host,
      port,
      controllerPort,
      configText: node.configText ?? propertiesText(properties),
      clusterId: options.clusterId ?? DEFAULT_CLUSTER_ID,
      formatArguments: [...quorum.formatArguments(node), ...(options.formatArguments ?? [])],
      ready: node.ready ?? serves,
    });
    return { id, roles, process };
  }

  get brokers(): readonly ClusterNode[] {
    return this.nodes.filter(({ roles }) => roles.includes('broker'));
  }

  /** Every broker's address: clients must find a living one. */
  get bootstrap(): string {
    return this.brokers.map(({ process }) => process.bootstrap).join(',');
  }

  node(id: number): ClusterNode {
    const found = this.nodes.find(node => node.id === id);
    if (found === undefined) throw new Error(`there is no node ${id}`);
    return found;
  }

  /** Starts every node at once. Returns the milliseconds until every broker knows itself to be one of the cluster. */
  async start(): Promise<number> {
    const startedAt = performance.now();
    await Promise.all(this.nodes.map(({ process }) => process.start()));
    return performance.now() - startedAt;
  }

  /** Selects the program for the next starts of all nodes. A node that runs goes on until it is stopped. */
  switchTo(launch: BrokerLaunch): void {
    for (const { process } of this.nodes) process.switchTo(launch);
  }

  /** For afterAll: ends what runs, and never fails. */
  async dispose(): Promise<void> {
    // A clean stop may wait for a quorum that is being taken away: nothing here is kept, so no time is spent on it.
    await Promise.all(this.nodes.map(({ process }) => (process.running ? process.kill() : undefined)));
  }

  /** CPU seconds of all nodes so far. */
  cpuSeconds(): number {
    return this.nodes.reduce((sum, { process }) => sum + process.cpuSeconds(), 0);
  }

  /** Resident bytes of each broker. */
  residentBytes(): number[] {
    return this.brokers.map(({ process }) => process.residentBytes());
  }

  /** The last lines of every node's output, for the message of a failure. */
  logTails(): string {
    return this.nodes.map(({ id, process }) => `--- node ${id}\n${process.logTail()}`).join('\n');
  }

  /**
   * Asks living brokers in turn until one gives an answer that `ask` returns; `undefined` means not yet. Rejects after
   * `timeoutMs` with the last error.
   */
  async eventually<T>(
    what: string,
    timeoutMs: number,
    ask: (client: WireClient, node: ClusterNode) => Promise<T | undefined>,
  ): Promise<T> {
    let turn = 0;
    const attempt = async (): Promise<T> => {
      const living = this.brokers.filter(({ process }) => process.responsive);
      const node = living[turn++ % Math.max(1, living.length)];
      if (node === undefined) throw new Error('no broker is running');
      const client = await WireClient.open(node.process, { patienceMs: PATIENCE_MS });
      try {
        const answer = await ask(client, node);
        if (answer === undefined) throw new Error(`not yet at node ${node.id}`);
        return answer;
      } finally {
        client.close();
      }
    };
    return untilPasses(attempt, { what, timeout: timeoutMs, interval: 50, details: () => this.logTails() });
  }

  /** The metadata of some topics (all without names) as the first living broker sees it. */
  metadata(names?: readonly string[], timeoutMs = 90_000): Promise<ClusterMetadata> {
    return this.eventually('metadata', timeoutMs, client => askMetadata(client, names));
  }

  /**
   * Waits until every broker runs, and sees every broker in the cluster, a leader of every partition of the topics, and
   * every replica in sync.
   */
  async waitUntilHealthy(names: readonly string[], timeoutMs = 120_000, everyMs = 50): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    let last = '';
    while (performance.now() < deadline) {
      const problems = await Promise.all(this.brokers.map(node => this.problemSeenBy(node, names)));
      last = problems.find(problem => problem !== undefined) ?? '';
      if (last === '') return;
      await new Promise(resolve => setTimeout(resolve, everyMs));
    }
    throw new Error(`the cluster is not healthy after ${timeoutMs} ms: ${last}\n${this.logTails()}`);
  }

  private async problemSeenBy(node: ClusterNode, names: readonly string[]): Promise<string | undefined> {
    try {
      const client = await WireClient.open(node.process, { patienceMs: PATIENCE_MS });
      try {
        const metadata = await askMetadata(client, names);
        const problem = problemIn(metadata, this.brokers.length);
        return problem === undefined ? undefined : `broker ${node.id} sees ${problem}`;
      } finally {
        client.close();
      }
    } catch (error) {
      return `broker ${node.id}: ${error instanceof Error ? error.message : error}`;
    }
  }
}

/** Says which broker, leader or in-sync replica is missing; `undefined` if none is. */
export function problemIn(metadata: ClusterMetadata, brokers: number): string | undefined {
  if (metadata.brokers.length !== brokers) return `${metadata.brokers.length} of ${brokers} brokers`;
  for (const topic of metadata.topics) {
    if (topic.errorCode !== 0 || topic.partitions.length === 0) {
      return `topic ${topic.name} with error ${topic.errorCode}`;
    }
    for (const { partitionIndex, leaderId, replicaNodes, isrNodes } of topic.partitions) {
      if (leaderId >= 0 && isrNodes.length === replicaNodes.length) continue;
      return `${topic.name}-${partitionIndex} led by ${leaderId}, replicas ${replicaNodes}, in sync ${isrNodes}`;
    }
  }
  return undefined;
}

export function askMetadata(
  client: Pick<WireClient, 'send'>,
  names?: readonly string[],
): Promise<ClusterMetadata> {
  return client.send(METADATA, METADATA_VERSION, {
    topics: names === undefined ? null : names.map(name => ({ name })),
    allowAutoTopicCreation: false,
  });
}

type PlacedNode = NodeOptions & NodePlace & { readonly workDirectory: string };

async function place(node: NodeOptions, cluster: ClusterOptions): Promise<PlacedNode> {
  const {
    host = '127.0.0.1',
    port = await freePort(),
    controllerPort = await freePort(),
    workDirectory = join(cluster.workDirectory, `node-${node.id}`),
    dataDirectory = join(workDirectory, 'data'),
  } = node;
  return { ...node, host, port, controllerPort, workDirectory, dataDirectory };
}

interface Quorum {
  readonly properties: NodeProperties;
  formatArguments(node: PlacedNode): string[];
}

function staticQuorum(controllers: readonly PlacedNode[]): Quorum {
  const voters = controllers.map(({ id, host, controllerPort }) => `${id}@${host}:${controllerPort}`);
  return { properties: { 'controller.quorum.voters': voters.join(',') }, formatArguments: () => [] };
}

function dynamicQuorum(controllers: readonly PlacedNode[]): Quorum {
  const servers = controllers.map(({ host, controllerPort }) => `${host}:${controllerPort}`);
  const voters = controllers.map(({ id }, index) => `${id}@${servers[index]}:${newKafkaId()}`);
  return {
    properties: { 'controller.quorum.bootstrap.servers': servers.join(',') },
    formatArguments: node =>
      controllers.includes(node) ? ['--initial-controllers', voters.join(',')] : [NO_INITIAL_CONTROLLERS],
  };
}

/** A random id of a directory or a cluster, as Kafka writes it; none of its ids begins with a dash. */
export function newKafkaId(): string {
  return `A${randomBytes(16).toString('base64url').slice(1)}`;
}

/** Whether the broker on the port is unfenced in its own eyes: its Metadata names it. Never rejects. */
async function listsBroker(host: string, port: number, id: number): Promise<boolean> {
  try {
    const client = await WireClient.open({ host, port }, { patienceMs: 1_000 });
    try {
      const { brokers } = await askMetadata(client, []);
      return brokers.some(({ nodeId }) => nodeId === id);
    } finally {
      client.close();
    }
  } catch {
    return false;
  }
}

async function acceptsConnections(host: string, port: number): Promise<boolean> {
  try {
    (await WireClient.open({ host, port }, { patienceMs: 1_000 })).close();
    return true;
  } catch {
    return false;
  }
}
