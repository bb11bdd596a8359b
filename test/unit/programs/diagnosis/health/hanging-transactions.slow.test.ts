import { expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterOptions } from '../../../../../src/cluster/create-cluster.ts';
import { listPartitions } from '../../../../../src/common/client/admin/topics.ts';
import type { Problem } from '../../../../../src/programs/diagnosis/health/problem.ts';
import { hangingOf, surveyTransactions } from '../../../../../src/programs/diagnosis/transaction-survey.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { ClusterWithClients } from '../../../../support/in-process/mirrored-clusters.ts';
import { WireProducer } from '../../../../support/wire/wire-producer.ts';

async function start(options: ClusterOptions) {
  const served = await ClusterWithClients.start({
    ...options,
    // So that a partition can have a transaction that its coordinator does not know.
    properties: { 'transaction.partition.verification.enable': false, ...options.properties },
  });
  const { client, cluster } = served;
  const producer = async (id: string): Promise<WireProducer> => {
    const opened = await WireProducer.open(cluster.brokers[0]!.port, id);
    onTestFinished(() => opened.close());
    return opened;
  };
  const survey = async () => surveyTransactions(client, await client.brokers(), await listPartitions(client));
  return { served, producer, survey };
}

const aboutTransactions = (json: string): Problem[] =>
  (JSON.parse(json).problems as Problem[]).filter(({ message }) => /transaction/i.test(message));

test('status, doctor and txn hanging name a transaction that hangs, and not a live one beside it', async () => {
  const { served, producer } = await start({ topics: { orders: { partitions: 2 } } });
  const writer = await producer('writer');
  await writer.addPartitions('orders', 0);
  await writer.produce('orders', 0, { baseTimestamp: 1_000 });
  await writer.produce('orders', 1);

  const problems = aboutTransactions(await served.must('cluster status --json'));
  expect(problems).toMatchObject([
    { kind: 'transaction-hangs', message: 'A transaction hangs in orders-1 from offset 0.' },
  ]);
  const doctor = await runTool(['doctor', served.cluster.bootstrapServers, '--json']);
  expect(aboutTransactions(doctor.stdout)).toMatchObject([{ message: problems[0]!.message }]);
  expect(JSON.parse(await served.must('txn hanging --json'))).toMatchObject([{ partition: 1, offset: 0 }]);
  expect(await served.must('txn hanging --minutes 15')).toBe('No transaction hangs.\n');

  await served.must(/: odradek (.*) -b/.exec(problems[0]!.next)![1]!);
  expect(aboutTransactions(await served.must('cluster status --json'))).toEqual([]);
});

test('transactions that begin and end during a survey do not hang', async () => {
  const { producer, survey } = await start({ topics: { orders: { partitions: 4 } } });
  let isWriting = true;
  const writing = [0, 1, 2, 3].map(async partition => {
    const writer = await producer(`writer-${partition}`);
    for (let round = 0; isWriting; round++) {
      await writer.addPartitions('orders', partition);
      await writer.produce('orders', partition, { baseTimestamp: 1_000 });
      await writer.end(round % 2 === 0);
    }
  });
  for (let busy = 0; busy < 40;) {
    const found = await survey();
    expect([hangingOf(found), found.doubts]).toEqual([[], []]);
    if (found.held.length > 0) busy++;
  }
  isWriting = false;
  await Promise.all(writing);
});

test('a survey of many open transactions sends as many requests as a survey of one', async () => {
  const { served, producer, survey } = await start({ topics: { orders: { partitions: 20 } } });
  const send = vi.spyOn(served.client, 'send');
  const requests: number[] = [];
  for (let partition = 0; partition < 20; partition++) {
    const writer = await producer(`writer-${partition}`);
    await writer.addPartitions('orders', partition);
    await writer.produce('orders', partition);
    send.mockClear();
    expect((await survey()).open).toHaveLength(partition + 1);
    requests.push(send.mock.calls.length);
  }
  expect(new Set(requests).size).toBe(1);
});

test('a login that cannot judge transactions doubts only those that are open for too long', async () => {
  const { served, producer } = await start({
    topics: { orders: { partitions: 2 } },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    },
  });
  const writer = await producer('writer');
  await writer.addPartitions('orders', 0, 1);
  await writer.produce('orders', 0, { baseTimestamp: Date.now() });
  await writer.produce('orders', 1, { baseTimestamp: 1_000 });
  await served.must('acl allow User:other describe --transactional-id *');

  expect(aboutTransactions(await served.must('cluster status --json'))).toMatchObject([
    {
      kind: 'not-checked',
      message: expect.stringMatching(/ in orders-1, because you may not see all transactions/),
    },
  ]);
  expect(await served.run('txn hanging')).toMatchObject({
    exitCode: 2,
    stdout: '',
    stderr: expect.stringContaining('hangs in orders-0, orders-1, because'),
  });
});
