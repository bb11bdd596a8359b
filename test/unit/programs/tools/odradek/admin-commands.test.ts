import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { CommandResult } from '../../../../support/processes/run-command.ts';
import { wordsOfAdvice } from '../../../../support/commands/suggested-commands.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* The commands of `odradek` for what operators look after, on one broker. */

let broker: TestBroker;

beforeAll(async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';
  broker = await TestBroker.start({
    properties: { 'authorizer.class.name': authorizer, 'super.users': 'User:ANONYMOUS' },
  });
  await odradek('topic', 'create', 'orders', '-p', '2');
});

afterAll(async () => {
  await broker?.close();
});

const odradek = (...words: string[]): Promise<CommandResult> => runTool([...words, '-b', broker.bootstrap]);

async function json(...words: string[]): Promise<unknown> {
  const { stdout, stderr } = await odradek(...words, '--json');
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

test('odradek config sets, shows and unsets keys of topics, brokers and groups', async () => {
  expect((await odradek('config', 'show', 'topic')).stdout).toBe(
    'Nothing is set; --all shows the defaults.\n',
  );
  expect(await odradek('config', 'set', 'topic', 'orders', 'retention.ms=5000')).toMatchObject({
    exitCode: 0,
    stdout: 'Changed topic orders\n',
  });
  expect((await odradek('config', 'show', 'topic', 'orders')).stdout).toMatch(
    /^topic +key +value +from\norders +retention\.ms +5000 +topic\n$/,
  );
  await odradek('config', 'set', 'broker', 'all', 'log.retention.ms=7000');
  const retention = {
    name: 'all',
    key: 'log.retention.ms',
    value: '7000',
    source: 'all brokers',
    readOnly: false,
  };
  expect(await json('config', 'show', 'broker', 'all')).toContainEqual(retention);
  await odradek('config', 'unset', 'broker', 'all', 'log.retention.ms');
  expect(await json('config', 'show', 'broker', 'all')).not.toContainEqual(retention);
  expect((await odradek('config', 'show', 'broker', '7')).stderr).toContain('there is no broker 7');
  expect((await odradek('config', 'set', 'topic', 'orders', 'retention.ms')).stderr).toContain('key=value');
});

test('odradek acl allows, denies, lists and removes', async () => {
  const topic = ['--topic', 'or', '--prefix'];
  expect((await odradek('acl', 'allow', 'User:shop', 'read', 'describe', ...topic)).exitCode).toBe(0);
  await odradek('acl', 'deny', 'User:guest', 'All', '--cluster', '--host', '10.0.0.1');
  expect((await odradek('acl', 'list', '--topic', 'orders')).stdout).toMatch(
    /^resource.*\ntopic +or\.\.\. +User:shop +\* +allow +Describe\ntopic +or\.\.\. +User:shop +\* +allow +Read\n$/,
  );
  expect(await json('acl', 'list', '-p', 'User:guest')).toEqual([
    {
      ...{ resource: 'cluster', name: 'kafka-cluster', pattern: 'literal', principal: 'User:guest' },
      ...{ host: '10.0.0.1', operation: 'All', permission: 'deny' },
    },
  ]);
  expect((await odradek('acl', 'remove', 'read', '-p', 'User:shop')).stdout).toContain('--execute does it');
  expect((await odradek('acl', 'remove', 'read', '-p', 'User:shop', '--execute')).stdout).toContain(
    'Removed 1',
  );
  expect(await json('acl', 'list', '-p', 'User:shop')).toHaveLength(1);
  expect((await odradek('acl', 'allow', 'User:a', 'Read', '--cluster')).stderr).toContain(
    'no Read on a cluster',
  );
  expect((await odradek('acl', 'allow', 'a', 'Read', '--topic', 't')).stderr).toContain('write it as User:a');
  expect((await odradek('acl', 'remove')).stderr).toContain('say which');
});

test('odradek quota limits users, clients and addresses', async () => {
  await odradek('quota', 'set', 'producer_byte_rate=1048576', '--user', 'shop', '--other-clients');
  await odradek('quota', 'set', 'connection_creation_rate=5', '--ip', '10.0.0.1');
  expect(await json('quota', 'list')).toEqual(
    expect.arrayContaining([
      { user: 'shop', clientId: null, quotas: { producer_byte_rate: 1048576 } },
      { ip: '10.0.0.1', quotas: { connection_creation_rate: 5 } },
    ]),
  );
  expect((await odradek('quota', 'list')).stdout).toMatch(/shop +\(others\) +producer_byte_rate +1048576/);
  await odradek('quota', 'unset', 'connection_creation_rate', '--ip', '10.0.0.1');
  expect(await json('quota', 'list')).toHaveLength(1);
  expect((await odradek('quota', 'set', 'speed=1', '--user', 'a')).stderr).toContain('a quota is one of');
  expect((await odradek('quota', 'set', 'producer_byte_rate=1')).stderr).toContain('say who');
});

test('odradek quorum, feature and log-dir describe the cluster', async () => {
  expect(await json('quorum', 'describe')).toMatchObject({ leaderId: 1, nodes: [{ id: 1, role: 'leader' }] });
  expect((await odradek('quorum', 'describe')).stdout).toMatch(/\n +1 +leader +0 /);
  expect((await odradek('feature', 'list')).stdout).toMatch(
    /^feature +level +possible\n.*group\.version +1 +0 to 1/s,
  );
  expect((await odradek('feature', 'set', 'group.version=9')).exitCode).toBe(1);
  const raise = async () => (await odradek('feature', 'set', '--release', '4.4')).stdout;
  const raised = await raise();
  expect(raised).toMatch(
    /^All features but kraft.version have .*\nkraft.version stays 0, so the voters stay static/,
  );
  expect((await odradek('quorum', 'add', '1')).stdout).toBe('Node 1 is a voter already\n');
  expect((await odradek('quorum', 'add', '7')).stderr).toContain('node 7 does not follow the leader');
  expect((await odradek('quorum', 'add')).stderr).toContain('give either');
  expect((await odradek('quorum', 'add', '1', '--override', 'node.id=2')).stderr).toContain(
    'not go with an id',
  );
  const asKafka = `kafka-features --bootstrap-server ${broker.bootstrap} upgrade --release-version 4.4 --dry-run`;
  expect(await runTool(asKafka.split(' '))).toMatchObject({
    stdout: expect.stringContaining('kraft.version can be upgraded to 1.'),
    stderr: expect.stringContaining('would make the static voters dynamic'),
  });
  expect((await runTool(await wordsOfAdvice(raised.trim()))).stdout).toBe('kraft.version is 1\n');
  // The broker hears of the new level a moment later.
  await expect.poll(raise).toBe('All features have at least the levels of 4.4\n');
  expect((await odradek('feature', 'set', '--release', '4.4', 'group.version=1')).exitCode).toBe(1);
  expect((await odradek('feature', 'set', 'group.version=1', '--dry-run')).stdout).toBe(
    'group.version can be 1\n',
  );
  expect(await json('log-dir', 'list')).toMatchObject([{ broker: 1, state: 'ok' }]);
  expect(await json('log-dir', 'replicas', 'orders')).toHaveLength(2);
  expect((await odradek('log-dir', 'list', '--broker', '7')).stderr).toContain('no broker 7');
});

test('odradek txn finds nothing wrong where nothing is', async () => {
  expect((await odradek('txn', 'list')).stdout).toBe('There are no transactions.\n');
  expect((await odradek('txn', 'hanging')).stdout).toBe('No transaction hangs.\n');
  expect((await odradek('txn', 'hanging', 'nothing')).stderr).toBe('there is no topic nothing\n');
  expect((await odradek('txn', 'abort', 'orders', '0', '3')).stderr).toContain(
    'no open transaction begins at',
  );
  expect((await odradek('txn', 'describe', 'nobody')).exitCode).toBe(1);
});

describe('odradek perf', () => {
  test('counts what it writes and reads', async () => {
    await odradek('topic', 'create', 'load', '-p', '3');
    const written = await json('perf', 'produce', 'load', '-n', '500', '-s', '100');
    expect(written).toMatchObject({ records: 500, p99: expect.any(Number) });
    expect(await json('perf', 'consume', 'load', '-n', '500')).toMatchObject({ records: 500 });
    expect(await json('perf', 'latency', 'load', '-n', '5')).toMatchObject({ records: 5 });
    expect((await odradek('perf', 'produce', 'load', '-n', '0')).stderr).toContain('--count');
  });
});
