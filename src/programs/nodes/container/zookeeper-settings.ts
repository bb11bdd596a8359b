import { ToolError } from '../../../common/base/tool-error.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import type { NodeContext } from '../node-context.ts';
import { IMAGE_DEFAULT, type Settings } from './settings.ts';
import type { Variables } from './variables.ts';

/* The settings of compose files that were written for Apache Kafka with ZooKeeper. */

const AUTHORIZERS = ['kafka.security.authorizer.AclAuthorizer', 'kafka.security.auth.SimpleAclAuthorizer'];
const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';
/** Each broker prints its own advice, so the port must be one that no other broker is likely to use. */
const ADVISED_PORT = 9190;

export function hasZookeeperAuthorizer(settings: Settings): boolean {
  return AUTHORIZERS.includes(settings.get('authorizer.class.name') ?? '');
}

/** Replaces an authorizer that keeps its ACLs in ZooKeeper by its successor, which has the same rules. */
export function translateAuthorizer(variables: Variables, settings: Settings): void {
  const key = 'authorizer.class.name';
  if (!hasZookeeperAuthorizer(settings)) return;
  const origin = settings.originOf(key) ?? key;
  settings.set(key, STANDARD_AUTHORIZER, origin);
  variables.warn(
    origin,
    `${STANDARD_AUTHORIZER} is used instead, with the same rules. ACLs in ZooKeeper are not read: create them ` +
      'with kafka-acls.sh --bootstrap-server',
  );
}

/**
 * Turns `port`, `advertised.host.name` and the like into listeners, as Apache Kafka did before 3.0. `imageHost` is the
 * value of `ADVERTISED_HOST`. Throws {@link ToolError} if the address would come from a command.
 */
export function translateAddress({ environment }: NodeContext, settings: Settings, imageHost: string): void {
  const [listeners, advertised] = [settings.get('listeners'), settings.get('advertised.listeners')];
  const host = settings.get('advertised.host.name');
  const needsCommand =
    environment['HOSTNAME_COMMAND'] && !(listeners || advertised || host) && imageHost === 'localhost';
  if (needsCommand || /_\{(HOSTNAME|PORT)_COMMAND\}/.test(`${listeners}${advertised}${host}`)) {
    throw new ToolError(
      'the address for clients comes from HOSTNAME_COMMAND or PORT_COMMAND, but this image runs no command from a ' +
        'variable. Write the host and the port into KAFKA_ADVERTISED_LISTENERS, as in PLAINTEXT://localhost:9092',
    );
  }
  if (advertised !== undefined || !(host || settings.get('zookeeper.connect'))) return;
  // The old keys describe only a listener without TLS or SASL.
  if (listeners !== undefined && !(host && settings.listenerNames.join() === 'PLAINTEXT')) return;

  const origin = settings.originOf('advertised.host.name') ?? IMAGE_DEFAULT;
  // Kubernetes sets KAFKA_PORT to a URL if a service is named kafka.
  const portOf = (key: string): string | undefined =>
    /^\d+$/.test(settings.get(key) ?? '') ? settings.take(key) : undefined;
  const listener = (name: string, port: string): string =>
    `PLAINTEXT://${formatHostAndPort({ host: name, port: Number(port) })}`;
  const port = listeners?.split(':').at(-1) ?? portOf('port') ?? '9092';
  const bound = settings.take('host.name') ?? '';
  // An empty host stands for the container's host name.
  const name = settings.take('advertised.host.name') ?? (imageHost === 'localhost' ? bound : imageHost);
  settings.setIfMissing('listeners', listener(bound, port), origin);
  settings.set('advertised.listeners', listener(name, portOf('advertised.port') ?? port), origin);
}

/** Throws {@link ToolError} for a broker that seems to be one of several: each would become a cluster by itself. */
export function refuseZookeeperCluster(settings: Settings): void {
  if (settings.get('zookeeper.connect') === undefined) return;
  const key = ['broker.id', 'default.replication.factor', 'offsets.topic.replication.factor'].find(
    each => Number(settings.get(each)) > 1,
  );
  if (key === undefined) return;
  const id = Number(settings.get('broker.id')) >= 0 ? settings.get('broker.id') : 'ID';
  const protocols = settings.get('listener.security.protocol.map');
  const advertised = settings.get('advertised.listeners');
  const lines = [
    `KAFKA_NODE_ID: ${id}`,
    'KAFKA_PROCESS_ROLES: broker,controller',
    `KAFKA_CONTROLLER_QUORUM_VOTERS: ID@SERVICE:${ADVISED_PORT},ID@SERVICE:${ADVISED_PORT},...`,
    'KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER',
    `KAFKA_LISTENERS: ${settings.get('listeners')},CONTROLLER://:${ADVISED_PORT}`,
    ...(advertised ? [`KAFKA_ADVERTISED_LISTENERS: ${advertised}`] : []),
    ...(protocols ? [`KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: ${protocols},CONTROLLER:PLAINTEXT`] : []),
  ];
  throw new ToolError(
    [
      `${settings.originOf(key) ?? key} is above 1, so this seems to be one of several brokers that meet through ` +
        'ZooKeeper, which Odradek does not use. Set these variables, with the id and the service name of every broker ' +
        'in the list of voters:',
      ...lines.map(line => `  ${line}`),
      'Do the same for the other brokers, with their own ids and listeners. If one of them has already started by ' +
        'itself, give it a new volume. The listener CONTROLLER has no authentication, so do not publish its port.',
      `If this is the only broker, remove ${settings.originOf('zookeeper.connect') ?? 'zookeeper.connect'}.`,
    ].join('\n'),
  );
}
