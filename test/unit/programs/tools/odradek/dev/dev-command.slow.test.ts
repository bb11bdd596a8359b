import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { Kafka, logLevel } from 'kafkajs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ODRADEK, PARENT, startWithDev } from '../../../../../support/commands/dev-process.ts';

const DEV = [process.execPath, ODRADEK, 'dev', '--brokers', '1', '--port', '0'];
/** A command with a process of its own. Both would hold the output open for longer than a test may take. */
const SLEEPERS = ['--', 'sh', '-c', 'sleep 200 & echo $ODRADEK_CONTROL_URL; wait'];

describe('without a command', () => {
  test('one line describes the cluster that the options ask for, and close ends it', async () => {
    const options = [
      '--secure',
      '--tiered',
      '--topic',
      'orders:3',
      '-t',
      'events',
      '--override',
      'num.partitions=2',
    ];
    const dev = startWithDev([...DEV, ...options]);
    const line = await dev.firstLine();
    const { clientSettings, controlUrl, tierDirectory, pid } = JSON.parse(line);
    expect(pid).toBe(dev.child.pid);
    expect(existsSync(tierDirectory)).toBe(true);
    expect(clientSettings.java).toMatchObject({ 'security.protocol': 'SASL_SSL' });
    const admin = new Kafka({ ...clientSettings.kafkajs, logLevel: logLevel.NOTHING }).admin();
    const { topics } = await admin.fetchTopicMetadata({ topics: ['orders', 'events'] });
    await admin.disconnect();
    expect(Object.fromEntries(topics.map(({ name, partitions }) => [name, partitions.length]))).toEqual({
      orders: 3,
      events: 2,
    });
    const closed = await fetch(`${controlUrl}/close`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
    });
    expect(await closed.json()).toEqual({});
    expect(await dev.result).toEqual({ exitCode: 0, stdout: `${line}\n`, stderr: '' });
    expect(dev.clusters()).toEqual([]);
  });

  test('nothing is left after kill -9 of a parent that has started it through a shell', async () => {
    const dev = startWithDev([...PARENT, 'sh', '-c', '"$@"; true', 'sh', ...DEV]);
    await dev.firstLine();
    expect(dev.clusters()).toHaveLength(1);
    dev.child.kill('SIGKILL');
    await dev.expectNothingLeft();
  });

  test('it ends if nobody reads its line', async () => {
    const dev = startWithDev(DEV);
    dev.child.stdout!.destroy();
    await dev.expectNothingLeft();
    expect(dev.child.signalCode).toBeNull();
  });
});

describe('a command', () => {
  test('gets its arguments, the input and the addresses, and gives its exit code', async () => {
    const script =
      'echo "$ODRADEK_CLUSTER"; echo "$KAFKA_BOOTSTRAP_SERVERS $ODRADEK_CONTROL_URL $*"; cat; exit 7';
    const dev = startWithDev([...DEV, '--', 'sh', '-c', script, 'sh', '--help', '007', '--'], {
      input: 'typed',
    });
    const { bootstrapServers, controlUrl } = JSON.parse(await dev.firstLine());
    const { exitCode, stdout, stderr } = await dev.result;
    expect(stderr).toMatch(/no Kafka client connected.*--port 9092/);
    expect(stdout.split('\n').slice(1)).toEqual([`${bootstrapServers} ${controlUrl} --help 007 --`, 'typed']);
    expect(exitCode).toBe(7);
    expect(dev.clusters()).toEqual([]);
  });

  test('and its processes get a signal, which the exit code names', async () => {
    const dev = startWithDev([...DEV, ...SLEEPERS]);
    await dev.firstLine();
    dev.child.kill('SIGTERM');
    expect(await dev.result).toMatchObject({ exitCode: 143 });
    expect(dev.clusters()).toEqual([]);
  });

  test.each([
    ['the parent', PARENT],
    ['odradek dev itself', []],
  ])('and the cluster are gone after kill -9 of %s', async (_what, parent) => {
    const dev = startWithDev([...parent, ...DEV, ...SLEEPERS]);
    // The command may print before its id has reached the janitor. An answer shows that this moment is over.
    await (await fetch(await dev.firstLine())).json();
    dev.child.kill('SIGKILL');
    await dev.expectNothingLeft();
  });

  test('that does not exist gives 127', async () => {
    expect(await startWithDev([...DEV, '--', 'no-such-program']).result).toMatchObject({
      exitCode: 127,
      stderr: expect.stringContaining('cannot run no-such-program'),
    });
  });
});

describe('a wrong option', () => {
  async function expectRefusal(args: readonly string[], text: string): Promise<void> {
    const dev = startWithDev([...DEV, ...args]);
    expect(await dev.result).toEqual({ exitCode: 1, stdout: '', stderr: expect.stringContaining(text) });
    expect(dev.clusters()).toEqual([]);
  }

  test.each([
    ['--topic orders:many', '--topic orders:many: it must be'],
    ['--faults 1.5', '--faults: it must be'],
    ['--faults=abc -- true', '--faults: it must be'],
    ['-- ', 'The command after -- is empty'],
    ['--brokers 0', '--brokers 0: a cluster has'],
    ['--override log.dirs=data', '--override log.dirs: odradek dev sets'],
    ['--no-secure -- echo ran', 'each switch as --name alone'],
  ])('%s is explained', (args, text) => expectRefusal(args.split(' '), text));

  test('with a port that is taken is explained', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await expectRefusal(['--port', `${port}`], `--port ${port} is in use on 127.0.0.1. Choose another port`);
  });
});
