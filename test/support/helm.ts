import { join } from 'node:path';
import { preparedFolder } from './prepared-folder.ts';
import { toolsDirectory } from './project.ts';
import { runCommand } from './run-command.ts';

const HELM_VERSION = '4.2.0';

/** Helm, from conda-forge. Returns the path of the program. */
export async function fetchHelm(): Promise<string> {
  const installed = await preparedFolder(join(toolsDirectory, 'helm', HELM_VERSION), async path => {
    const packages = ['-c', 'conda-forge', `kubernetes-helm=${HELM_VERSION}`];
    await runCommand('micromamba', ['create', '-q', '-y', '-p', join(path, 'env'), ...packages], {
      timeoutMs: 300_000,
    });
  });
  return join(installed, 'env/bin/helm');
}
