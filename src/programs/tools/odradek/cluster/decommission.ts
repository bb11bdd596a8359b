import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type QuorumHealth, quorumHealth } from '../../../../common/client/admin/quorum-health.ts';
import { progressPrinter } from './progress-line.ts';
import { checkEmptiedDisks } from './emptied-disks.ts';
import { whileMoving, withPlanAdvice } from './plan-advice.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import type { PlanOptions } from '../../../../common/client/reassignment/reassignment-planner.ts';
import { printBrokers } from './print-plan.ts';
import {
  emptyBroker,
  leaveQuorum,
  unregisterEmptyBroker,
  whileLeaving,
} from '../../../../common/client/reassignment/decommission.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { checkVoterRemoval } from '../../../diagnosis/health/voter-removal.ts';

const STOP_ADVICE = 'Stop its process now: if it starts again with its configuration, it joins again.';

export interface DecommissionOptions extends MoveLimits, PlanOptions {
  /** Whether a controller is also removed from the voters of a dynamic quorum. */
  readonly removeVoter: boolean;
  /** Brokers that get none of the replicas, because they are leaving too. */
  readonly avoided?: readonly number[];
  /** Stops the broker's process once it has no replicas. Without it, the user has to stop the broker. */
  readonly stop?: () => Promise<void>;
}

/**
 * `odradek cluster decommission`: moves every replica off a broker, then unregisters it. What has been moved stays
 * moved: after an interruption the same command goes on with the rest. Resolves with whether the broker is
 * known to hold nothing.
 */
export async function decommission(
  context: ToolContext,
  client: ClusterClient,
  node: number,
  { throttle, concurrency, removeVoter, avoided, acceptCrowding, stop }: DecommissionOptions,
): Promise<boolean> {
  const { clusterId, brokers } = await describeCluster(client);
  const quorum = await quorumHealth(client);
  if (removeVoter) checkVoter(node, quorum);
  const leaving = brokers.find(({ id }) => id === node);
  if (leaving === undefined && removeVoter) {
    // An earlier run has unregistered the broker already.
    await removeFromQuorum(context, client, clusterId, node);
    context.print(`Node ${node} is no registered broker, so its disks were not checked.`);
    return false;
  }
  if (removeVoter) await checkVoterRemoval(client, node);
  const empty = () =>
    whileMoving(
      context,
      emptyBroker(client, node, {
        throttle,
        concurrency,
        avoided,
        acceptCrowding,
        onNotice: text => context.print(text),
        onPlanned(plan) {
          context.print(`Moving ${plan.changes.length} partitions off broker ${node}`);
          printBrokers(context, plan);
        },
        onProgress: progressPrinter(context),
      }),
    );
  const doubts = await whileLeaving(client, node, async () => {
    await empty();
    const found = await checkEmptiedDisks(context, client, node, empty);
    await stop?.();
    await withPlanAdvice(unregisterEmptyBroker(client, node));
    return found;
  });
  const isRunning = stop === undefined && leaving?.fenced === false;
  const advice = isRunning && !isVoter(quorum, node) ? ` ${STOP_ADVICE}` : '';
  for (const each of doubts) context.print(each);
  const result =
    doubts.length === 0
      ? 'holds nothing and is unregistered.'
      : 'is unregistered, but its disks may have the only copy of some records: keep them until you ' +
        'know that no record is missing.';
  context.print(`Broker ${node} ${result}${advice}`);
  if (removeVoter) {
    await removeFromQuorum(context, client, clusterId, node);
    if (isRunning) context.print(STOP_ADVICE);
  } else if (isVoter(quorum, node)) context.print(voterAdvice(node, quorum));
  return doubts.length === 0;
}

function isVoter({ voters }: QuorumHealth, node: number): boolean {
  return voters.some(({ id }) => id === node);
}

/** Checks that `--remove-voter` is possible, before anything is moved. */
function checkVoter(node: number, quorum: QuorumHealth): void {
  if (!isVoter(quorum, node)) {
    throw new ToolError(`--remove-voter: node ${node} is no voter of the metadata quorum`);
  }
  if (!quorum.isDynamic) {
    throw new ToolError(`--remove-voter: ${voterAdvice(node, quorum)}`);
  }
  if (quorum.voters.length === 1) {
    throw new ToolError(
      `--remove-voter: node ${node} is the only voter of the metadata quorum. Add another controller to it first`,
    );
  }
}

/** Advice for a node that is still a voter. */
function voterAdvice(node: number, { voters, isDynamic }: QuorumHealth): string {
  const counts = `node ${node} is a controller too and one of the ${voters.length} voters of the metadata quorum`;
  if (isDynamic) {
    const command = `odradek cluster decommission ${node} --remove-voter`;
    return `${counts}: take it out with '${command}' before you stop it for good`;
  }
  return (
    `${counts}, which controller.quorum.voters of every node names: to replace it, start another controller with the ` +
    `id ${node} on an empty disk at the same address; to do without it, stop all nodes, take it out of that key in ` +
    'every configuration, and start them again'
  );
}

async function removeFromQuorum(
  context: ToolContext,
  client: ClusterClient,
  clusterId: string,
  node: number,
): Promise<void> {
  // The moves may have taken hours, so the quorum is checked just before the change.
  await checkVoterRemoval(client, node);
  const rest = await withPlanAdvice(leaveQuorum(client, clusterId, node));
  if (rest === undefined) return;
  context.print(
    `Node ${node} is no voter of the metadata quorum any more; its voters are ${rest.join(', ')}.`,
  );
}
