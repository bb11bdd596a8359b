import type { HostAndPort } from '../connection/network-client.ts';
import {
  DescribeClusterRequest,
  DescribeClusterResponse,
} from '../../protocol/messages/60-describe-cluster.ts';
import { type ClusterClient, topLevel } from './cluster-client.ts';

export interface BrokerDescription {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  /** It is not running, or has not been let in: it leads nothing. */
  readonly fenced: boolean;
}

export interface ClusterDescription {
  readonly clusterId: string;
  /** By id. */
  readonly brokers: readonly BrokerDescription[];
}

/** Kafka's numbers for the nodes that an answer lists. */
const BROKERS = 1;
const CONTROLLERS = 2;

/**
 * The nodes of the kind that the client asks: brokers, with those that are fenced unless `withFenced` is false, or
 * controllers. Those that run may be asked from then on.
 */
export async function describeCluster(
  client: ClusterClient,
  { withFenced = true } = {},
): Promise<ClusterDescription> {
  const answer = await client.ask(
    'describe the cluster',
    { request: DescribeClusterRequest, response: DescribeClusterResponse },
    version => ({
      ...(version >= 1 ? { endpointType: client.asksControllers ? CONTROLLERS : BROKERS } : {}),
      ...(version >= 2 && withFenced && !client.asksControllers ? { includeFencedBrokers: true } : {}),
    }),
    topLevel,
  );
  const brokers = answer.brokers.map(({ brokerId, host, port, rack, isFenced }) => ({
    id: brokerId,
    host,
    port,
    rack,
    fenced: isFenced,
  }));
  for (const { fenced, host, port } of brokers) if (!fenced) client.remember({ host, port });
  return { clusterId: answer.clusterId, brokers: brokers.sort((a, b) => a.id - b.id) };
}

/** The address of one node. `undefined` if it is not known to run. */
export async function nodeAddress(client: ClusterClient, id: number): Promise<HostAndPort | undefined> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  return brokers.find(each => each.id === id);
}
