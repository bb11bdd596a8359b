import { dirname, resolve } from 'node:path';
import { NodeAdministration } from '../../../../common/runtime/node/platform/node-administration.ts';
import { isSystemError } from '../../../../common/runtime/system-error.ts';
import { tlsFilesOf, tlsValuesOf } from '../../../../common/security/tls/listener-tls.ts';
import { formattedNodes, type HostFile } from '../../../nodes/host/host-nodes.ts';
import { KEY_DIRECTORY, STATE_DIRECTORY } from '../../../nodes/layout.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

/* Lets the commands of a host work on the files of the systemd service from any directory. */

/**
 * Changes to the working directory of the service, if the file is the service's and its relative paths lead nowhere from
 * the current directory.
 */
export function inHostDirectory<File extends HostFile>(
  context: ToolContext,
  file: File,
): [ToolContext, File] {
  const config = resolve(context.workingDirectory, file.config);
  if (dirname(config) !== KEY_DIRECTORY || findsFiles(context, file)) return [context, file];
  const ofService: [ToolContext, File] = [
    { ...context, workingDirectory: STATE_DIRECTORY },
    { ...file, config },
  ];
  return findsFiles(...ofService) ? ofService : [context, file];
}

function findsFiles(context: ToolContext, file: HostFile): boolean {
  try {
    // Brokers cannot start in a directory that their user may not enter, as after `sudo -u` in a home directory.
    context.runtime.disk.statSync(`${context.workingDirectory}/.`);
    const config = formattedNodes(context, file)[0]?.config;
    if (config === undefined) return false;
    const stores = tlsFilesOf(tlsValuesOf(config, config.interBrokerListenerName));
    return stores.every(path => context.runtime.disk.statSync(path) !== undefined);
  } catch (error) {
    if (error instanceof ToolError || isSystemError(error)) return false;
    throw error;
  }
}

/** Refuses to run the service's brokers as root by hand: the service could not open the files that they write. */
export function refuseRoot(
  { workingDirectory, environment }: ToolContext,
  { path, config }: SupervisedNode,
): void {
  const isOfService = dirname(resolve(workingDirectory, path)) === KEY_DIRECTORY;
  const admin = new NodeAdministration();
  if (!isOfService || !admin.isRoot || environment['INVOCATION_ID'] !== undefined) return;
  const { uid = 0 } = admin.ownershipOf(config.metadataLogDir) ?? {};
  if (uid === 0) return;
  throw new ToolError(
    `${config.metadataLogDir} does not belong to root, and the service could not open the files that root would write ` +
      "there. Run this command with 'sudo -u odradek' in front",
  );
}
