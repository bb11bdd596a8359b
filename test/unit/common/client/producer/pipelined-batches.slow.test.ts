import { expect, test } from 'vitest';
import { RecordProducer } from '../../../../../src/common/client/producer/record-producer.ts';
import { problemsOf } from '../../../../support/ledger/problems.ts';
import { readEntries } from '../../../../support/ledger/read-entries.ts';
import { ClusterWithClients } from '../../../../support/in-process/mirrored-clusters.ts';

const GROUPS = 40;
const recordOf = (value: string) => ({ key: null, value: Buffer.from(value), timestamp: Date.now() });
const valuesOf = (group: number) => ['a', 'b', 'c'].map(letter => `${group}${letter}`);

async function start() {
  const site = await ClusterWithClients.start({
    topics: { orders: { partitions: 1, configs: { 'max.message.bytes': 1_000 } } },
  });
  return { ...site, read: () => readEntries(site.cluster.bootstrapServers, 'orders') };
}

test('batches in flight are written once and in order, through refusals, lost answers and skipped records', async () => {
  const { cluster, client, read } = await start();
  const skipped: string[] = [];
  const producer = new RecordProducer(client, 'orders', {
    onRefused: ({ value }) => skipped.push(`${value}`),
  });
  const tooLarge = 'x'.repeat(2_000);
  async function* groups() {
    for (let group = 0; group < GROUPS; group++) {
      if (group === 12) cluster.failNext('Produce', 'NOT_LEADER_OR_FOLLOWER');
      if (group === 18) cluster.loseNextAnswer('Produce');
      yield valuesOf(group)
        .toSpliced(1, 0, ...(group === 33 ? [tooLarge] : []))
        .map(recordOf);
    }
  }
  await producer.sendAll(groups());
  expect(skipped).toEqual([tooLarge]);
  const written = Array.from({ length: GROUPS }, (_, group) => valuesOf(group)).flat();
  expect(
    problemsOf(
      written.map((value, offset) => ({ partition: 0, offset, value })),
      await read(),
    ),
  ).toEqual([]);
});

test('a refusal ends the writing although the input stays open, and nothing is written behind it', async () => {
  const { client, read } = await start();
  async function* groups() {
    for (const value of ['first', 'second', 'x'.repeat(2_000), 'late']) yield [recordOf(value)];
    await new Promise(() => {});
  }
  await expect(new RecordProducer(client, 'orders').sendAll(groups())).rejects.toThrow('MESSAGE_TOO_LARGE');
  expect((await read()).map(({ value }) => value)).toEqual(['first', 'second']);
});

test('the groups before an error of the input are written', async () => {
  const { client, read } = await start();
  async function* groups() {
    for (const value of ['first', 'second']) yield [recordOf(value)];
    throw new Error('a wrong line');
  }
  await expect(new RecordProducer(client, 'orders').sendAll(groups())).rejects.toThrow('a wrong line');
  expect((await read()).map(({ value }) => value)).toEqual(['first', 'second']);
});
