import { join } from 'node:path';
import type { BrokerLaunch } from './broker-process.ts';
import { projectRoot } from '../checkout/project.ts';
import { runCommand } from './run-command.ts';
import { buildProgram } from '../checkout/built-program.ts';

/**
 * How this project's broker is formatted and started, as a user would do it: by the scripts in `bin/`.
 * `root` is the folder of another checkout that is to be started instead.
 */
export function odradek(root: string = projectRoot, name = 'odradek'): BrokerLaunch {
  if (root === projectRoot) buildProgram();
  const script = (file: string) => join(root, 'bin', file);
  return {
    name,
    async format(configFile, clusterId, more) {
      const args = ['format', '--cluster-id', clusterId, '--config', configFile, ...more];
      await runCommand(script('kafka-storage.sh'), args, { cwd: root, timeoutMs: 200_000 });
    },
    command(configFile) {
      return { file: script('kafka-server-start.sh'), args: [configFile] };
    },
  };
}
