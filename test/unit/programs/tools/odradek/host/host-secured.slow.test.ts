import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HostFolder } from '../../../../../support/commands/host-folder.ts';

const FILE = '-c secure/node-1.properties';

test('the commands of a secured host use its own credentials, or say at once what they lack', async () => {
  const folder = await HostFolder.create();
  await folder.run(`odradek security init server.properties
    odradek storage format --standalone ${FILE} @secure/format.args`);
  const host = await folder
    .start(`odradek host start ${FILE} --brokers 2 --resize`)
    .printed(/has its new size/);
  expect((await folder.run(`odradek host status ${FILE}`)).stdout.match(/ in sync /g)).toHaveLength(2);
  expect((await folder.run(`odradek host restart ${FILE}`)).stdout).toContain('Broker 1 is in sync again');

  const admin = readFileSync(join(folder.path, 'secure/admin.conf'), 'utf8');
  const wrongFiles: [string, RegExp][] = [
    ['', /security\.protocol is PLAINTEXT, but the brokers have only SASL_SSL/],
    [admin.replace('password="', 'password="x'), /refuses the login/],
    [admin.replace(/^ssl\.truststore\..*$/gm, ''), /certificate/],
  ];
  for (const [text, reason] of wrongFiles) {
    writeFileSync(join(folder.path, 'wrong.conf'), text);
    const { stderr } = await folder.run(`odradek host restart ${FILE} --command-config wrong.conf`, [1]);
    expect(stderr).toMatch(reason);
    expect(stderr).not.toContain('Waited');
  }

  // A login that sees no topic would find every replica in sync.
  await folder.run(`odradek kafka-configs --alter --entity-type users --entity-name blind --add-config 'SCRAM-SHA-512=[password=secret]' --bootstrap-server ${folder.bootstrap} --command-config secure/admin.conf
    sed 's/username="[^"]*" password="[^"]*"/username="blind" password="secret"/' secure/node-1.properties >blind.properties`);
  const blind = await folder.run('odradek host status -c blind.properties', [1]);
  expect(blind.stderr).toMatch(/Describe on all topics.*\n.*--command-config/);
  await folder.run('odradek host status -c blind.properties --command-config secure/admin.conf');
  await host.stop();
}, 300_000);

test('a restart that waits for a broker says so', async () => {
  const folder = await HostFolder.create();
  await folder.start('odradek host start -c server.properties --brokers 1').started(1);
  const pid = folder.pidOf('data/node-1');
  process.kill(pid, 'SIGSTOP');
  const restart = folder.start('odradek host restart -c server.properties');
  await restart.printed(/Waiting: no broker answers/).finally(() => process.kill(pid, 'SIGCONT'));
  expect((await restart.result).exitCode).toBe(0);
});
