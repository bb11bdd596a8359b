import { hostRisks } from '../../../client/admin/host-risks.ts';
import { bytesText, textTable } from '../../frame/text-table.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { versionOf } from '../../../client/admin/broker-versions.ts';
import { ConfigType, describeConfigs } from '../../../client/admin/configs.ts';
import { isSilent, quorumHealth } from '../../../client/admin/quorum-health.ts';
import type { PartitionDescription } from '../../../client/admin/topics.ts';
import { listReassignments } from '../../../client/admin/reassignments.ts';
import type { ClusterClient } from '../../../client/cluster/cluster-client.ts';
import { partitionKey } from '../../../client/cluster/topic-partition.ts';
import {
  type ClusterView,
  loadOf,
  plannedPartitions,
  readCluster,
} from '../../../client/reassignment/cluster-view.ts';

/** Partitions that are listed one by one. */
const LISTED_MAX = 20;

/** `odradek cluster status` */
export async function printStatus(context: ToolContext, client: ClusterClient, json: boolean): Promise<void> {
  const view = await readCluster(client);
  const quorum = await quorumHealth(client);
  const reassigning = await listReassignments(client);
  const planned = plannedPartitions(view);
  const versions = await Promise.all(
    view.brokers.map(each => (each.fenced ? null : versionOf(client, each.id, each))),
  );
  const brokers = view.brokers.map(({ id, host, port, rack, fenced }, index) => {
    const { replicas, preferred, bytes } = loadOf(id, planned);
    const leaders = view.partitions.filter(({ leader }) => leader === id).length;
    const state = fenced ? 'not running' : 'running';
    return {
      id,
      address: `${host}:${port}`,
      rack,
      state,
      leaders,
      preferred,
      replicas,
      bytes,
      version: versions[index],
    };
  });
  const controllers = quorum.voters.map(({ id, lag, silentMs }) => ({
    id,
    role: id === quorum.leaderId ? 'leader' : 'follower',
    state: isSilent({ silentMs }) ? `silent for ${Math.round(silentMs / 1000)} s` : 'running',
    lag,
  }));
  const offline = view.partitions.filter(({ leader }) => leader < 0);
  const underReplicated = view.partitions.filter(({ isr, replicas }) => isr.length < replicas.length);
  const hosts = new Set(view.brokers.map(({ host }) => host.toLowerCase()));
  // On a single host everything depends on it, which needs no table.
  const risks =
    hosts.size === 1
      ? []
      : hostRisks(view.brokers, view.partitions, await minInsyncReplicasOf(client, crowdedPartitions(view)));
  if (json) {
    const partitions = { total: view.partitions.length, offline, underReplicated, reassigning };
    const state = { clusterId: view.clusterId, brokers, controllers, partitions, hostRisks: risks };
    context.print(JSON.stringify(state, null, 2));
    return;
  }
  context.print(`Cluster ${view.clusterId}`);
  context.print('');
  const print = (lines: readonly string[]): void => {
    for (const line of lines) context.print(line);
  };
  print(
    textTable(
      ['broker', 'address', 'rack', 'state', 'leaders', 'preferred', 'replicas', 'size', 'version'],
      brokers.map(each => [
        String(each.id),
        each.address,
        each.rack ?? '',
        each.state,
        each.leaders,
        each.preferred,
        each.replicas,
        bytesText(each.bytes),
        each.version ?? '',
      ]),
    ),
  );
  context.print('');
  print(
    textTable(
      ['controller', 'role', 'state', 'records behind'],
      controllers.map(({ id, role, state, lag }) => [String(id), role, state, lag]),
    ),
  );
  context.print('');
  context.print(
    `${view.partitions.length} partitions: ${offline.length} without a leader, ${underReplicated.length} with ` +
      `replicas that are not in sync, ${reassigning.length} being moved`,
  );
  for (const each of underReplicated.slice(0, LISTED_MAX)) context.print(`  ${lineOf(each)}`);
  if (underReplicated.length > LISTED_MAX) context.print(`  and ${underReplicated.length - LISTED_MAX} more`);
  for (const { host, partitions } of risks) {
    context.print(
      `If host ${host} fails, ${partitions.length} partitions have fewer replicas than min.insync.replicas ` +
        `(${partitions[0]}${partitions.length > 1 ? ', ...' : ''}): see 'odradek cluster rebalance'`,
    );
  }
}

/** The partitions that have two replicas on one host. */
function crowdedPartitions({ brokers, partitions }: ClusterView): PartitionDescription[] {
  const hostOf = new Map(brokers.map(({ id, host }) => [id, host.toLowerCase()]));
  return partitions.filter(
    ({ replicas }) => new Set(replicas.map(id => hostOf.get(id))).size < replicas.length,
  );
}

/** The `min.insync.replicas` of the topics of `partitions`, by topic. */
export async function minInsyncReplicasOf(
  client: ClusterClient,
  partitions: readonly PartitionDescription[],
): Promise<Map<string, number>> {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const configs = await describeConfigs(client, ConfigType.topic, topics);
  return new Map(
    Array.from(configs, ([topic, entries]) => [
      topic,
      Number(entries.find(({ name }) => name === 'min.insync.replicas')?.value ?? 1),
    ]),
  );
}

function lineOf({ topic, partition, leader, replicas, isr }: PartitionDescription): string {
  const leads = leader < 0 ? 'no leader' : `leader ${leader}`;
  const missing = replicas.filter(id => !isr.includes(id));
  return `${partitionKey(topic, partition)}: ${leads}, not in sync: ${missing.join(', ')}`;
}
