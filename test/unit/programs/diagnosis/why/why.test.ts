import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { ALTER_CLIENT_QUOTAS } from '../../../../../src/common/protocol/messages/49-alter-client-quotas.ts';
import type { CommandResult } from '../../../../support/processes/run-command.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { sendOnce } from '../../../../support/wire/wire-client.ts';

/* `odradek why` on a cluster of two brokers. */

let cluster: Cluster;
let kafka: Kafka;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 2, controllers: 1 });
  kafka = new Kafka({
    clientId: 'shop',
    brokers: cluster.bootstrapServers.split(','),
    logLevel: logLevel.NOTHING,
  });
}, 60_000);

afterAll(async () => {
  await cluster?.close();
});

const odradek = (...words: string[]): Promise<CommandResult> =>
  runTool([...words, '-b', cluster.bootstrapServers]);

interface Told {
  readonly answers: readonly string[];
  readonly advice: readonly string[];
  readonly causes: readonly {
    readonly message: string;
    readonly details: Readonly<Record<string, string>>;
  }[];
}

async function why(...words: string[]): Promise<Told> {
  const { exitCode, stdout, stderr } = await odradek('why', ...words, '--json');
  expect([exitCode, stderr]).toEqual([0, '']);
  return JSON.parse(stdout) as Told;
}

describe('odradek why', () => {
  test('topic: who created it, changed it and deleted it', async () => {
    await odradek('topic', 'create', 'orders', '-p', '2', '-r', '2', '-c', 'retention.ms=60000');
    await odradek('topic', 'alter', 'orders', '-p', '3', '-c', 'retention.ms=70000');
    const { answers, causes } = await why('topic', 'orders');
    expect(answers[1]).toMatch(
      /the topic was created by CreateTopics\. The client was User:ANONYMOUS at 127\.0\.0\.1/,
    );
    expect(causes.map(({ message }) => message)).toEqual([
      'the topic was created',
      'the configuration was changed',
      'the topic got more partitions',
    ]);
    expect(causes[0]!.details).toMatchObject({
      partitions: '2',
      replicationFactor: '2',
      configs: 'retention.ms',
    });
    const { stdout } = await odradek('why', 'topic', 'orders');
    expect(stdout).toMatch(
      /\ntime +broker +what happened +details\n\d{4}-\d\d-\d\d \d\d:\d\d:\d\d +[12] +the topic was created +/,
    );

    await odradek('topic', 'create', 'gone');
    await odradek('topic', 'delete', 'gone');
    // The other broker may hear of it a moment later.
    await expect
      .poll(async () => (await why('topic', 'gone')).answers, { timeout: 30_000 })
      .toEqual([
        'There is no topic gone, or you may not see it.',
        expect.stringContaining('the topic was deleted by DeleteTopics'),
      ]);
  });

  test('topic: which client made the cluster create it on demand', async () => {
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic: 'surprise', messages: [{ value: 'v' }] });
    await producer.disconnect();
    await expect.poll(async () => (await why('topic', 'surprise')).answers[1]).toMatch(/\(client shop\)/);
    const { answers, advice } = await why('topic', 'surprise');
    expect(answers[1]).toContain('created on demand');
    expect(advice[0]).toContain('auto.create.topics.enable=false');
  }, 30_000);

  test('config: where a value comes from, and who changed it', async () => {
    const { answers, causes } = await why('config', 'retention.ms', '-t', 'orders');
    expect(answers).toEqual(['retention.ms is 70000 for topic orders: set for the topic.']);
    expect((await why('config', 'max.message.bytes', '-t', 'orders')).answers[0]).toBe(
      'max.message.bytes is 1048588 for topic orders: the default as message.max.bytes.',
    );
    expect(causes.map(({ message }) => message)).toEqual([
      'the topic was created',
      'the configuration was changed',
    ]);
    const ofBrokers = await why('config', 'num.partitions');
    expect(ofBrokers.answers).toHaveLength(2);
    expect(ofBrokers.advice).toEqual([]);
    expect((await odradek('why', 'config', 'retention.ms')).stderr).toContain('add --topic NAME');
  });

  test('group and lag: who came and went, and who reads what', async () => {
    await odradek('topic', 'create', 'jobs', '-p', '1', '-r', '2');
    await odradek('produce', 'jobs', 'a', 'b', 'c');
    await odradek('consume', 'jobs', '-g', 'workers', '-n', '1');
    const { answers, causes } = await why('group', 'workers');
    expect(answers[0]).toBe('Group workers is empty and has 0 members.');
    expect(answers[1]).toMatch(/^Last to go: .* at 127\.0\.0\.1; a member leaves its group/);
    expect(new Set(causes.map(({ message }) => message))).toEqual(
      new Set(['a member joins its group', 'a group has a new generation', 'a member leaves its group']),
    );
    const lag = await why('lag', 'workers', '--watch', '0.1');
    expect(lag.answers).toEqual(['jobs-0 is 2 records behind: the group has no members.']);
    expect(lag.advice).toEqual(['Start a consumer of the group.']);
  }, 30_000);

  test('lso: which transaction is open, and how it ends', async () => {
    await odradek('topic', 'create', 'payments', '-p', '1', '-r', '2');
    expect((await why('lso', 'payments/0')).answers[0]).toMatch(/^No transaction is open in payments-0/);
    const producer = kafka.producer({ transactionalId: 'billing', maxInFlightRequests: 1, idempotent: true });
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic: 'payments', messages: [{ value: '1' }, { value: '2' }] });
    const { answers, advice } = await why('lso', 'payments/0');
    expect(answers[0]).toBe(
      'The last stable offset of payments-0 is 0, and its end 2: 2 records wait for a transaction to end.',
    );
    expect(answers[1]).toMatch(/transactional id billing \(producer \d+, state Ongoing, open since /);
    expect(advice.at(-1)).toContain('odradek txn terminate billing');
    await transaction.abort();
    await producer.disconnect();
  }, 30_000);

  test('throttled: which client, and by which quota', async () => {
    expect((await why('throttled')).answers).toEqual(['No client has been throttled.']);
    const entity = [{ entityType: 'client-id', entityName: 'shop' }];
    await setQuota(entity, 'producer_byte_rate', 1000);
    const { causes } = await why('throttled');
    expect(causes[0]).toMatchObject({
      message: 'the quota was changed',
      details: { of: 'client-id shop', limits: 'producer_byte_rate=1000' },
    });
  }, 40_000);

  test('isr: which broker is missing, and why', async () => {
    expect((await why('isr', 'orders')).answers).toEqual(['All replicas of 3 partitions are in sync.']);
    const leader = await cluster.leaderOf('orders', 0);
    const other = cluster.brokers.find(({ id }) => id !== leader.id)!;
    await other.kill();
    await expect
      .poll(async () => (await why('isr', 'orders/0')).answers[0], { timeout: 30_000 })
      .toBe(`orders-0 lacks broker ${other.id} (does not run).`);
    const { causes, advice } = await why('isr', 'orders/0');
    expect(causes.at(-1)!.details).toMatchObject({
      partition: 'orders-0',
      reasons: `broker ${other.id} is fenced: it has not sent heartbeats`,
    });
    expect(advice[0]).toContain(`Start broker ${other.id}`);
  }, 60_000);

  test('says what it needs', async () => {
    expect((await odradek('why', 'lso', 'a/b/c')).stderr).toContain('it must be TOPIC/PARTITION');
    expect((await odradek('why', 'isr', 'nothing')).stderr).toContain("'odradek topic list' shows");
  });
});

async function setQuota(
  entity: { readonly entityType: string; readonly entityName: string }[],
  key: string,
  value: number,
): Promise<void> {
  const body = { entries: [{ entity, ops: [{ key, value, remove: false }] }], validateOnly: false };
  const { port } = cluster.brokers[0]!;
  const answer = await sendOnce(port, ALTER_CLIENT_QUOTAS, 1, body);
  expect(answer.entries[0]!.errorCode).toBe(0);
}
