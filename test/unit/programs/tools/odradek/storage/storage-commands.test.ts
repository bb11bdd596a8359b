import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runOdradek } from '../../../../../../src/programs/tools/odradek/odradek-command.ts';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { toolContext } from '../../../../../support/commands/tool-runner.ts';

/** A node whose logins and key password come from the environment of its service. */
const NODE = `process.roles=broker
node.id=1
controller.quorum.voters=2@localhost:9093
controller.listener.names=CONTROLLER
listeners=CLIENTS://localhost:9092
listener.security.protocol.map=CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL
inter.broker.listener.name=CLIENTS
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
ssl.key.password=\${env:KEY_PASSWORD}
`;
const FORMAT = ['format', '-t', 'cluster'];

function folderWith(line: string): string {
  const folder = temporaryFolder('storage');
  onTestFinished(folder.remove);
  writeFileSync(join(folder.path, 'node.properties'), `${NODE}log.dir=data\n${line}`);
  return folder.path;
}

/** Runs `odradek storage` in a shell without variables, and resolves to its exit code. */
async function storage(workingDirectory: string, words: readonly string[]): Promise<number | undefined> {
  let exitCode: number | undefined;
  const context = { ...toolContext(), workingDirectory };
  await runOdradek(['storage', ...words, '-c', 'node.properties'], '0', context, code => {
    exitCode = code;
  });
  return exitCode;
}

test('format and info need no JAAS file and no secrets', async () => {
  const folder = folderWith('');
  expect(await storage(folder, FORMAT)).toBe(0);
  expect(await storage(folder, ['info'])).toBe(0);
});

test.each([
  ['log.segment.bytes=1g', 'must be a whole number'],
  ['metadata.log.dirr=meta', 'is not a known key'],
  [`log.dirs=\${env:DATA}`, 'log.dirs'],
  ['controller.quorum.voters=1@localhost:9093', 'which is no controller'],
])('format refuses %s', async (line, problem) => {
  const folder = folderWith(line);
  await expect(storage(folder, FORMAT)).rejects.toThrow(problem);
  expect(readdirSync(folder)).toEqual(['node.properties']);
});
