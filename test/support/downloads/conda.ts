import { join } from 'node:path';
import { preparedFolder } from './prepared-folder.ts';
import { toolsDirectory } from '../checkout/project.ts';
import { runCommand } from '../processes/run-command.ts';

const PACKAGES = {
  actionlint: { name: 'actionlint', version: '1.7.12' },
  helm: { name: 'kubernetes-helm', version: '4.2.0' },
  etcd: { name: 'etcd', version: '3.4.16' },
  // The package also brings kube-controller-manager and kubectl.
  'kube-apiserver': { name: 'kubernetes-server', version: '1.34.3' },
  'docker-compose': { name: 'docker-compose', version: '5.5.1' },
  // For Apache Kafka 2.1.
  java: { name: 'openjdk', version: '8.0.472' },
} as const;

/** Fetches a program from conda-forge. Returns its path. */
export async function fetchCondaProgram(program: keyof typeof PACKAGES): Promise<string> {
  const { name, version } = PACKAGES[program];
  const installed = await preparedFolder(join(toolsDirectory, program, version), async path => {
    const packages = ['-c', 'conda-forge', `${name}=${version}`];
    await runCommand('micromamba', ['create', '-q', '-y', '-p', join(path, 'env'), ...packages], {
      timeoutMs: 300_000,
    });
  });
  return join(installed, 'env/bin', program);
}
