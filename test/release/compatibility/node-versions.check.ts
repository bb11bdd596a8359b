import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fetchNode } from '../../../bin/build/release-parts.mjs';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';

/* The real versions of Node at the edges of `engines`, and those that Linux distributions have. */

const { scripts } = JSON.parse(readFileSync(join(projectRoot, 'package.json'), 'utf8'));
const REQUIRE = `node --eval "require('./bin/create-cluster.cjs').createCluster({ brokers: 1 }).then(c => c.close())"`;
const IMPORT = `node --input-type=module --eval "import { createCluster } from './bin/create-cluster.mjs'"`;

function shellWith(version: string): (line: string) => Promise<CommandResult> {
  const logs = mkdtempSync(join(tmpdir(), 'odradek-node-'));
  onTestFinished(() => rmSync(logs, { recursive: true }));
  const PATH = dirname(fetchNode(version, process.arch).binary) + delimiter + process.env['PATH'];
  return line =>
    runCommand('sh', ['-c', line], { cwd: projectRoot, env: { PATH, LOG_DIR: logs }, allowedExitCodes: [1] });
}

test.each(['12.22.12', '18.20.4', '22.12.0', '24.24.0', '26.7.0'])(
  'Node %s gets one line that names the supported versions',
  async version => {
    const shell = shellWith(version);
    const line = `odradek: Node ${version} is not supported. Use Node 26.8 or later.\n`;
    for (const command of [
      'bin/odradek.mjs --version',
      'bin/kafka-topics.sh --help',
      'bin/kafka-server-start.sh missing.properties',
      'bin/kafka-server-start.sh -daemon missing.properties',
      // The installed npm does not run on these versions.
      `${scripts.prestart} && ${scripts.start}`,
      `${scripts.precluster} && ${scripts.cluster}`,
    ]) {
      expect(await shell(command), command).toEqual({ exitCode: 1, stdout: '', stderr: line });
    }
    for (const command of [REQUIRE, IMPORT])
      expect(await shell(command), command).toMatchObject({
        exitCode: 1,
        stderr: expect.stringContaining(line.trim()),
      });
  },
);

test('Node 26.8.0 runs the command and createCluster', async () => {
  const shell = shellWith('26.8.0');
  // This leaves a code cache, which the other version must not use.
  await runCommand(process.execPath, ['bin/odradek.mjs', 'topic', '--help'], { cwd: projectRoot });
  for (const command of ['bin/odradek.mjs dev --brokers 1 -- true', 'bin/odradek.mjs topic --help', REQUIRE])
    expect(await shell(command), command).toMatchObject({ exitCode: 0 });
});
