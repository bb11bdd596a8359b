import { replicaSizes } from '../../../../common/client/admin/log-dirs.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { RetryTimer } from '../../../../common/client/cluster/retry-timer.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ToldHealing } from '../../../findings/why/explanation.ts';
import { healingAt, healingText } from '../../../findings/why/why-healing.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const POLL_MS = 500;
/** How long a running broker may give no response, or still list a log. */
const PATIENCE_MS = 30_000;

/**
 * Waits until an emptied broker has deleted or kept each of its removed replicas, because until then its disks may have
 * the only intact copy. Resolves with its reports of stray replicas. `emptyAgain` moves partitions that it has got
 * meanwhile. A broker that is not running cannot be asked.
 */
export async function awaitRemovedReplicas(
  context: ToolContext,
  client: ClusterClient,
  node: number,
  emptyAgain: () => Promise<void>,
): Promise<readonly ToldHealing[]> {
  const patience = () => new RetryTimer(client.runtime, PATIENCE_MS, POLL_MS);
  let shown: string | undefined;
  for (let retry = patience(); ; await retry.pause()) {
    const broker = (await describeCluster(client)).brokers.find(({ id }) => id === node);
    if (broker?.fenced !== false) {
      if (shown === undefined) return [];
      throw new ToolError(
        `broker ${node} has stopped before its removed replicas were verified. Start it, then run this again. ` +
          'If you run this while it is stopped, nothing is verified',
      );
    }
    const reports = await reportsOf(client, broker).catch(error => {
      if (!(error instanceof KafkaError) || retry.isExpired) throw error;
    });
    if (reports === undefined) {
      if (retry.isExpired) throw new ToolError(`broker ${node} still has replicas: run this again`);
      await emptyAgain();
      continue;
    }
    const waiting = reports.find(({ details }) => 'waitingReplicas' in details);
    if (waiting === undefined) return reports.filter(({ details }) => 'directories' in details);
    if (waiting.state === 'blocked')
      throw new ToolError(`${healingText(waiting)} ${waiting.advice} Then run this again`);
    const line = `Waiting until other brokers have verified the records of ${waiting.details['waitingReplicas']} partitions`;
    if (line !== shown) context.print(line);
    shown = line;
    retry = patience();
  }
}

/** `undefined` while the broker has a log. Apache Kafka deletes removed replicas at once, and reports nothing. */
async function reportsOf(
  client: ClusterClient,
  broker: BrokerDescription,
): Promise<readonly ToldHealing[] | undefined> {
  if ((await replicaSizes(client, broker)).size > 0) return undefined;
  try {
    return (await healingAt(client, broker)).filter(({ act }) => act === 'replacement');
  } catch (error) {
    if (error instanceof KafkaError && error.code === Errors.UNSUPPORTED_VERSION) return [];
    throw error;
  }
}
