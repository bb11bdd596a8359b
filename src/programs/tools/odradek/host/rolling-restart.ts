import { VERSION } from '../../../../common/base/version.ts';
import { versionOf } from '../../../../common/client/admin/describe-broker.ts';
import { isSilent, quorumHealth } from '../../../../common/client/admin/quorum-health.ts';
import { listPartitions } from '../../../../common/client/admin/topics.ts';
import { minInsyncReplicasOf } from '../../../../common/client/admin/cluster-status.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import {
  keepsMajority,
  partitionsThatNeed,
  replicasBehind,
  withoutBrokers,
} from '../../../diagnosis/stop-safety.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { stopProcesses } from '../server/server-stop.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type HostClient, withHost } from './host-client.ts';
import { processOf, supervisorOf } from '../../../nodes/host/host-nodes.ts';
import { type HostAccess, isInSync, waitFor } from './broker-waits.ts';

const STOP_SECONDS = 120;

/**
 * Restarts the running nodes one at a time, each when the cluster can do without it. After stopping a node, it waits
 * until the supervisor has restarted it and all its replicas are in sync. The first node, which may be the controller,
 * restarts last.
 */
export async function restartInTurn(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  { login, timeout }: HostAccess,
): Promise<void> {
  const running = nodes.filter(node => processOf(context, node) !== undefined);
  if (running.length === 0)
    throw new ToolError("none of the brokers runs: start them with 'odradek host start'");
  if (supervisorOf(context, nodes[0]!) === undefined) {
    throw new ToolError(
      "the brokers run without 'odradek host start', or under an earlier version of it, so nothing would start this " +
        'version in their place. Stop what runs them and start it again; for a service: systemctl restart odradek',
    );
  }
  await withHost(context, running, login, async host => {
    for (const node of running.toReversed()) {
      const { nodeId } = node.config;
      await waitFor(context, timeout, `broker ${nodeId} is not in sync`, () => isInSync(host, node));
      await waitUntilSpare(context, host.client, node, nodes, timeout);
      const before = processOf(context, node);
      context.print(`Restarting broker ${nodeId}`);
      await stopProcesses(context, before === undefined ? [] : [before], 'SIGTERM', STOP_SECONDS);
      const isBack = async (): Promise<boolean> => {
        const now = processOf(context, node);
        return now !== undefined && now !== before && (await isInSync(host, node));
      };
      await waitFor(context, timeout, `broker ${nodeId} has not come back, or is not in sync`, isBack);
      context.print(`Broker ${nodeId} is in sync again`);
      await checkVersion(context, host, node);
    }
  });
}

async function waitUntilSpare(
  context: ToolContext,
  client: ClusterClient,
  { config }: SupervisedNode,
  nodes: readonly SupervisedNode[],
  seconds: number,
): Promise<void> {
  let reason: string | undefined;
  const problem = (): string =>
    `broker ${config.nodeId} is not restarted: ${reason ?? 'the cluster does not answer'}`;
  await waitFor(context, seconds, problem, async () => {
    // A broker that has just died stays in the ISRs for a few more seconds.
    const dead = nodes.filter(node => processOf(context, node) === undefined).map(node => node.config.nodeId);
    const found =
      (await partitionThatNeeds(client, config.nodeId, dead)) ??
      (config.processRoles.has('controller') ? await quorumThatNeeds(client, config.nodeId) : undefined);
    if (found !== undefined && reason === undefined) context.print(`Broker ${config.nodeId} waits: ${found}`);
    reason = found ?? reason;
    return found === undefined;
  });
}

/**
 * Names a partition that would have fewer than `min.insync.replicas` in sync without broker `id`, because another
 * replica is behind. Partitions that need all their replicas pause with any restart, so waiting does not help them.
 */
async function partitionThatNeeds(
  client: ClusterClient,
  id: number,
  dead: readonly number[],
): Promise<string | undefined> {
  const weakened = withoutBrokers(await listPartitions(client), dead).filter(
    ({ isr, replicas }) => isr.includes(id) && isr.length < replicas.length,
  );
  const minimums = await minInsyncReplicasOf(client, weakened);
  const [needing] = partitionsThatNeed(id, weakened, minimums);
  if (needing === undefined) return undefined;
  const behind = replicasBehind(needing).join(', ');
  return `${partitionKey(needing.topic, needing.partition)} needs it until broker ${behind} is in sync`;
}

/** Returns a reason to wait if the quorum would lose its majority without voter `id`, because another is silent. */
async function quorumThatNeeds(client: ClusterClient, id: number): Promise<string | undefined> {
  const { voters } = await quorumHealth(client);
  // A voter that has been down since the last election has no last fetch time.
  const silent = voters
    .filter(voter => voter.id !== id && (voter.silentMs < 0 || isSilent(voter)))
    .map(voter => voter.id);
  const isSpare = keepsMajority(voters.length, silent.length + 1);
  if (silent.length === 0 || isSpare || voters.every(voter => voter.id !== id)) return undefined;
  return `the metadata quorum needs it until controller ${silent.join(', ')} runs`;
}

/** A restart by a newer version is an upgrade. It has failed if the node came back with the old version. */
async function checkVersion(
  context: ToolContext,
  { client, addressOf }: HostClient,
  node: SupervisedNode,
): Promise<void> {
  const { config } = node;
  const version = await versionOf(client, config.nodeId, addressOf(node));
  if (version === null)
    context.complain(`Broker ${config.nodeId} does not tell its version: it is not checked`);
  if (version === null || version === VERSION) return;
  throw new ToolError(
    `broker ${config.nodeId} runs version ${version} again, and this command is version ${VERSION}; the other brokers ` +
      "go on as they are. Brokers start from the path by which 'odradek host start' was called: let that path lead " +
      'to this version, then run this again',
  );
}
