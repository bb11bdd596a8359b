import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { BrokerDescription } from '../cluster/cluster-nodes.ts';
import { type BrokerLoad, type ClusterView, loadOf, readCluster, sizedPartitions } from './cluster-view.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { ConfigType, describeConfigs } from './configs.ts';
import { versionOf } from './describe-broker.ts';
import { type HostRisk, hostRisks } from './host-risks.ts';
import { type QuorumHealth, quorumHealth } from './quorum-health.ts';
import { listReassignments, type Reassignment } from './reassignments.ts';
import type { PartitionDescription } from './topics.ts';

export interface BrokerStatus extends BrokerDescription, BrokerLoad {
  /** The number of partitions that the broker leads. */
  readonly leaders: number;
  /** The broker's version of Odradek; `null` if unknown. */
  readonly version: string | null;
}

export interface ClusterStatus {
  readonly clusterId: string;
  readonly brokers: readonly BrokerStatus[];
  readonly quorum: QuorumHealth;
  readonly partitions: {
    readonly total: number;
    /** Partitions without a leader. */
    readonly offline: readonly PartitionDescription[];
    readonly underReplicated: readonly PartitionDescription[];
    readonly reassigning: readonly Reassignment[];
  };
  /** Empty if all brokers are on one host, where every partition has this risk. */
  readonly hostRisks: readonly HostRisk[];
}

/** Reads the state of the brokers, the metadata quorum and the partitions. */
export async function clusterStatus(client: ClusterClient): Promise<ClusterStatus> {
  const view = await readCluster(client);
  const quorum = await quorumHealth(client);
  const reassigning = await listReassignments(client);
  const sized = sizedPartitions(view);
  const brokers = await Promise.all(
    view.brokers.map(async broker => ({
      ...broker,
      ...loadOf(broker.id, sized),
      leaders: view.partitions.filter(({ leader }) => leader === broker.id).length,
      version: broker.fenced ? null : await versionOf(client, broker.id, broker),
    })),
  );
  const partitions = {
    total: view.partitions.length,
    offline: view.partitions.filter(({ leader }) => leader < 0),
    underReplicated: view.partitions.filter(({ isr, replicas }) => isr.length < replicas.length),
    reassigning,
  };
  const hosts = new Set(view.brokers.map(({ host }) => host.toLowerCase()));
  const risks =
    hosts.size === 1
      ? []
      : hostRisks(view.brokers, view.partitions, await minInsyncReplicasOf(client, crowdedPartitions(view)));
  return { clusterId: view.clusterId, brokers, quorum, partitions, hostRisks: risks };
}

/** The partitions that have two replicas on one host. */
function crowdedPartitions({ brokers, partitions }: ClusterView): PartitionDescription[] {
  const hostOf = new Map(brokers.map(({ id, host }) => [id, host.toLowerCase()]));
  return partitions.filter(
    ({ replicas }) => new Set(replicas.map(id => hostOf.get(id))).size < replicas.length,
  );
}

/** The `min.insync.replicas` of the topics of `partitions`, by topic. Asks the broker at `from`, or any. */
export async function minInsyncReplicasOf(
  client: ClusterClient,
  partitions: readonly PartitionDescription[],
  from?: HostAndPort,
): Promise<Map<string, number>> {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const configs = await describeConfigs(client, ConfigType.topic, topics, {
    from,
    keys: ['min.insync.replicas'],
  });
  return new Map(
    Array.from(configs, ([topic, entries]) => [
      topic,
      Number(entries.find(({ name }) => name === 'min.insync.replicas')?.value ?? 1),
    ]),
  );
}
