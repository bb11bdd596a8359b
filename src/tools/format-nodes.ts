import { randomUuid } from '../base/uuid.ts';
import type { KafkaConfig } from '../config/kafka-config.ts';
import { MetaPropertiesError, readMetaProperties } from '../log/directories/meta-properties.ts';
import { clusterFormatArguments, parseListedVoters } from './format-arguments.ts';
import { parseScramArgument } from './scram-argument.ts';
import { FormatError, formatStorage, type InitialVoters } from './storage-formatter.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/**
 * Formats what is new: with the cluster id of what is not, so that a node may be added later. The id of a new cluster
 * and its first users are those of `format.args`, if `directory` has it.
 */
export function formatNodes(
  context: ToolContext,
  nodes: readonly { readonly config: KafkaConfig }[],
  directory?: string,
): void {
  const { runtime } = context;
  const common = directory === undefined ? undefined : clusterFormatArguments(context, directory);
  const randomBytes = (size: number): Buffer => runtime.random.bytes(size);
  const credentials = common?.scram.map(text => parseScramArgument(text, randomBytes)) ?? [];
  try {
    const known = nodes.flatMap(({ config }) =>
      [config.metadataLogDir, ...config.logDirs].map(
        path => readMetaProperties(runtime.disk, path)?.clusterId,
      ),
    );
    const isNew = known.every(id => id === undefined);
    const clusterId = known.find(id => id !== undefined) ?? common?.clusterId ?? randomUuid(randomBytes);
    const controllers = nodes.filter(({ config }) => config.processRoles.has('controller'));
    const listed = common?.voters === undefined ? [] : parseListedVoters(common.voters);
    const initialVoters = (config: KafkaConfig): InitialVoters => {
      if (config.quorumVoters.length > 0) return { kind: 'fixed' };
      if (!isNew || !config.processRoles.has('controller')) return { kind: 'none' };
      if (listed.some(({ id }) => id === config.nodeId)) return { kind: 'listed', voters: listed };
      return { kind: controllers.length === 1 ? 'standalone' : 'none' };
    };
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
  } catch (error) {
    if (error instanceof FormatError || error instanceof MetaPropertiesError)
      throw new ToolError(error.message);
    throw error;
  }
}
