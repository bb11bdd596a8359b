import { formatHostAndPort } from '../../config/listeners.ts';
import { parseLogDirectoryName } from '../../log/log-file-names.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { KafkaError } from '../../protocol/errors.ts';
import type { AdminClient } from '../admin/admin-client.ts';
import type { SupervisedNode } from '../node-supervisor.ts';
import { type ToolContext, ToolError } from '../tool-context.ts';

/* What the commands of a host find out about its brokers. */

const POLL_MS = 200;

export interface HostAccess {
  readonly commandConfig: string | undefined;
  /** How long to wait for each broker, in seconds. */
  readonly timeout: number;
}

/** The brokers' own addresses, as `bootstrap.servers`. */
export function addressesOf(nodes: readonly SupervisedNode[]): string {
  return nodes.map(({ config }) => formatHostAndPort(config.advertisedListeners[0]!)).join();
}

/** Whether the directories of a broker hold a replica of any topic. */
export function hasReplicas({ runtime: { disk } }: ToolContext, { config }: SupervisedNode): boolean {
  return config.logDirs
    .flatMap(directory => (disk.statSync(directory) === undefined ? [] : disk.readDirectorySync(directory)))
    .map(({ name }) => parseLogDirectoryName(name))
    .some(log => log?.kind === 'current' && log.topicPartition.topic !== InternalTopic.CLUSTER_METADATA);
}

/** Whether the broker serves, and all its replicas are in sync, as it knows itself. */
export async function isInSync(admin: AdminClient, { config }: SupervisedNode): Promise<boolean> {
  const { host, port } = config.advertisedListeners[0]!;
  const { brokers } = await admin.describeCluster();
  if (brokers.find(({ id }) => id === config.nodeId)?.fenced !== false) return false;
  const partitions = await admin.partitions({ host, port });
  return partitions.every(
    ({ replicas, isr }) => !replicas.includes(config.nodeId) || isr.includes(config.nodeId),
  );
}

/** Asks until `condition` holds. Throws `ToolError` with `problem` after `seconds`. */
export async function waitFor(
  { runtime: { clock, timers } }: ToolContext,
  seconds: number,
  problem: string,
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
        `${problem} after ${seconds} s: the other brokers go on as they are. See its log for why`,
      );
    }
    await new Promise<void>(resolve => timers.after(POLL_MS, resolve));
  }
}
