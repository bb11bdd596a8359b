/** Lines of a properties file. `null` leaves out a key that an earlier set of lines has. */
export type NodeProperties = Readonly<Record<string, string | null>>;

export type Role = 'broker' | 'controller';

/** Where a node listens and keeps its data. */
export interface NodePlace {
  readonly id: number;
  readonly roles: readonly Role[];
  readonly host: string;
  readonly port: number;
  readonly controllerPort: number;
  readonly tlsPort?: number;
  readonly dataDirectory: string;
}

/** Lets groups and transactions work with one broker. All other keys have the defaults of the program. */
export const ONE_REPLICA: NodeProperties = {
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'group.initial.rebalance.delay.ms': '0',
};

/** Short timeouts, so that a failure is noticed within seconds. No key here makes a cluster safer. */
export const SHORT_TIMEOUTS: NodeProperties = {
  'broker.heartbeat.interval.ms': '500',
  'broker.session.timeout.ms': '3000',
  'offsets.topic.num.partitions': '4',
  'auto.create.topics.enable': 'false',
  'group.initial.rebalance.delay.ms': '0',
};

/** Alike for every kind of broker: each topic has three replicas, of which two must be in sync. */
export const THREE_REPLICAS: NodeProperties = {
  ...SHORT_TIMEOUTS,
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
  'offsets.topic.replication.factor': '3',
  'transaction.state.log.replication.factor': '3',
  'transaction.state.log.min.isr': '2',
};

/** The keys that give a node its id, its roles, its listeners and its data directory. */
export function propertiesOfPlace(place: NodePlace): NodeProperties {
  const { id, roles, host, port, controllerPort, tlsPort } = place;
  const isBroker = roles.includes('broker');
  const secure = tlsPort === undefined ? '' : `,SSL://${host}:${tlsPort}`;
  const advertised = `PLAINTEXT://${host}:${port}${secure}`;
  const listeners = [
    ...(isBroker ? [advertised] : []),
    ...(roles.includes('controller') ? [`CONTROLLER://${host}:${controllerPort}`] : []),
  ];
  return {
    'process.roles': roles.join(','),
    'node.id': `${id}`,
    listeners: listeners.join(','),
    'advertised.listeners': isBroker ? advertised : null,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': isBroker ? 'PLAINTEXT' : null,
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': place.dataDirectory,
  };
}

/** The text of a properties file. Values are not escaped. */
export function propertiesText(properties: NodeProperties): string {
  return Object.entries(properties)
    .map(([key, value]) => (value === null ? '' : `${key}=${value}\n`))
    .join('');
}
