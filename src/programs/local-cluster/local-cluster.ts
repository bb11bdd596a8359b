import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { type Logger, silentLogger } from '../../common/base/logger.ts';
import { randomUuid } from '../../common/base/uuid.ts';
import { loadKafkaConfig } from '../../common/config/loader/config-loader.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { ConsoleServer } from '../console/console-server.ts';
import { ENCODING_TASKS } from '../decoding/encoding-task.ts';
import type { RegistryServer } from '../registry/registry-server.ts';
import { readMetaProperties } from '../../broker/log/directories/meta-properties.ts';
import type { ForcedChange } from '../../broker/coordinator/group/forced-changes.ts';
import { coordinatorPartitionOf } from '../../broker/coordinator/runtime/coordinator-partition.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import type { RequestFault } from '../../broker/server/network/request-router.ts';
import type { MetadataImage } from '../../broker/metadata/image/metadata-image.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { runFakeTicks } from '../../common/runtime/node/fake-ticks.ts';
import { NodeRuntime } from '../../common/runtime/node/node-runtime.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import { sleep, within } from '../../common/runtime/waits.ts';
import { WORKER_TASKS } from '../../broker/server/wiring/worker-tasks.ts';
import { loadModules } from '../nodes/module-loader.ts';
import { formatStorage } from '../nodes/format/storage-formatter.ts';
import type {
  ClientSettings,
  Cluster,
  ClusterOptions,
  ErrorName,
  FailNextOptions,
  Node,
  PromotedPartition,
  PromoteOptions,
} from './cluster.ts';
import type { ClusterMirror } from './cluster-mirror.ts';
import { ClusterNode, PATIENCE_MS } from './cluster-node.ts';
import { type ClusterSecurity, securityOf } from './cluster-security.ts';
import { FaultNetwork } from './fault-network.ts';
import { firstTopics, writeFirstMetadata } from './first-metadata.ts';
import {
  clientListener,
  FIRST_BROKER_ID,
  HOST,
  type NodePorts,
  type PlannedNode,
  planNodes,
  propertiesOf,
} from './node-plan.ts';
import { checkDelay, checkOptions, shown } from './option-check.ts';
import { platformaticSettings } from './platformatic-settings.ts';
import { errorCodeNamed, RequestFaults } from './request-faults.ts';
import { OwnConnections } from './own-connections.ts';

const POLL_MS = 5;
/** How long to wait for a new topic to appear in a broker's metadata. */
const APPEARANCE_MS = 1_000;

/** A request of a client, just before a broker handles it. */
export interface ClientRequest {
  readonly broker: number;
  /** The name of the API, such as `Produce`. */
  readonly api: string;
  readonly body: unknown;
}

/** The cluster of `createCluster` and `odradek dev`. */
export class LocalCluster implements Cluster {
  readonly clusterId: string;
  readonly tierDirectory: string | undefined;
  /** The directory of all files of the cluster. */
  readonly directory: string;
  /** Sees each request of a client. A `failNext` or `loseNextAnswer` in this call applies to that request. */
  onRequest: ((request: ClientRequest) => void) | undefined;
  private readonly connections = new OwnConnections();
  private readonly options: ClusterOptions;
  private readonly plan: readonly PlannedNode[];
  private readonly topics: ReturnType<typeof firstTopics>;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly network: FaultNetwork;
  private readonly requestFaults = new RequestFaults();
  private readonly isTemporary: boolean;
  private readonly security: ClusterSecurity | undefined;
  private nodes: readonly ClusterNode[] = [];
  private consoleServer: ConsoleServer | undefined;
  private registryServer: RegistryServer | undefined;
  private mirror: ClusterMirror | undefined;
  private fakeTicks: Timer | undefined;
  private closing: Promise<void> | undefined;
  /** Prints a link that a browser asks the console for. A command sets this before {@link start}. */
  showConsoleLink: ((link: string) => void) | undefined;

  /** Checks the options and makes the directory. Throws `RangeError` for invalid options. */
  constructor(options: ClusterOptions) {
    this.options = options;
    this.plan = planNodes(options);
    this.topics = firstTopics(options);
    const { logger = silentLogger, directory } = options;
    this.isTemporary = directory === undefined;
    const tasks = new Map([...WORKER_TASKS, ...ENCODING_TASKS]);
    const runtime = new NodeRuntime({ tasks, isDurable: !this.isTemporary });
    this.runtime = { ...runtime, network: this.connections };
    const random = (size: number): Buffer => this.runtime.random.bytes(size);
    this.security = securityOf(options, { nowMs: this.runtime.clock.wallMs(), randomBytes: random });
    this.logger = logger;
    this.network = new FaultNetwork(this.runtime, HOST);
    this.directory = resolve(directory ?? join(tmpdir(), `odradek-cluster-${randomUuid(random)}`));
    this.tierDirectory = options.tiered === true ? join(this.directory, 'tier') : undefined;
    this.makeDirectory();
    const earlier = readMetaProperties(this.runtime.disk, nodeDirectory(this.directory, FIRST_BROKER_ID));
    this.clusterId = earlier?.clusterId ?? randomUuid(random);
    if (this.security !== undefined) {
      this.runtime.disk.replaceFileSync(this.authorityPath, Buffer.from(this.security.ca));
    }
  }

  private get authorityPath(): string {
    return join(this.directory, 'authority.pem');
  }

  /** Whether a broker has got a request from outside the cluster. */
  get hasHadClient(): boolean {
    return this.connections.hasSeenOthers;
  }

  get ca(): string | undefined {
    return this.security?.ca;
  }

  get consoleUrl(): string | undefined {
    return this.consoleServer?.link;
  }

  get registryUrl(): string | undefined {
    return this.registryServer?.url;
  }

  private async startRegistry(): Promise<void> {
    const { startClusterRegistry } = await import('./cluster-registry.ts');
    this.registryServer = await startClusterRegistry(
      this.runtime,
      this.logger,
      this.brokers,
      this.clientSettings(),
    );
    if (
      (await within(
        this.runtime.timers,
        PATIENCE_MS,
        this.registryServer.loaded.then(() => true),
      )) === undefined
    )
      throw new Error(`the registry has no topic after ${PATIENCE_MS / 1000} s: the option logger shows why`);
  }

  private async prepareMirror(): Promise<void> {
    if (this.options.mirror === undefined) return;
    const { ClusterMirror } = await import('./cluster-mirror.ts');
    this.mirror = new ClusterMirror(this.runtime, this.directory, this.options.mirror);
  }

  private async startConsole(): Promise<void> {
    const { startClusterConsole } = await import('./cluster-console.ts');
    const { runtime, logger, brokers, ca, showConsoleLink } = this;
    this.consoleServer = await startClusterConsole(runtime, logger, brokers, ca, showConsoleLink);
  }

  clientSettings(user?: string): ClientSettings {
    const brokers = this.brokers.map(({ address }) => address);
    if (this.security !== undefined) return this.security.clientSettings(user, brokers, this.authorityPath);
    if (user !== undefined) {
      throw new RangeError(`there is no user '${user}': createCluster was called without security`);
    }
    const settings = { 'bootstrap.servers': this.bootstrapServers };
    const platformatic = platformaticSettings(brokers);
    return { kafkajs: { brokers }, platformatic, librdkafka: settings, java: settings };
  }

  private makeDirectory(): void {
    if (this.directory.includes(',')) {
      throw new RangeError(
        `directory: '${this.directory}' has a comma, which separates directories in log.dirs`,
      );
    }
    try {
      this.runtime.disk.makeDirectorySync(this.tierDirectory ?? this.directory);
    } catch (error) {
      throw new Error(`directory: '${this.directory}' cannot be used: ${(error as Error).message}`);
    }
  }

  get brokers(): readonly ClusterNode[] {
    return this.nodes.filter(node => node.isBroker);
  }

  get controllers(): readonly ClusterNode[] {
    return this.nodes.filter(node => node.isController);
  }

  get bootstrapServers(): string {
    return this.brokers.map(({ address }) => address).join(',');
  }

  /** Resolves when all brokers serve. Closes the cluster if the start fails. */
  async start(): Promise<void> {
    this.fakeTicks = runFakeTicks(this.runtime.timers);
    try {
      await this.prepareMirror();
      await this.startNodes();
      // The registry would otherwise create the topic that the mirror must copy.
      await this.mirror?.start(this.brokers, this.clientSettings());
      if (this.options.registry === true) await this.startRegistry();
      if (this.options.console === true) await this.startConsole();
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  private async startNodes(): Promise<void> {
    const { plan, topics, security } = this;
    const { properties = {}, port } = this.options;
    const hasTls = security !== undefined;
    const firstPort = await this.network.reserve(FIRST_BROKER_ID, { wanted: port, hasTls });
    const ports = await Promise.all(
      plan.map(node => this.reservePorts(node, node.id === FIRST_BROKER_ID ? firstPort : undefined)),
    );
    const voters = ports
      .filter(({ node }) => node.isController)
      .map(({ node, controller }) => `${node.id}@${HOST}:${controller}`)
      .join(',');
    const given = Object.entries(properties).map(([key, value]): [string, string] => [key, String(value)]);
    const brokers = plan.filter(({ isBroker }) => isBroker).length;
    const build = async ({ node, client, internal, controller }: NodePorts): Promise<ClusterNode> => {
      const directory = nodeDirectory(this.directory, node.id);
      const chosen = propertiesOf(
        { node, client, internal, controller },
        { voters, directory, brokers, security: security?.properties, tierDirectory: this.tierDirectory },
      );
      const { config } = loadKafkaConfig({
        file: undefined,
        overrides: [...chosen, ...(this.mirror?.properties ?? []), ...given],
        workingDirectory: this.directory,
        hostName: HOST,
      });
      this.format(config);
      // Paths of modules are relative to the test's working directory, as they are for a server.
      const modules = await loadModules(this.runtime, this.logger, config, resolve());
      const settings = { config, host: HOST, port: node.isBroker ? client : controller, directory };
      return new ClusterNode(settings, {
        runtime: this.runtime,
        network: this.network,
        logger: this.logger,
        interceptRequest: ({ listenerName, apiKey, clientPort }, api, body) => {
          if (listenerName !== clientListener(security !== undefined)) return undefined;
          this.connections.noteRequest(clientPort, client);
          this.onRequest?.({ broker: node.id, api, body });
          return this.requestFaults.take(node.id, apiKey);
        },
        whenKnown: each => this.whenKnown(each),
        isClosed: () => this.closing !== undefined,
        modules,
      });
    };
    this.nodes = await Promise.all(ports.map(build));
    await Promise.all(this.nodes.map(node => node.start()));
    await this.eventually('not all brokers know each other', () =>
      this.brokers.every(one => this.brokers.every(other => isActiveIn(one.metadata, other)))
        ? true
        : undefined,
    );
    if (topics.length > 0 || security !== undefined) await this.writeFirstMetadata(topics);
  }

  /** Resolves when every broker acts on the users, ACLs and topics that the options ask for. */
  private async writeFirstMetadata(topics: ReturnType<typeof firstTopics>): Promise<void> {
    await this.eventually('no controller has stayed active for the first topics and users', async () => {
      const { controller } = await this.activeController();
      if (controller === undefined) return undefined;
      try {
        await writeFirstMetadata(controller, topics, this.security);
        return true;
      } catch (error) {
        // Another controller has become active meanwhile.
        if (error instanceof KafkaError && error.code === Errors.NOT_CONTROLLER) return undefined;
        throw error;
      }
    });
    const offset = this.newestMetadata()!.provenance.lastContainedOffset;
    await this.eventually('not all brokers have read the metadata', () =>
      this.brokers.every(({ metadata }) => metadata && metadata.provenance.lastContainedOffset >= offset)
        ? true
        : undefined,
    );
    if (topics.length > 0) await this.inSync();
  }

  async activeController(): Promise<ClusterNode> {
    return this.eventually('the nodes that run know no active controller', () => {
      const running = this.nodes.filter(({ state }) => state === 'running');
      // A controller that was cut off considers itself active for a while, so ask a majority.
      return this.controllers.find(controller => {
        const followers = running.filter(node => node.activeController === controller.id);
        return controller.state === 'running' && followers.length > running.length / 2;
      });
    });
  }

  async leaderOf(topic: string, partition = 0): Promise<ClusterNode> {
    // A client may have been told of a new topic before the brokers are.
    await this.eventually(
      `there is no partition ${topic}-${partition}`,
      () => this.newestMetadata()?.topics.partition(topic, partition),
      APPEARANCE_MS,
      ': create the topic first, with createTopics() of an admin client',
    );
    return this.eventually(`no broker that runs leads ${topic}-${partition}`, () => {
      const id = this.newestMetadata()?.topics.partition(topic, partition)?.leader;
      return this.brokers.find(broker => broker.id === id && broker.state === 'running');
    });
  }

  async inSync(): Promise<void> {
    const runs = (id: number): boolean =>
      this.brokers.some(each => each.id === id && each.state === 'running');
    await this.eventually('not all replicas are in sync', () => {
      const metadata = this.newestMetadata();
      if (metadata === undefined) return undefined;
      for (const topic of metadata.topics.topics()) {
        for (const { leader, replicas, isr } of topic.partitions) {
          // The metadata learns late of a node that has ended.
          if (![leader, ...replicas].every(runs) || isr.length < replicas.length) return undefined;
        }
      }
      return true;
    });
  }

  partition(
    a: Node | number | readonly (Node | number)[],
    b: Node | number | readonly (Node | number)[],
  ): void {
    const right = this.idsOf(b);
    for (const left of this.idsOf(a)) for (const other of right) this.network.partition(left, other);
  }

  heal(): void {
    this.network.heal();
  }

  delay(ms: number): void {
    checkDelay('delay', ms);
    this.network.delay(ms);
  }

  failNext(api: string | number, error: ErrorName | number, options?: FailNextOptions): void {
    this.addFault('failNext', api, errorCodeNamed(error), options);
  }

  loseNextAnswer(api: string | number, options?: FailNextOptions): void {
    this.addFault('loseNextAnswer', api, 'lose-answer', options);
  }

  private addFault(
    owner: string,
    api: string | number,
    fault: RequestFault,
    options: FailNextOptions = {},
  ): void {
    checkOptions(owner, options, ['times', 'broker']);
    const { broker } = options;
    if (broker !== undefined && !this.brokers.some(({ id }) => id === broker)) {
      throw new RangeError(`${owner}: there is no broker ${shown(broker)} in this cluster`);
    }
    this.requestFaults.add(api, fault, options);
  }

  async rebalance(group: string): Promise<void> {
    await this.force(group, { type: 'rebalance' }, 'members');
  }

  expireSession(group: string, member?: string): Promise<string[]> {
    return this.force(
      group,
      { type: 'expiry', member },
      member === undefined ? 'members' : `member '${member}'`,
    );
  }

  /** Repeats a change until it has affected members, and resolves with their ids. */
  private force(group: string, change: ForcedChange, members: string): Promise<string[]> {
    return this.eventually(`group '${group}' is rebalancing or has no ${members}`, async () => {
      const partitions = this.newestMetadata()?.topics.topic(InternalTopic.CONSUMER_OFFSETS)?.partitions;
      const leader = partitions?.[coordinatorPartitionOf(group, partitions.length)]?.leader;
      try {
        const ids = await this.brokers.find(({ id }) => id === leader)?.force(group, change);
        return ids?.length === 0 ? undefined : ids;
      } catch (error) {
        if (error instanceof KafkaError && error.code === Errors.GROUP_ID_NOT_FOUND) {
          throw new RangeError(`group '${group}' is neither a classic group nor a consumer group`);
        }
        // The coordinator is down, moves or loads.
        return undefined;
      }
    });
  }

  async caughtUp(): Promise<void> {
    await this.mirrorFor('caughtUp').caughtUp();
  }

  async promote(options: PromoteOptions = {}): Promise<PromotedPartition[]> {
    checkOptions('promote', options, ['force']);
    return await this.mirrorFor('promote').promote(options.force === true);
  }

  private mirrorFor(method: string): ClusterMirror {
    if (this.mirror === undefined) throw new RangeError(`${method}: the cluster was started without mirror`);
    return this.mirror;
  }

  close(): Promise<void> {
    this.closing ??= this.closeParts().finally(() => this.fakeTicks?.cancel());
    return this.closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private async closeParts(): Promise<void> {
    this.mirror?.close();
    await this.consoleServer?.close();
    await this.registryServer?.close();
    this.network.heal();
    this.network.delay(0);
    // A temporary directory is removed, so its nodes need no clean stop.
    await Promise.all(this.nodes.map(node => (this.isTemporary ? node.kill() : node.stop())));
    await this.network.close();
    await this.runtime.executor.close();
    if (this.isTemporary) await this.runtime.disk.removeTree(this.directory);
  }

  private async reservePorts(node: PlannedNode, clientPort: number | undefined): Promise<NodePorts> {
    const reserve = async (needed: boolean): Promise<number> =>
      needed ? await this.network.reserve(node.id) : 0;
    const client =
      clientPort ??
      (node.isBroker ? await this.network.reserve(node.id, { hasTls: this.security !== undefined }) : 0);
    const internal = await reserve(node.isBroker);
    const controller = await reserve(node.isController);
    return { node, client, internal, controller };
  }

  private format(config: KafkaConfig): void {
    formatStorage(this.runtime, config, {
      clusterId: this.clusterId,
      initialVoters: { kind: 'fixed' },
      ignoreFormatted: true,
    });
  }

  /** Waits until the controller has unfenced a broker, and the broker has seen that. */
  private async whenKnown(node: ClusterNode): Promise<void> {
    if (!node.isBroker) return;
    await this.eventually(`broker ${node.id} has started, but the cluster has not let it in`, () =>
      isActiveIn(this.newestMetadata(), node) && isActiveIn(node.metadata, node) ? true : undefined,
    );
  }

  private newestMetadata(): MetadataImage | undefined {
    let newest: MetadataImage | undefined;
    for (const { metadata } of this.nodes) {
      if (metadata === undefined) continue;
      const offset = metadata.provenance.lastContainedOffset;
      if (newest === undefined || offset > newest.provenance.lastContainedOffset) newest = metadata;
    }
    return newest;
  }

  /** Polls `look` until it returns a value. Rejects with `problem` after the timeout. */
  private async eventually<T>(
    problem: string,
    look: () => T | undefined | Promise<T | undefined>,
    patienceMs = PATIENCE_MS,
    advice = '',
  ): Promise<T> {
    const { clock, timers } = this.runtime;
    const deadline = clock.monotonicMs() + patienceMs;
    for (;;) {
      const found = await look();
      if (found !== undefined) return found;
      if (this.closing !== undefined) throw new Error(`${problem}: the cluster is closed`);
      if (clock.monotonicMs() > deadline) throw new Error(`${problem} after ${patienceMs / 1000} s${advice}`);
      await sleep(timers, POLL_MS);
    }
  }

  private idsOf(nodes: Node | number | readonly (Node | number)[]): number[] {
    const list = Array.isArray(nodes) ? (nodes as readonly (Node | number)[]) : [nodes as Node | number];
    return list.map(node => {
      const id = typeof node === 'number' ? node : node.id;
      if (!this.nodes.some(each => each.id === id))
        throw new RangeError(`there is no node ${id} in this cluster`);
      return id;
    });
  }
}

function nodeDirectory(directory: string, nodeId: number): string {
  return join(directory, `node-${nodeId}`);
}

function isActiveIn(metadata: MetadataImage | undefined, { id }: ClusterNode): boolean {
  return metadata?.cluster.isActive(id) === true;
}
