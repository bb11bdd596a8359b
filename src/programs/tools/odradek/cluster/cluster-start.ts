import { join, resolve } from 'node:path';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { formatNodes } from '../../../nodes/format/format-nodes.ts';
import { prefixedOutput } from '../../../nodes/node-supervisor.ts';
import { printSecuredCluster } from '../security/secured-cluster-report.ts';
import { ADMIN_FILE } from '../../../nodes/security/secured-files.ts';
import { initSecurity } from '../../../nodes/security/security-init.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { runBeside } from '../server/beside-options.ts';
import { supervise } from '../server/supervise.ts';

/** The directory of the cluster that `--secure` starts. */
const SECURE_DIRECTORY = 'data/secure';

/**
 * `odradek cluster start`: runs one process for each configuration in a directory, after formatting new storage with
 * one cluster id. Each output line is prefixed with its node's id. A node that a signal has killed is restarted; a node
 * that exits by itself stays down. With `secure` it runs a separate cluster with TLS and logins, made from the same
 * configurations. Resolves to the exit code.
 */
export async function startCluster(
  context: ToolContext,
  options: {
    readonly directory: string;
    readonly secure: boolean;
    readonly console: boolean;
    readonly registry: boolean;
  },
): Promise<number> {
  const directory = options.secure ? securedDirectory(context, options.directory) : options.directory;
  if (context.runtime.disk.statSync(resolve(context.workingDirectory, directory))?.isDirectory !== true)
    throw new ToolError(`${directory}: there is no such directory`);
  const nodes = readNodes(context, [directory]);
  formatNodes(context, nodes, { directory });
  const brokers = nodes.flatMap(({ config }) => config.advertisedListeners.slice(0, 1));
  context.print(
    `Starting ${nodes.length} nodes; clients: ${brokers.map(at => `${at.host}:${at.port}`).join(',')}`,
  );
  const commandConfig = options.secure ? join(SECURE_DIRECTORY, ADMIN_FILE) : undefined;
  runBeside(
    context,
    nodes.map(({ config }) => config),
    { ...options, commandConfig },
  );
  const output = prefixedOutput(context, context.terminal ? 'text' : 'json');
  return await supervise(context, nodes, { restartsAll: false, sharers: 1, output }).ended();
}

/** Returns the directory of the secured configurations and their data. The first call makes them from `source`. */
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
