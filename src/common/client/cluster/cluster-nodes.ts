import type { HostAndPort } from '../connection/network-client.ts';
import { DESCRIBE_CLUSTER } from '../../protocol/messages/60-describe-cluster.ts';
import { type ClusterClient, topLevel } from './cluster-client.ts';

export interface BrokerDescription {
  readonly id: number;
  /** The host of the client's listener. It may be a load balancer: `machineOf` says where the broker runs. */
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  /** The broker is down or not yet admitted, and leads no partition. */
  readonly fenced: boolean;
  /** The host that the broker advertises to other brokers, if that was asked for and is known. */
  readonly machine?: string;
}

export interface ClusterDescription {
  readonly clusterId: string;
  /** Sorted by id. */
  readonly brokers: readonly BrokerDescription[];
}

/** The endpoint types of DescribeCluster. */
const BROKERS = 1;
const CONTROLLERS = 2;

/**
 * Lists the brokers, or the controllers if the client asks controllers. Fenced brokers are included unless
 * `withFenced` is false. Asks the node at `from`, or any. The client remembers the running nodes for later requests.
 */
export async function describeCluster(
  client: ClusterClient,
  { withFenced = true, withMachines = false, from = undefined as HostAndPort | undefined } = {},
): Promise<ClusterDescription> {
  const answer = await client.askAt(
    from,
    'describe the cluster',
    DESCRIBE_CLUSTER,
    version => ({
      ...(version >= 1 ? { endpointType: client.asksControllers ? CONTROLLERS : BROKERS } : {}),
      ...(version >= 2 && withFenced && !client.asksControllers ? { includeFencedBrokers: true } : {}),
      withMachines,
    }),
    topLevel,
  );
  const brokers = answer.brokers.map(({ brokerId, host, port, rack, isFenced, machine }) => ({
    id: brokerId,
    host,
    port,
    rack,
    fenced: isFenced,
    ...(machine === '' ? {} : { machine }),
  }));
  for (const { fenced, host, port } of brokers) if (!fenced) client.remember({ host, port });
  return { clusterId: answer.clusterId, brokers: brokers.sort((a, b) => a.id - b.id) };
}

/** The address of a node; `undefined` if the node is unknown or fenced. */
export async function nodeAddress(client: ClusterClient, id: number): Promise<HostAndPort | undefined> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  return brokers.find(each => each.id === id);
}
