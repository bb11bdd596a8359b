import { strict as assert } from 'node:assert';
import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs from 'kafkajs';
import { createCluster } from 'odradek';
import { failOver } from './fail-over.cjs';

/* Writes and reads with each codec, with and without TLS, through the tier and a failover. Prints "done". */

const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'];
const VALUE = 'a record '.repeat(20_000);

async function readOne(kafka, topic) {
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  const value = await new Promise(resolve =>
    consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }),
  );
  await consumer.disconnect();
  return value;
}

for (const options of [{}, { security: true }]) {
  const topics = {
    orders: { configs: { 'remote.storage.enable': true, 'local.retention.ms': 1 } },
    ...Object.fromEntries(CODECS.map(codec => [codec, { configs: { 'compression.type': codec } }])),
  };
  const cluster = await createCluster({ ...options, tiered: true, console: true, topics });
  const kafka = new kafkajs.Kafka({ ...cluster.clientSettings().kafkajs, logLevel: 0 });
  const producer = kafka.producer();
  await producer.connect();
  for (const topic of Object.keys(topics)) {
    await producer.send({ topic, compression: kafkajs.CompressionTypes.GZIP, messages: [{ value: VALUE }] });
  }
  await producer.disconnect();
  const isCopied = () =>
    readdirSync(cluster.tierDirectory, { recursive: true }).some(name => /\.log$/.test(name));
  while (!isCopied()) await sleep(100);
  for (const topic of ['orders', 'gzip']) assert.equal(await readOne(kafka, topic), VALUE);
  assert.match(await (await fetch(new URL('/', cluster.consoleUrl))).text(), /<html/);
  await failOver(cluster);
}
process.stdout.write('done\n');
