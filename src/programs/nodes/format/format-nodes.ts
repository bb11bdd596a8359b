import { randomUuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { MetaPropertiesError } from '../../../broker/log/directories/meta-properties.ts';
import { LockedError } from '../../../common/runtime/runtime.ts';
import { clusterFormatArguments, parseListedVoters } from './format-arguments.ts';
import { refuseLostDirectories, refuseSecondCluster } from './format-guard.ts';
import type { SupervisedNode } from '../supervised-node.ts';
import { parseScramArgument } from './scram-argument.ts';
import { inUseError, notFormattedError } from './storage-errors.ts';
import { FormatError, formatStorage, type InitialVoters } from './storage-formatter.ts';
import type { NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { refuseDefaultLogDir } from '../../../broker/membership/default-log-dir.ts';

/**
 * Formats the directories that are new, and returns the id of the cluster. A node that is added gets the cluster id of
 * the others. The id of a new cluster and its first users are those of `format.args`, if `directory` has it. Throws
 * {@link ToolError} if a missing directory may not be new, or if all are missing and `foundsCluster` is false.
 */
export function formatNodes(
  context: NodeContext,
  nodes: readonly SupervisedNode[],
  { directory, foundsCluster = true }: { readonly directory?: string; readonly foundsCluster?: boolean },
): string {
  const { runtime } = context;
  const common = directory === undefined ? undefined : clusterFormatArguments(context, directory);
  const randomBytes = (size: number): Buffer => runtime.random.bytes(size);
  const credentials = common?.scram.map(text => parseScramArgument(text, randomBytes)) ?? [];
  try {
    const known = refuseLostDirectories(context, nodes);
    for (const { config } of nodes) refuseDefaultLogDir(runtime.disk, config);
    const isNew = known === undefined;
    const clusterId = known ?? common?.clusterId ?? randomUuid(randomBytes);
    const controllers = nodes.filter(({ config }) => config.processRoles.has('controller'));
    const listed = common?.voters === undefined ? [] : parseListedVoters(common.voters);
    const initialVoters = (config: KafkaConfig): InitialVoters => {
      if (config.quorumVoters.length > 0) return { kind: 'fixed' };
      if (!isNew || !config.processRoles.has('controller')) return { kind: 'none' };
      if (listed.some(({ id }) => id === config.nodeId)) return { kind: 'listed', voters: listed };
      return { kind: controllers.length === 1 ? 'standalone' : 'none' };
    };
    if (isNew) {
      // With `format.args` all machines have one cluster id, but each standalone controller would have its own quorum.
      const isStandalone = controllers.some(({ config }) => initialVoters(config).kind === 'standalone');
      if (common?.clusterId === undefined || isStandalone) refuseSecondCluster(context, nodes);
      if (!foundsCluster) throw notFormattedError(nodes[0]!.config);
    }
    for (const { config } of nodes) {
      const { formatted } = formatStorage(runtime, config, {
        clusterId,
        credentials,
        initialVoters: initialVoters(config),
        ignoreFormatted: true,
      });
      for (const path of formatted)
        context.print(`Formatted ${path} for node ${config.nodeId} of cluster ${clusterId}`);
    }
    return clusterId;
  } catch (error) {
    if (error instanceof LockedError) throw inUseError(error);
    if (error instanceof FormatError || error instanceof MetaPropertiesError)
      throw new ToolError(error.message);
    throw error;
  }
}
