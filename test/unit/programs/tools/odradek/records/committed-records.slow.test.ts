import { expect, test } from 'vitest';
import { deleteRecords } from '../../../../../../src/common/client/admin/delete-records.ts';
import { ProducerTransaction } from '../../../../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../../../../src/common/client/producer/record-producer.ts';
import { ClusterWithClients } from '../../../../../support/in-process/mirrored-clusters.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { until } from '../../../../../support/runner/until.ts';

/** The topic `bank` has an aborted record, a committed one, an open one at offset 4, and a plain one. */
async function bank() {
  const site = await ClusterWithClients.start({ topics: { bank: 1 } });
  const begin = async (value: string) => {
    // Starting the same transactional id again aborts its open transaction.
    const transaction = new ProducerTransaction(site.client, 'id', 'bank');
    const record = { timestamp: Date.now(), key: null, value: Buffer.from(value) };
    await new RecordProducer(site.client, 'bank', { transaction }).send([record]);
    return transaction;
  };
  await begin('aborted');
  await (await begin('paid')).commit();
  const open = await begin('open');
  await site.must('produce bank plain');
  return { site, open };
}

test.each(['consume bank -e', 'search bank --format %v\\n'])(
  '%s leaves out aborted records, and exits with 2 while a transaction holds records back',
  async line => {
    const { site, open } = await bank();
    expect(await site.run(line)).toEqual({
      exitCode: 2,
      stdout: 'paid\n',
      stderr: expect.stringContaining('An open transaction holds back 2 offsets'),
    });
    expect(await site.must(`${line} -n 1`)).toBe('paid\n');
    expect(await site.must(`${line} --uncommitted`)).toBe('aborted\npaid\nopen\nplain\n');
    expect((await site.run(`${line} --committed --uncommitted`)).exitCode).toBe(1);
    await open.commit();
    const whole = await until('the transaction has ended', () => site.run(line), {
      holds: ({ exitCode }) => exitCode === 0,
    });
    expect(whole.stdout).toBe('paid\nopen\nplain\n');
  },
);

test('the newest hit is in doubt while a transaction holds records back', async () => {
  const { site } = await bank();
  expect(await site.run('search bank --newest -n 1 --format %v')).toMatchObject({
    exitCode: 2,
    stdout: 'paid',
  });
});

test.each([
  'consume bank --from end -n 2',
  'consume bank --from end -g tellers -n 2',
  'search bank --follow -n 2 --format %v\\n',
])('%s says once that it waits, and then gets the whole transaction', async line => {
  const { site, open } = await bank();
  const complaints: string[] = [];
  const running = runTool([...line.split(' '), '-b', site.cluster.bootstrapServers], {
    complain: text => void complaints.push(text),
  });
  await until('the command says that it waits', () => complaints.length > 0);
  await open.commit();
  expect(await running).toMatchObject({ exitCode: 0, stdout: 'open\nplain\n' });
  expect(complaints.filter(text => text.includes('holds back 2 offsets'))).toHaveLength(1);
});

test('search --follow says that it could not check a record', async () => {
  const { site } = await bank();
  await site.must('topic create readings');
  await site.must('produce readings {"level":');
  const complaints: string[] = [];
  const line = 'search readings --follow --from 0 -n 1 --where value.level>5';
  const running = runTool([...line.split(' '), '-b', site.cluster.bootstrapServers], {
    complain: text => void complaints.push(text),
  });
  await until('the command warns', () => complaints.length > 0);
  expect(complaints).toEqual([expect.stringContaining('1 record could not be checked')]);
  await site.must('produce readings {"level":7}');
  expect((await running).exitCode).toBe(2);
});

test('consume names the records that were deleted before it, and repeats none of a shorter partition', async () => {
  const site = await ClusterWithClients.start({ topics: { log: 2 } });
  await site.must('produce log a b c d -p 0');
  await site.must('produce log short -p 1');
  expect(await site.must('consume log --from 3 -e')).toBe('d\n');
  await deleteRecords(site.client, [{ topic: 'log', partition: 0, offset: 3 }]);
  expect(await site.must('consume log -p 0 --from 0 -e')).toBe('d\n');
  expect(await site.run('consume log -p 0 --from 1 -e')).toEqual({
    exitCode: 2,
    stdout: 'd\n',
    stderr: 'log-0 has no offset 1, and is read on from 3.\n',
  });
});

test("Kafka's console consumer still reads all records", async () => {
  const { site } = await bank();
  const words = ['--bootstrap-server', site.cluster.bootstrapServers, '--topic', 'bank', '--from-beginning'];
  const { stdout } = await runTool(['kafka-console-consumer', ...words, '--max-messages', '4']);
  expect(stdout).toBe('aborted\npaid\nopen\nplain\n');
});
