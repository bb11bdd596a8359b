import { afterAll, beforeAll, expect, test } from 'vitest';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { METADATA } from '../../../../../src/common/protocol/messages/03-metadata.ts';
import {
  connectionSecurity,
  readProperties,
} from '../../../../../src/programs/tools/frame/command-config.ts';
import { type LoginBroker, loginBroker, loginLines } from '../../../../support/commands/login-broker.ts';
import { runTool, toolContext } from '../../../../support/commands/tool-runner.ts';

let site: LoginBroker;

beforeAll(async () => {
  site = await loginBroker();
  await runTool(['topic', 'create', 'orders', '-b', site.broker.bootstrap]);
  await runTool(['produce', 'orders', 'first', '-b', site.broker.bootstrap]);
});

afterAll(() => site?.close());

const reference = (text: string): string => `\${${text}}`;

test.each([
  'topic list -b',
  'cluster status -b',
  'doctor',
  'produce orders x -b',
  'consume orders -g readers -b',
  'kafka-topics --list --bootstrap-server',
  'kafka-console-consumer --topic orders --bootstrap-server',
  'kafka-console-producer --topic orders --bootstrap-server',
])('%s sends a wrong password once, also with several addresses', async words => {
  // A broker delays its refusals after some from one address, so each case has a broker of its own.
  const own = await loginBroker({ 'connection.failed.authentication.delay.ms': '0' });
  try {
    const file = own.file('wrong', loginLines('PLAIN', 'shop', 'mistyped'));
    const addresses = `${own.secured},${own.secured.replace('127.0.0.1', 'localhost')}`;
    const result = await runTool([...words.split(' '), addresses, '--command-config', file], {
      input: 'x\n',
    });
    expect(result.exitCode).not.toBe(0);
    expect(result.stdout + result.stderr).toContain('Authentication failed');
    expect(result.stdout + result.stderr).not.toMatch(/NetworkException|Trying again/);
    expect(await own.refusals()).toBe(1);
  } finally {
    await own.close();
  }
});

test('a server tries its refused login again after a pause that grows, and then works', async () => {
  const context = toolContext();
  const { clock } = context.runtime;
  let skippedMs = 0;
  const skipping = Object.create(clock, { monotonicMs: { value: () => clock.monotonicMs() + skippedMs } });
  const runtime = Object.create(context.runtime, { clock: { value: skipping } });
  const properties = readProperties(context, site.file('later', loginLines('SCRAM-SHA-512', 'later', 'pw')));
  const security = connectionSecurity({ ...context, runtime }, 'later', properties);
  const address = { host: '127.0.0.1', port: site.broker.portOf('CLIENTS') };
  using client = new ClusterClient(context.runtime, silentLogger, [address], security);
  const ask = () => client.send('ask', address, METADATA, { topics: [] });
  const refusalsAfter = async (ms: number): Promise<number> => {
    skippedMs += ms;
    await expect(ask()).rejects.toThrow('refuses the login');
    return await site.refusals();
  };
  expect([await refusalsAfter(0), await refusalsAfter(0), await refusalsAfter(15_000)]).toEqual([1, 1, 2]);
  expect(await refusalsAfter(15_000)).toBe(2);
  await runTool(['user', 'create', 'later', '--password-file', '-', '-b', site.broker.bootstrap], {
    input: 'pw',
  });
  skippedMs += 15_000;
  expect((await ask()).brokers).toHaveLength(1);
});

test('references to variables, files and folders are resolved, in a file and on the command line', async () => {
  const secrets = site.file('secrets.properties', '\ufeffpassword=shop-secret\r\n');
  site.file('mechanism', 'PLAIN\n');
  const file = site.file('client', [
    'config.providers=vars,file',
    'config.providers.vars.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    'config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider',
    ...loginLines('PLAIN', reference('vars:USER'), reference(`file:${secrets}:password`)),
    `sasl.mechanism=${reference(`directory:${site.directory}:mechanism`)}`,
  ]);
  const run = (words: string) =>
    runTool([...words.split(' '), '--bootstrap-server', site.secured, '--command-config', file], {
      environment: { USER: 'shop', GROUP: 'from-variable' },
    });
  expect(await run('topic list')).toMatchObject({ exitCode: 0, stderr: '' });
  expect((await run('kafka-topics --list')).stdout).toBe('orders\n');
  const properties = `--command-property group.id=${reference('vars:GROUP')} --command-property own.key=${reference('vars:NO')}`;
  const consumed = await run(
    `kafka-console-consumer --topic orders --from-beginning --max-messages 1 ${properties}`,
  );
  expect(consumed.stdout).toBe('first\n');
  expect((await run('group list')).stdout).toContain('from-variable');
});

test('a login with a reference that cannot be resolved is not sent', async () => {
  const before = await site.refusals();
  const file = site.file('unset', loginLines('PLAIN', 'shop', reference('env:PASSWORD')));
  const { stderr } = await runTool(['topic', 'list', '-b', site.secured, '--command-config', file]);
  expect(stderr).toContain(
    'sasl.jaas.config: $' + '{env:PASSWORD}: the environment has no variable PASSWORD',
  );
  expect(await site.refusals()).toBe(before);
});
