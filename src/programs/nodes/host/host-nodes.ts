import { join } from 'node:path';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { parseLogDirectoryName } from '../../../broker/log/format/log-file-names.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { loadConfig } from '../configuration-files.ts';
import type { SupervisedNode } from '../supervised-node.ts';
import { holderOf, holders } from '../lock-holders.ts';
import type { NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { formattedIndexes, HostPlanError, planHost } from './host-plan.ts';

/* Finds the brokers of a host: their configurations, directories and processes. */

/** The configuration file of a host, with the overrides from the command line. */
export interface HostFile {
  readonly config: string;
  readonly override: readonly string[];
}

/** The first `count` brokers of a host. `common` are further overrides for all of them. */
export function nodesOf(
  context: NodeContext,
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
export function formattedNodes(context: NodeContext, file: HostFile): SupervisedNode[] {
  const indexes = formattedIndexes(
    context.runtime.disk,
    loadConfig(context, file.config, file.override).config,
  );
  if (indexes.length === 0) return [];
  return nodesOf(context, file, indexes.at(-1)! + 1).filter((_, index) => indexes.includes(index));
}

export function processOf(context: NodeContext, { config }: SupervisedNode): number | undefined {
  return holders(context, [config.metadataLogDir])[0];
}

/** The lock that `odradek host start` holds while it runs. `first` is the first broker of the host. */
export function supervisorLockOf(first: SupervisedNode): string {
  return join(first.config.metadataLogDir, '.host.lock');
}

/** The process of `odradek host start`, if it runs. */
export function supervisorOf(context: NodeContext, first: SupervisedNode): number | undefined {
  return holderOf(context, supervisorLockOf(first));
}

/** The brokers' own addresses, as `bootstrap.servers`. */
export function addressesOf(nodes: readonly SupervisedNode[]): string {
  return nodes.map(({ config }) => formatHostAndPort(config.advertisedListeners[0]!)).join();
}

/** Whether the directories of a broker hold a replica of any topic. */
export function hasReplicas({ runtime: { disk } }: NodeContext, { config }: SupervisedNode): boolean {
  return config.logDirs
    .flatMap(directory => (disk.statSync(directory) === undefined ? [] : disk.readDirectorySync(directory)))
    .map(({ name }) => parseLogDirectoryName(name))
    .some(log => log?.kind === 'current' && log.topicPartition.topic !== InternalTopic.CLUSTER_METADATA);
}
