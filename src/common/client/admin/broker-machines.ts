import { isWildcardHost, parseHostAndPort } from '../../config/listeners.ts';
import { KafkaError } from '../../protocol/errors.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { BrokerDescription } from '../cluster/cluster-nodes.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { ConfigType, describeConfigs } from './configs.ts';

/*
 * A broker's machine is the host that it advertises on the inter-broker listener. The host of the client's own listener
 * does not tell it: a load balancer has one name for many machines, or a name for each broker of one machine.
 */

const KEYS = [
  'advertised.listeners',
  'listeners',
  'inter.broker.listener.name',
  'security.inter.broker.protocol',
];

/** The effect of machines that are not known, and the remedy. */
export const UNKNOWN_MACHINES = {
  effect: 'The names of this listener count instead, which is wrong behind a load balancer.',
  next: 'Start all brokers, and use a login with Describe and DescribeConfigs on the cluster.',
} as const;

/** The broker's machine in lower case. If it is not known, the host of the client's listener stands for it. */
export function machineOf({ machine, host }: Pick<BrokerDescription, 'machine' | 'host'>): string {
  return (machine ?? host).toLowerCase();
}

/** The known machines of the brokers that advertise `host` to the client. A load balancer's name has several. */
export function machinesBehind(host: string, brokers: readonly BrokerDescription[]): string[] {
  const behind = brokers.filter(each => each.host.toLowerCase() === host.toLowerCase());
  return [...new Set(behind.filter(({ machine }) => machine !== undefined).map(machineOf))];
}

/** A sentence that names the brokers whose machines are not known; `undefined` if there is nothing to tell apart. */
export function unknownMachinesText(brokers: readonly BrokerDescription[]): string | undefined {
  const ids = brokers.filter(({ machine }) => machine === undefined).map(({ id }) => id);
  if (ids.length === 0 || brokers.length === 1) return undefined;
  const subject = ids.length === brokers.length ? 'the brokers' : `broker ${ids.join(', ')}`;
  return `The hosts of ${subject} are not known.`;
}

/** All that a plan says about machines that are not known. */
export function unknownMachinesNote(brokers: readonly BrokerDescription[]): string | undefined {
  const text = unknownMachinesText(brokers);
  return text && `${text} ${UNKNOWN_MACHINES.effect} ${UNKNOWN_MACHINES.next}`;
}

/**
 * Adds the machines that DescribeCluster has not told, as with Apache Kafka, from the brokers'
 * configurations. A broker that is down or refuses stays without one. `inTime` limits the wait for one broker.
 */
export async function withMachines(
  client: ClusterClient,
  brokers: readonly BrokerDescription[],
  inTime: <T>(broker: BrokerDescription, work: Promise<T>) => Promise<T | KafkaError> = (_, work) => work,
): Promise<BrokerDescription[]> {
  const read = async (broker: BrokerDescription): Promise<InterBrokerListener | undefined> => {
    if (broker.machine !== undefined || broker.fenced) return undefined;
    const listener = await inTime(broker, readListener(client, broker));
    return listener instanceof KafkaError ? undefined : listener;
  };
  const listeners = await Promise.all(brokers.map(read));
  const isInUse = listeners.some(each => each?.isInUse);
  return brokers.map((broker, index) => {
    const machine = broker.machine ?? (isInUse ? broker.host : listeners[index]?.host);
    return machine === undefined ? broker : { ...broker, machine };
  });
}

interface InterBrokerListener {
  /** `undefined` if the configuration leaves the name to the operating system. */
  readonly host: string | undefined;
  /** Whether the client has come through this listener, so that it knows the machines of all brokers. */
  readonly isInUse: boolean;
}

async function readListener(
  client: ClusterClient,
  broker: BrokerDescription,
): Promise<InterBrokerListener | undefined> {
  const options = { from: broker, keys: KEYS };
  const configs = await describeConfigs(client, ConfigType.broker, [`${broker.id}`], options).catch(error => {
    if (!(error instanceof KafkaError)) throw error;
  });
  const [advertised, bound, name, protocol] = KEYS.map(
    key => configs?.get(`${broker.id}`)?.find(each => each.name === key)?.value ?? '',
  );
  const wanted = (name || protocol!).toUpperCase();
  const addresses = [advertised!, bound!].map(addressesIn).find(each => each.has(wanted));
  const own = addresses?.get(wanted);
  if (addresses === undefined || own === undefined) return undefined;
  const isNamed = ({ host }: HostAndPort): boolean => host !== '' && !isWildcardHost(host);
  const fitting = [...addresses.values()].filter(
    each => [0, broker.port].includes(each.port) && (!isNamed(each) || each.host === broker.host),
  );
  return { host: isNamed(own) ? own.host : undefined, isInUse: fitting.length === 1 && fitting[0] === own };
}

/** The addresses of a list of listeners, by listener name. */
function addressesIn(text: string): Map<string, HostAndPort> {
  const addresses = new Map<string, HostAndPort>();
  for (const entry of text.split(',')) {
    const [name, rest = ''] = entry.trim().split('://');
    const address = parseHostAndPort(rest);
    if (address.ok) addresses.set(name!.toUpperCase(), address.value);
  }
  return addresses;
}
