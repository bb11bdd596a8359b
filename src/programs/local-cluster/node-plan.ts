import type { ClusterOptions } from './cluster.ts';
import { checkOptions, shown } from './option-check.ts';

export const HOST = '127.0.0.1';
/** The name of the listener for clients. */
const PLAIN_LISTENER = 'PLAINTEXT';
/** The name of the listener for clients in a secured cluster. */
const SECURED_LISTENER = 'SASL_SSL';
/** The name of the listener for connections between brokers. */
const INTERNAL_LISTENER = 'INTERNAL';
const CONTROLLER_LISTENER = 'CONTROLLER';
export const FIRST_BROKER_ID = 1;
const FIRST_CONTROLLER_ID = 101;
const NODES_MAX = 100;
const COMBINED_CONTROLLERS_MAX = 5;
const PORT_MAX = 65_535;
const STORE_KEY = 'remote.log.storage.url';
/** The keys of {@link ClusterOptions}. */
const OPTIONS: readonly (keyof ClusterOptions)[] = [
  'brokers',
  'port',
  'topics',
  'security',
  'controllers',
  'tiered',
  'racks',
  'properties',
  'logger',
  'directory',
  'console',
  'registry',
  'mirror',
];

/** Short timeouts and intervals for a local cluster: a failure is noticed within about a second. */
const TIMINGS: Readonly<Record<string, string>> = {
  'controller.quorum.election.timeout.ms': '300',
  'controller.quorum.election.backoff.max.ms': '100',
  'controller.quorum.fetch.timeout.ms': '1000',
  'controller.quorum.request.timeout.ms': '1000',
  'controller.quorum.retry.backoff.ms': '20',
  'broker.heartbeat.interval.ms': '100',
  'broker.session.timeout.ms': '1500',
  'replica.lag.time.max.ms': '3000',
  'replica.socket.timeout.ms': '3000',
  'replica.fetch.backoff.ms': '50',
  'group.initial.rebalance.delay.ms': '0',
};

/** With `tiered`: segments are copied, deleted and tried again within a fraction of a second. */
const TIER_PROPERTIES: Readonly<Record<string, string>> = {
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': '100',
  'remote.log.manager.task.retry.backoff.ms': '50',
  'remote.log.manager.task.retry.backoff.max.ms': '500',
  'rlmm.config.remote.log.metadata.topic.num.partitions': '4',
};

/** The keys that {@link createCluster} sets itself, and that `properties` may not override. */
const CHOSEN_KEYS: ReadonlySet<string> = new Set([
  'process.roles',
  'node.id',
  'broker.id',
  'broker.rack',
  'listeners',
  'advertised.listeners',
  'listener.security.protocol.map',
  'inter.broker.listener.name',
  'controller.listener.names',
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
  'log.dir',
  'log.dirs',
  'metadata.log.dir',
]);

export interface PlannedNode {
  readonly id: number;
  readonly isBroker: boolean;
  readonly isController: boolean;
  readonly rack: string | undefined;
}

/** Checks the options and returns the nodes of the cluster. Throws RangeError. */
export function planNodes(options: ClusterOptions): PlannedNode[] {
  checkOptions('createCluster', options, OPTIONS);
  const {
    brokers = 3,
    controllers = 'combined',
    racks = [],
    properties = {},
    port,
    tiered = false,
  } = options;
  if (!Number.isInteger(brokers) || brokers < 1 || brokers > NODES_MAX) {
    throw new RangeError(`brokers: ${brokers}: a cluster has between 1 and ${NODES_MAX} brokers`);
  }
  if (
    controllers !== 'combined' &&
    !(Number.isInteger(controllers) && controllers >= 1 && controllers <= NODES_MAX)
  ) {
    throw new RangeError(
      `controllers: ${String(controllers)}: it is 'combined' or a number between 1 and ${NODES_MAX}`,
    );
  }
  if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= PORT_MAX)) {
    throw new RangeError(`port: ${String(port)}: it is a number between 1 and ${PORT_MAX}`);
  }
  if (typeof tiered !== 'boolean') throw new RangeError(`tiered: ${shown(tiered)}: it is true or false`);
  for (const key of Object.keys(properties)) {
    if (CHOSEN_KEYS.has(key) || (tiered && key === STORE_KEY)) {
      throw new RangeError(
        `properties: ${key} is chosen by createCluster, which has options for what may be chosen`,
      );
    }
  }
  const odd = Math.min(brokers, COMBINED_CONTROLLERS_MAX);
  const combined = controllers === 'combined' ? odd - (1 - (odd % 2)) : 0;
  const nodes = Array.from({ length: brokers }, (_, index) => ({
    id: FIRST_BROKER_ID + index,
    isBroker: true,
    isController: index < combined,
    rack: racks.length === 0 ? undefined : racks[index % racks.length],
  }));
  const separate = Array.from({ length: controllers === 'combined' ? 0 : controllers }, (_, index) => ({
    id: FIRST_CONTROLLER_ID + index,
    isBroker: false,
    isController: true,
    rack: undefined,
  }));
  return [...nodes, ...separate];
}

/** The ports of the listeners of a node; 0 for a listener that it does not have. */
export interface NodePorts {
  readonly node: PlannedNode;
  readonly client: number;
  readonly internal: number;
  readonly controller: number;
}

/** The name of the listener for clients. */
export function clientListener(isSecured: boolean): string {
  return isSecured ? SECURED_LISTENER : PLAIN_LISTENER;
}

/** The inputs of a node's configuration, besides its own ports. */
interface NodeSurroundings {
  /** The value of `controller.quorum.voters`. */
  readonly voters: string;
  /** The directory of the node's logs. */
  readonly directory: string;
  /** How many brokers there are. */
  readonly brokers: number;
  /** Keys for TLS, logins and ACLs; `undefined` for a plaintext cluster. */
  readonly security: Readonly<Record<string, string>> | undefined;
  /** The directory of the tier; `undefined` for a cluster without one. */
  readonly tierDirectory: string | undefined;
}

/** The configuration keys that {@link createCluster} sets for a node. */
export function propertiesOf(
  { node, client, internal, controller }: NodePorts,
  { voters, directory, brokers, security, tierDirectory }: NodeSurroundings,
): [string, string][] {
  const isSecured = security !== undefined;
  const clientName = clientListener(isSecured);
  const roles: string[] = [];
  const listeners: string[] = [];
  if (node.isBroker) {
    roles.push('broker');
    listeners.push(`${clientName}://${HOST}:${client}`, `${INTERNAL_LISTENER}://${HOST}:${internal}`);
  }
  if (node.isController) {
    roles.push('controller');
    listeners.push(`${CONTROLLER_LISTENER}://${HOST}:${controller}`);
  }
  const protocols = [
    `${clientName}:${clientName}`,
    ...[INTERNAL_LISTENER, CONTROLLER_LISTENER].map(name => `${name}:PLAINTEXT`),
  ];
  const replicas = String(Math.min(3, brokers));
  const minInSync = brokers >= 3 ? '2' : '1';
  const properties: Record<string, string> = {
    'process.roles': roles.join(','),
    'node.id': String(node.id),
    listeners: listeners.join(','),
    'listener.security.protocol.map': protocols.join(','),
    'controller.listener.names': CONTROLLER_LISTENER,
    'controller.quorum.voters': voters,
    'log.dirs': directory,
    // A test's cluster need not survive a power cut.
    'log.durability': 'page-cache',
    'default.replication.factor': replicas,
    'min.insync.replicas': minInSync,
    'offsets.topic.num.partitions': '4',
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.num.partitions': '4',
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': minInSync,
    ...TIMINGS,
    ...security,
    ...(tierDirectory === undefined ? {} : { ...TIER_PROPERTIES, [STORE_KEY]: tierDirectory }),
  };
  if (node.isBroker) properties['inter.broker.listener.name'] = INTERNAL_LISTENER;
  if (node.rack !== undefined) properties['broker.rack'] = node.rack;
  return Object.entries(properties);
}
