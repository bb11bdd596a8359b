import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { buildMessageSet } from '../../src/record/message-set-builder.ts';
import { createTopic } from '../clients/records.ts';
import { launchOf, targetName, temporaryFolder } from '../support/broker-target.ts';
import { BrokerProcess } from '../support/broker-process.ts';
import { freePort } from '../support/free-ports.ts';
import { clientOf } from './fill-broker.ts';

const VALUES = ['a', 'b', 'c'];

async function write(broker: BrokerProcess, topic: string): Promise<void> {
  await createTopic(broker.bootstrap, topic, 1);
  const producer = clientOf(broker).producer();
  await producer.connect();
  await producer.send({ topic, messages: VALUES.map(value => ({ value })) });
  await producer.disconnect();
}

/** The first three values of a topic. */
async function read(broker: BrokerProcess, topic: string): Promise<string[]> {
  const consumer = clientOf(broker).consumer({ groupId: `readers-${topic}-${Date.now()}` });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  const values: string[] = [];
  await new Promise<void>(resolve => {
    void consumer.run({
      eachMessage: async ({ message }) => {
        if (values.push(String(message.value)) === VALUES.length) resolve();
      },
    });
  });
  await consumer.disconnect();
  return values;
}

test('a partition of the format v1 is served by Apache Kafka, and keeps no other from being served here', async () => {
  const folder = temporaryFolder('old-formats');
  const ports = { port: await freePort(), controllerPort: await freePort() };
  const dataDirectory = join(folder.path, 'data');
  const create = async (name: Parameters<typeof launchOf>[0], turn: string) =>
    BrokerProcess.create(await launchOf(name), {
      workDirectory: join(folder.path, turn),
      dataDirectory,
      properties: { 'offsets.topic.num.partitions': '1' },
      ...ports,
    });
  const kafka = await create('apache-kafka-4.4.0', 'kafka');
  const odradek = await create(targetName(), 'odradek');
  try {
    await kafka.start();
    await write(kafka, 'old');
    await write(kafka, 'new');
    await kafka.stop();

    const partition = join(dataDirectory, 'old-0');
    for (const name of readdirSync(partition)) if (/index$/.test(name)) rmSync(join(partition, name));
    const records = VALUES.map((value, offset) => ({
      offset,
      timestamp: Date.now(),
      key: null,
      value: Buffer.from(value),
    }));
    writeFileSync(join(partition, `${'0'.repeat(20)}.log`), buildMessageSet(records, { magic: 1 }).bytes);
    await kafka.start();
    expect(await read(kafka, 'old')).toEqual(VALUES);
    await kafka.stop();

    await odradek.start();
    expect(await read(odradek, 'new')).toEqual(VALUES);
    expect(readFileSync(odradek.logFile, 'utf8')).toContain('holds messages of the format v1');
    await odradek.stop();

    await kafka.start();
    expect(await read(kafka, 'old')).toEqual(VALUES);
  } finally {
    await kafka.dispose();
    await odradek.dispose();
    folder.remove();
  }
}, 180_000);
