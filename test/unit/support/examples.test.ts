import { readdirSync, readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { snippetsOf } from '../../support/manual/document-snippets.ts';
import { Ledger } from '../../support/ledger/ledger.ts';
import { readEntries } from '../../support/ledger/read-entries.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';
import { until, untilPasses } from '../../support/runner/until.ts';
import { createServingTopics } from '../../support/wire/serving-topics.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';
import { sendOnce, WireClient } from '../../support/wire/wire-client.ts';

function importsIn(code: string): { name: string; line: string }[] {
  return [...code.matchAll(/^import \{ (.*) \} from (.*);$/gm)].flatMap(([, names, path]) =>
    names!.split(', ').map(name => ({ name, line: `${name} from ${path}` })),
  );
}

test('each example in CONTRIBUTING.md is a test in a file of examples in this folder, with the imports that it needs', () => {
  const source = readdirSync(new URL('.', import.meta.url))
    .filter(name => name.includes('examples.'))
    .map(name => readFileSync(new URL(name, import.meta.url), 'utf8'))
    .join('');
  for (const { text } of snippetsOf('docs/contributors/CONTRIBUTING.md', 'ts')) {
    const body = text.slice(text.indexOf('test('));
    expect(source).toContain(body);
    const words = new Set(body.replace(/'[^']*'|\.\w+/g, ' ').match(/\w+/g));
    const needed = importsIn(source).filter(({ name }) => words.has(name));
    expect(new Set(importsIn(text).map(({ line }) => line))).toEqual(new Set(needed.map(({ line }) => line)));
  }
});

test('a topic cannot be created twice', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const client = await WireClient.open(broker.port);
  onTestFinished(() => client.close());
  const body = { topics: [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }], timeoutMs: 60_000 };
  await client.send(CREATE_TOPICS, 7, body);
  const { topics } = await client.send(CREATE_TOPICS, 7, body);
  expect(topics).toMatchObject([{ name: 'orders', errorCode: Errors.TOPIC_ALREADY_EXISTS }]);
});

test('a topic that a client asks for is created, and gets a leader', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const body = { topics: [{ name: 'orders' }], allowAutoTopicCreation: true };
  const { topics } = await until('the topic exists', () => sendOnce(broker.port, METADATA, 12, body), {
    holds: answer => answer.topics[0]?.errorCode === Errors.NONE,
  });
  expect(topics[0]?.partitions).toHaveLength(1);
  await untilPasses(() => expect(broker.services.replicaManager.partition('orders', 0)?.isLeader).toBe(true));
});

test('a restart keeps each acknowledged record once, at its offset', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  await createServingTopics(broker.port, ['orders'], 1);
  const producer = await WireProducer.open(broker.port, null);
  onTestFinished(() => producer.close());
  const ledger = new Ledger();
  const records = ['first', 'second'].map(value => ({ partition: 0, value }));
  ledger.takeBatch(await producer.produce('orders', 0, { records }), records);
  await broker.restart();
  expect(ledger.problems(await readEntries(broker.bootstrap, 'orders'))).toEqual([]);
});
