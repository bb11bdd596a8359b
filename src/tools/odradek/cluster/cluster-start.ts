import { join, resolve } from 'node:path';
import { loadConfig } from '../../../nodes/configuration-files.ts';
import { formatNodes } from '../../../nodes/format/format-nodes.ts';
import { prefixedOutput } from '../../../nodes/node-supervisor.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { printSecuredCluster } from '../security/secured-cluster-report.ts';
import { ADMIN_FILE } from '../../../nodes/security/secured-files.ts';
import { initSecurity } from '../../../nodes/security/security-init.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { supervise } from '../server/supervise.ts';

/** Of the cluster of `--secure`. */
const SECURE_DIRECTORY = 'data/secure';

/**
 * `odradek cluster start`: one process for each configuration of a directory, with one cluster id for all that is not
 * formatted yet. Their output comes with the node in front. A node that a signal has killed is started again, as a
 * supervisor does; one that ends by itself, or is asked to, stays down. The first signal stops the nodes one after the
 * other, a second one ends them at once. With `secure`, the cluster is another one with TLS and logins, made from the
 * same configurations.
 */
export async function startCluster(
  context: ToolContext,
  options: { readonly directory: string; readonly secure: boolean },
): Promise<number> {
  const directory = options.secure ? securedDirectory(context, options.directory) : options.directory;
  const nodes = readNodes(context, directory);
  formatNodes(context, nodes, { directory });
  const brokers = nodes.flatMap(({ config }) => config.advertisedListeners.slice(0, 1));
  context.print(
    `Starting ${nodes.length} nodes; clients: ${brokers.map(at => `${at.host}:${at.port}`).join(',')}`,
  );
  const output = prefixedOutput(context, context.terminal ? 'text' : 'json');
  return await supervise(context, nodes, { restartsAll: false, sharers: 1, output }).ended();
}

/** The secured configurations that are made from those of `source` the first time. Their data is beside them. */
function securedDirectory(context: ToolContext, source: string): string {
  const admin = join(SECURE_DIRECTORY, ADMIN_FILE);
  if (context.runtime.disk.statSync(resolve(context.workingDirectory, admin)) === undefined) {
    const options = { sources: [source], directory: SECURE_DIRECTORY, dataDirectory: SECURE_DIRECTORY };
    printSecuredCluster(context, initSecurity(context, options), { isStarting: true });
    context.print('');
  } else {
    context.print(
      `Using ${SECURE_DIRECTORY}, made before; remove it to begin anew. Settings of clients: ${admin}`,
    );
  }
  return SECURE_DIRECTORY;
}

function readNodes(context: ToolContext, directory: string): SupervisedNode[] {
  const absolute = resolve(context.workingDirectory, directory);
  const { disk } = context.runtime;
  if (disk.statSync(absolute)?.isDirectory !== true)
    throw new ToolError(`${directory}: there is no such directory`);
  const names = disk
    .readDirectorySync(absolute)
    .filter(({ name, isDirectory }) => !isDirectory && name.endsWith('.properties'))
    .map(({ name }) => name)
    .sort();
  if (names.length === 0) throw new ToolError(`${directory}: there is no .properties file in it`);
  const nodes = names.map(name => {
    const path = join(directory, name);
    return { path, overrides: [], config: loadConfig(context, path).config };
  });
  const byId = new Map<number, SupervisedNode>();
  for (const node of nodes) {
    const { nodeId } = node.config;
    const other = byId.get(nodeId);
    if (other !== undefined) throw new ToolError(`${other.path} and ${node.path} are both of node ${nodeId}`);
    byId.set(nodeId, node);
  }
  return nodes.sort((a, b) => a.config.nodeId - b.config.nodeId);
}
