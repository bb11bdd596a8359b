import { alterConfigs, ConfigType, ownSettings } from '../../../../common/client/admin/configs.ts';
import { describeQuorum } from '../../../../common/client/admin/quorum.ts';
import { listTopics, type TopicState } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import type { PlanOptions } from '../../../../common/client/reassignment/reassignment-planner.ts';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { waitPatiently } from '../../../nodes/maintenance/patient-wait.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { rebalance } from '../cluster/rebalance.ts';
import { alterReplicas } from '../topic/alter-replicas.ts';
import { type MaintenanceArguments, withOwnService } from './maintain-nodes.ts';

const MIN_IN_SYNC = 'min.insync.replicas';

type GrowArguments = Omit<MaintenanceArguments, 'json'> & MoveLimits & PlanOptions;

/**
 * `odradek cluster grow`: brings a cluster that has left its single machine up to the replication that this machine's
 * file asks for. Each step lowers nothing, so an interrupted run can be repeated.
 */
export async function growCluster(context: ToolContext, args: GrowArguments): Promise<number> {
  await withOwnService(context, { ...args, json: false }, async (client, [node], restart) => {
    const { config } = node!;
    const factor = config.int('default.replication.factor');
    if (factor < 2) {
      throw new ToolError(
        `${args.config} has default.replication.factor=${factor}, so there is nothing to grow to. Run 'odradek cluster ` +
          "add HOST HOST --controllers' on the workstation, and install the new bundles on all machines, this one too",
      );
    }
    await awaitMachines(context, client, config, args.timeout);
    const replicate = async (): Promise<void> => {
      const names = topicsToRaise(await listTopics(client), factor);
      if (names.length > 0) await alterReplicas(context, client, names, factor, args);
    };
    context.print(`Step 1 of 4: every topic gets ${factor} replicas.`);
    await replicate();
    context.print("Step 2 of 4: this machine's node restarts with its new settings.");
    await restart();
    // Until its restart the node has created topics with one replica.
    await replicate();
    context.print(`Step 3 of 4: writes with acks=all need ${config.int(MIN_IN_SYNC)} replicas in sync.`);
    await raiseMinimum(client, config.int(MIN_IN_SYNC));
    context.print('Step 4 of 4: the leaders are spread.');
    await rebalance(context, client, { ...args, execute: true, json: false });
    context.print(
      "The cluster has grown. Give the clients all machines' addresses, and Prometheus its new file.",
    );
  });
  return 0;
}

/** The topics that lack replicas, or replicas in sync. Throws if `factor` would also take replicas from one of them. */
export function topicsToRaise(topics: readonly TopicState[], factor: number): string[] {
  return topics.flatMap(({ name, partitions }) => {
    const counts = partitions.map(({ replicas }) => replicas.length);
    if (counts.every(count => count <= factor))
      return partitions.some(({ isr }) => isr.length < factor) ? [name] : [];
    if (counts.every(count => count >= factor)) return [];
    throw new ToolError(
      `Some partitions of ${name} have more than ${factor} replicas, and others have fewer. Choose one number with ` +
        `'odradek topic alter ${name} -r N', and then run this again`,
    );
  });
}

/** The restart of the only voter would stop the cluster, so the new controllers must have joined. */
function awaitMachines(context: ToolContext, client: ClusterClient, config: KafkaConfig, seconds: number) {
  const [brokers, voters] = [config.int('default.replication.factor'), config.quorumBootstrapServers.length];
  const advice =
    "Nothing has been changed. Run 'sudo odradek node install' on the new machines, and then this again.";
  return waitPatiently(context, seconds, { reason: 'the cluster has not answered', advice }, async () => {
    const [running, quorum] = await Promise.all([client.brokers(), describeQuorum(client)]);
    if (running.size >= brokers && quorum.voters.length >= voters) return undefined;
    const reason = `${running.size} of ${brokers} brokers run, and ${quorum.voters.length} of ${voters} controllers vote`;
    return { reason, step: reason };
  });
}

/** The cluster's value for all brokers overrides the files, and dates from the time of one machine. */
async function raiseMinimum(client: ClusterClient, minimum: number): Promise<void> {
  const [present] = await ownSettings(client, [{ type: ConfigType.broker, name: '' }], [MIN_IN_SYNC]);
  if (Number(present?.value ?? 0) < minimum)
    await alterConfigs(client, ConfigType.broker, '', new Map([[MIN_IN_SYNC, `${minimum}`]]));
}
