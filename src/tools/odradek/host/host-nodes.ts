import { join } from 'node:path';
import { formatHostAndPort } from '../../../config/listeners.ts';
import { parseLogDirectoryName } from '../../../log/log-file-names.ts';
import { InternalTopic } from '../../../metadata/topic-name.ts';
import { KafkaError } from '../../../protocol/errors.ts';
import type { ClusterClient } from '../../../client/cluster/cluster-client.ts';
import { describeCluster } from '../../../client/cluster/cluster-nodes.ts';
import { listPartitions } from '../../../client/admin/topics.ts';
import { loadConfig } from '../../../nodes/configuration-files.ts';
import type { SupervisedNode } from '../../../nodes/node-supervisor.ts';
import { holderOf, holders } from '../server/server-stop.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { formattedIndexes, HostPlanError, planHost } from '../../../nodes/host/host-plan.ts';

/* What the commands of a host find out about its brokers. */

const POLL_MS = 200;

export interface HostAccess {
  readonly commandConfig: string | undefined;
  /** How long to wait for each broker, in seconds. */
  readonly timeout: number;
}

/** The configuration of a host, as its commands are given it. */
export interface HostFile {
  readonly config: string;
  readonly override: readonly string[];
}

/** The first `count` brokers of a host. `common` are further overrides for all of them. */
export function nodesOf(
  context: ToolContext,
  { config: path, override }: HostFile,
  count: number,
  common: readonly string[] = [],
): SupervisedNode[] {
  const { config } = loadConfig(context, path, override);
  try {
    return planHost(config, count).map(own => {
      // The ids, ports and directories of a broker are made from the user's overrides, and replace them.
      const byKey = new Map([...override, ...own, ...common].map(each => [each.split('=')[0]!.trim(), each]));
      const overrides = [...byKey.values()];
      return { path, overrides, config: loadConfig(context, path, overrides).config };
    });
  } catch (error) {
    throw error instanceof HostPlanError ? new ToolError(`${path}: ${error.message}`) : error;
  }
}

/** The brokers of a host that have a formatted directory. */
export function formattedNodes(context: ToolContext, file: HostFile): SupervisedNode[] {
  const indexes = formattedIndexes(
    context.runtime.disk,
    loadConfig(context, file.config, file.override).config,
  );
  if (indexes.length === 0) return [];
  return nodesOf(context, file, indexes.at(-1)! + 1).filter((_, index) => indexes.includes(index));
}

export function processOf(context: ToolContext, { config }: SupervisedNode): number | undefined {
  return holders(context, [config.metadataLogDir])[0];
}

/** The lock that `odradek host start` holds while it runs. `first` is the first broker of the host. */
export function supervisorLockOf(first: SupervisedNode): string {
  return join(first.config.metadataLogDir, '.host.lock');
}

/** The process of `odradek host start`, if it runs. */
export function supervisorOf(context: ToolContext, first: SupervisedNode): number | undefined {
  return holderOf(context, supervisorLockOf(first));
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
export async function isInSync(client: ClusterClient, { config }: SupervisedNode): Promise<boolean> {
  const { host, port } = config.advertisedListeners[0]!;
  const { brokers } = await describeCluster(client);
  if (brokers.find(({ id }) => id === config.nodeId)?.fenced !== false) return false;
  const partitions = await listPartitions(client, { host, port });
  return partitions.every(
    ({ replicas, isr }) => !replicas.includes(config.nodeId) || isr.includes(config.nodeId),
  );
}

/** Asks until `condition` holds. Throws `ToolError` with `problem` after `seconds`. */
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
    await new Promise<void>(resolve => timers.after(POLL_MS, resolve));
  }
}
