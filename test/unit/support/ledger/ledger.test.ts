import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { Ledger } from '../../../support/ledger/ledger.ts';
import { readEntries } from '../../../support/ledger/read-entries.ts';
import { clientAt } from '../../../support/records/searching.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { createServingTopics } from '../../../support/wire/serving-topics.ts';
import { WireProducer } from '../../../support/wire/wire-producer.ts';

/* Each test makes a real broker serve one kind of wrong record, and expects that the ledger finds it. */

const [A, B] = [[{ value: 'a' }], [{ value: 'b' }]];
let broker: TestBroker;

beforeAll(async () => {
  broker = await TestBroker.start();
  await createServingTopics(broker.port, ['lost', 'repeated', 'reordered', 'aborted'], 1);
});

afterAll(() => broker.close());

async function producerOf(transactionalId: string | null): Promise<WireProducer> {
  const producer = await WireProducer.open(broker.port, transactionalId);
  onTestFinished(() => producer.close());
  return producer;
}

test('finds a record that DeleteRecords has removed', async () => {
  const [producer, ledger] = [await producerOf(null), new Ledger()];
  for (const records of [A, B]) ledger.takeBatch(await producer.produce('lost', 0, { records }), records);
  expect(ledger.problems(await readEntries(broker.bootstrap, 'lost'))).toEqual([]);
  const client = clientAt(broker.bootstrap);
  onTestFinished(() => client.close());
  await deleteRecords(client, [{ topic: 'lost', partition: 0, offset: 1 }]);
  const read = await readEntries(broker.bootstrap, 'lost');
  expect(ledger.problems(read)).toEqual(['lost records: 1 (a at 0)']);
  expect(ledger.problems(read, { startOffset: 1 })).toEqual([]);
});

test('finds a batch that was sent again with a new sequence number', async () => {
  const [producer, ledger] = [await producerOf(null), new Ledger()];
  await producer.produce('repeated', 0, { records: A });
  ledger.takeBatch(await producer.produce('repeated', 0, { records: A }), A);
  for (const entry of await readEntries(broker.bootstrap, 'repeated')) ledger.takeRead(entry);
  expect(ledger.problems()).toEqual(['repeated records: 1 (a at 0/0 repeats a at 0/1)']);
});

test('finds a batch that has overtaken an earlier one', async () => {
  const [producer, ledger] = [await producerOf(null), new Ledger()];
  for (const write of [...A, ...B]) ledger.takeWrite(write);
  for (const records of [B, A]) await producer.produce('reordered', 0, { records });
  expect(ledger.problems(await readEntries(broker.bootstrap, 'reordered'))).toEqual([
    'reordered records: 1 (a at 0/1 after b at 0/0)',
  ]);
});

test('finds an aborted record that read_uncommitted shows', async () => {
  const [producer, ledger] = [await producerOf('writer'), new Ledger()];
  for (const [value, outcome] of [
    ['a', 'aborted'],
    ['b', 'acknowledged'],
  ] as const) {
    await producer.addPartitions('aborted', 0);
    const offset = await producer.produce('aborted', 0, { records: [{ value }] });
    await producer.end(outcome === 'acknowledged');
    ledger.takeBatch(offset, [{ value, outcome }]);
  }
  expect(ledger.problems(await readEntries(broker.bootstrap, 'aborted'))).toEqual([]);
  expect(ledger.problems(await readEntries(broker.bootstrap, 'aborted', 'read_uncommitted'))).toEqual([
    'aborted records that are visible: 1 (a at 0/0)',
  ]);
});
