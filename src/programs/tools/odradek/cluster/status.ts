import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import { textTable } from '../../frame/text-table.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { isSilent } from '../../../../common/client/admin/quorum-health.ts';
import type { PartitionDescription } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { clusterStatus, minInsyncReplicasOf } from '../../../../common/client/admin/cluster-status.ts';

/** The most partitions that are listed one by one. */
const LISTED_MAX = 20;
const SLOW_MS = 10_000;
const SLOW_NOTICE =
  'Still waiting for the cluster. This command needs an active controller, so check that most controllers are running.';

/** `odradek cluster status` */
export async function printStatus(context: ToolContext, client: ClusterClient, json: boolean): Promise<void> {
  const notice = context.runtime.timers.after(SLOW_MS, () => context.complain(SLOW_NOTICE));
  const found = await clusterStatus(client).finally(() => notice.cancel());
  const { clusterId, quorum, partitions, hostRisks, ...status } = found;
  const brokers = status.brokers.map(each => ({
    id: each.id,
    address: `${each.host}:${each.port}`,
    rack: each.rack,
    state: each.fenced ? 'not running' : 'running',
    leaders: each.leaders,
    preferred: each.preferred,
    replicas: each.replicas,
    bytes: each.bytes,
    version: each.version,
  }));
  const controllers = quorum.voters.map(({ id, lag, silentMs }) => ({
    id,
    role: id === quorum.leaderId ? 'leader' : 'follower',
    state: isSilent({ silentMs }) ? `silent for ${Math.round(silentMs / 1000)} s` : 'running',
    lag,
  }));
  if (json) {
    context.print(JSON.stringify({ clusterId, brokers, controllers, partitions, hostRisks }, null, 2));
    return;
  }
  context.print(`Cluster ${clusterId}`);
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
  const { total, offline, underReplicated, reassigning } = partitions;
  context.print(
    `${total} partitions: ${offline.length} without a leader, ${underReplicated.length} with ` +
      `replicas that are not in sync, ${reassigning.length} being moved`,
  );
  print(await troubleLines(client, [...new Set([...offline, ...underReplicated])]));
  for (const { host, partitions } of hostRisks) {
    context.print(
      `If host ${host} fails, ${partitions.length} partitions have fewer replicas than min.insync.replicas ` +
        `(${partitions[0]}${partitions.length > 1 ? ', ...' : ''}): see 'odradek cluster rebalance'`,
    );
  }
}

/** Lists offline partitions first, then those that refuse `acks=all`. Low numbers come first, to show many topics. */
async function troubleLines(
  client: ClusterClient,
  partitions: readonly PartitionDescription[],
): Promise<string[]> {
  if (partitions.length === 0) return [];
  const notes: string[] = [];
  const minimums = await minInsyncReplicasOf(client, partitions).catch(error => {
    if (!(error instanceof KafkaError)) throw error;
    notes.push(`min.insync.replicas was not checked: ${error.message}`);
    return undefined;
  });
  const isBelow = ({ topic, leader, isr }: PartitionDescription): boolean =>
    leader >= 0 && isr.length < (minimums?.get(topic) ?? 1);
  const rank = (each: PartitionDescription): number => (each.leader < 0 ? 2 : Number(isBelow(each)));
  if (partitions.length > LISTED_MAX)
    notes.unshift(`and ${partitions.length - LISTED_MAX} more: --json lists all`);
  const listed = partitions
    .toSorted((a, b) => rank(b) - rank(a) || a.partition - b.partition)
    .slice(0, LISTED_MAX);
  const lines = listed.map(each => lineOf(each) + (isBelow(each) ? ' (below min.insync.replicas)' : ''));
  return [...lines, ...notes].map(line => `  ${line}`);
}

function lineOf({ topic, partition, leader, replicas, isr }: PartitionDescription): string {
  const leads = leader < 0 ? 'no leader' : `leader ${leader}`;
  const missing = replicas.filter(id => !isr.includes(id));
  return `${partitionKey(topic, partition)}: ${leads}${missing.length > 0 ? `, not in sync: ${missing.join(', ')}` : ''}`;
}
