import { readdirSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand, startCommand } from '../../support/processes/run-command.ts';
import { buildProgram } from '../../support/checkout/built-program.ts';

buildProgram();

/* The programs of docs/examples/ run unchanged. */

const cwd = join(projectRoot, 'docs/examples');
let cluster: Cluster | undefined;
let client: ClusterClient | undefined;

afterEach(async () => {
  client?.close();
  await cluster?.close();
  client = cluster = undefined;
});

/** Reads partition 0 from its start until a record has the value `last`. */
async function valuesUpTo(topic: string, last: string, onlyCommitted: boolean): Promise<string[]> {
  const reader = new RecordReader(client!, [{ topic, partition: 0, offset: 0 }], { onlyCommitted });
  const values: string[] = [];
  while (!values.includes(last)) values.push(...(await reader.poll(250)).map(({ value }) => String(value)));
  return values;
}

test('the index lists every example, and this file or a check runs it', () => {
  const programs = readdirSync(cwd).filter(name => name !== 'README.md');
  const checks = ['dev', 'modules'].map(name => join(projectRoot, `test/interop/clients/${name}.check.ts`));
  const tests = [import.meta.filename, ...checks];
  for (const files of [[join(cwd, 'README.md')], tests]) {
    const text = files.map(file => readFileSync(file, 'utf8')).join();
    expect(programs.filter(name => !text.includes(name))).toEqual([]);
  }
});

describe('the example', { timeout: 200_000 }, () => {
  test('with createCluster passes its test', async () => {
    const args = ['--test', '--test-reporter=tap', 'test-with-cluster.mjs'];
    const { stdout } = await runCommand(process.execPath, args, { cwd });
    expect(stdout).toMatch(/^ok 1 - an order survives the crash of its broker$/m);
  });

  test('of a work queue accepts each job once, the released job too', async () => {
    cluster = await createCluster({ brokers: 1 });
    const env = { ...process.env, PATH: `${join(projectRoot, 'bin')}${delimiter}${process.env.PATH}` };
    const { stdout } = await runCommand('sh', ['work-queue.sh', cluster.bootstrapServers], { cwd, env });
    const jobsOf = (worker: string): string[] => stdout.match(new RegExp(`(?<=^${worker}: ).*`, 'gm')) ?? [];
    expect(jobsOf('failed')).toEqual(['job-1']);
    expect(jobsOf('alice')).toHaveLength(3);
    expect([...jobsOf('alice'), ...jobsOf('bob')].sort()).toEqual([1, 2, 3, 4, 5, 6].map(n => `job-${n}`));
  });

  test('of exactly-once writes one invoice for each order, across a failure and a restart', async () => {
    cluster = await createCluster({ brokers: 1, topics: { orders: 1, invoices: 1 } });
    client = new ClusterClient(new NodeRuntime(), silentLogger, cluster.brokers);
    const producer = new RecordProducer(client, 'orders');
    const order = (name: string) =>
      producer.send([{ key: null, value: Buffer.from(name), timestamp: Date.now(), headers: [] }]);
    const args = ['exactly-once.mjs', cluster.bootstrapServers];
    const runUntil = async (last: string): Promise<void> => {
      const onLine = (line: string): void => void (line === last && child.kill('SIGINT'));
      const { child, result } = startCommand(process.execPath, args, { cwd, onLine });
      await result;
    };
    const [tea, cake] = ['invoice for tea', 'invoice for cake'];

    await order('tea');
    cluster.failNext('TxnOffsetCommit', 'UNKNOWN_SERVER_ERROR');
    const failed = await runCommand(process.execPath, args, { cwd, allowedExitCodes: [1] });
    expect(failed).toMatchObject({ exitCode: 1, stdout: '' });
    await runUntil(tea);
    await order('cake');
    await runUntil(cake);

    expect(await valuesUpTo('invoices', cake, false)).toEqual([tea, tea, cake]);
    expect(await valuesUpTo('invoices', cake, true)).toEqual([tea, cake]);
  });

  test('of a secured client writes with the right password and an ACL, and fails without', async () => {
    const users = { alice: { allow: { producer: true, topic: 'events' } }, bob: {} };
    cluster = await createCluster({ brokers: 1, topics: { events: 1 }, security: { users } });
    const args = [
      'secured-client.mjs',
      cluster.bootstrapServers,
      cluster.clientSettings().librdkafka['ssl.ca.location']!,
    ];
    const runAs = (user: string, password: string) => {
      const env = { ...process.env, KAFKA_USER: user, KAFKA_PASSWORD: password };
      return runCommand(process.execPath, args, { cwd, env, allowedExitCodes: [1] });
    };
    expect(await runAs('alice', 'alice-secret')).toMatchObject({
      exitCode: 0,
      stdout: 'written to events-0 at offset 0\n',
    });
    expect(await runAs('alice', 'wrong')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('authentication failed'),
    });
    expect(await runAs('bob', 'bob-secret')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('Not authorized'),
    });
  });
});
