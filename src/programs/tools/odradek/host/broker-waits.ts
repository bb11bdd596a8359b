import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { listPartitions } from '../../../../common/client/admin/topics.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { sleep } from '../../../../common/runtime/waits.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const POLL_MS = 200;

export interface HostAccess {
  readonly commandConfig: string | undefined;
  /** How long to wait for each broker, in seconds. */
  readonly timeout: number;
}

/** Whether the broker is unfenced and all its replicas are in sync, according to its own metadata. */
export async function isInSync(client: ClusterClient, { config }: SupervisedNode): Promise<boolean> {
  const { host, port } = config.advertisedListeners[0]!;
  const { brokers } = await describeCluster(client);
  if (brokers.find(({ id }) => id === config.nodeId)?.fenced !== false) return false;
  const partitions = await listPartitions(client, { host, port });
  return partitions.every(
    ({ replicas, isr }) => !replicas.includes(config.nodeId) || isr.includes(config.nodeId),
  );
}

/** Polls until `condition` holds. Throws `ToolError` with `problem` after `seconds`. */
export async function waitFor(
  { runtime: { clock, timers } }: ToolContext,
  seconds: number,
  problem: string | (() => string),
  condition: () => Promise<boolean>,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + seconds * 1_000;
  const notYet = (error: unknown): false => {
    // A broker does not listen yet.
    if (error instanceof KafkaError) return false;
    throw error;
  };
  while (!(await condition().catch(notYet))) {
    if (clock.monotonicMs() >= deadlineMs) {
      throw new ToolError(
        `${typeof problem === 'string' ? problem : problem()}. Waited ${seconds} s; the other brokers go on as they ` +
          'are. The log of that broker says why',
      );
    }
    await sleep(timers, POLL_MS);
  }
}
