import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { deleteRecords } from '../../support/wire/delete-records.ts';
import { writeTopic } from '../../support/clients/kcat-records.ts';
import { KraftCluster, PATIENCE, type AdministeredCluster } from './administered-cluster.ts';
import { startWithZooKeeper } from './zookeeper.ts';

/** The message format of each topic, and the codecs of its batches. */
const FORMATS = {
  v0: { version: '0.9.0', codecs: ['none', 'gzip', 'snappy'] },
  v1: { version: '0.10.2', codecs: ['none', 'gzip', 'snappy', 'lz4'] },
  v2: { version: '2.1', codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'] },
};

async function writeAllCodecs(site: AdministeredCluster): Promise<void> {
  for (const [topic, { codecs }] of Object.entries(FORMATS)) {
    for (const codec of codecs) {
      const records = ['a', 'b', 'c'].map(key => ({ key, value: `${codec} `.repeat(20) }));
      await writeTopic(site.bootstrap, topic, records, { codec, isIdempotent: topic === 'v2' });
    }
  }
}

function clientOf({ bootstrap }: AdministeredCluster): Kafka {
  const retry = { maxRetryTime: 2_000, retries: 60 };
  return new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING, connectionTimeout: 30_000, retry });
}

/** Returns a function that begins a transaction, and writes `value` in it. */
async function tillOf(site: AdministeredCluster) {
  const producer = clientOf(site).producer({
    transactionalId: 'till',
    maxInFlightRequests: 1,
    transactionTimeout: 600_000,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  return async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: 'orders', messages: [{ value, headers: { by: 'till' } }] });
    return transaction;
  };
}

test('Apache Kafka 2.1 is copied with all its formats and codecs, its transactions and its groups', async () => {
  const [source, target] = [await startWithZooKeeper('2.1.0'), await KraftCluster.create({ ids: [1] })];
  await target.cluster.start();
  const admin = clientOf(source).admin();
  await admin.connect();
  onTestFinished(() => admin.disconnect());
  const topics = Object.entries(FORMATS).map(([topic, { version: value }]) => ({
    topic,
    configEntries: [{ name: 'message.format.version', value }],
  }));
  const counts = { numPartitions: 1, replicationFactor: 1 };
  await admin.createTopics({
    topics: [...topics, { topic: 'orders' }].map(each => ({ ...each, ...counts })),
  });
  await writeAllCodecs(source);
  // The log then begins inside a compressed message of the old format.
  await deleteRecords(Number(source.bootstrap.split(':')[1]), 'v1', 0, 4);
  const sell = await tillOf(source);
  await (await sell('first')).commit();
  await (await sell('aborted')).abort();
  await (await sell('second')).commit();

  target.place('old.properties', `bootstrap.servers=${source.bootstrap}\n`);
  expect(await target.must('mirror create old')).toContain('has 4 topics to copy');
  await target.caughtUp('old');
  // After a restart, the broker compares its last batches with the source's.
  await target.cluster.node(1).process.stop();
  await writeAllCodecs(source);
  await target.cluster.start();
  await target.caughtUp('old');

  const member = clientOf(source).consumer({ groupId: 'billing', maxWaitTimeInMs: 500 });
  onTestFinished(() => member.disconnect());
  await member.subscribe({ topic: 'orders' });
  await member.run({ autoCommit: false, eachMessage: async () => {} });
  await member.commitOffsets([{ topic: 'orders', partition: 0, offset: '1' }]);
  const open = await sell('third');
  const refusal = async () => (await target.run('mirror promote old --timeout 0')).stdout;
  await expect.poll(refusal, PATIENCE).toContain('a transaction is open at the source from offset 6 on');
  await open.commit();
  await expect.poll(refusal, PATIENCE).toContain('group billing: the group still has members at the source');
  await member.disconnect();

  await target.must('mirror promote old');
  await target.expectCopyOf(source, ['v1', 'v2', 'orders']);
  // Format v0 has no timestamps. kcat shows 0 for that, and format v2 says -1.
  expect(await target.read('v0')).toEqual(
    (await source.read('v0')).map(each => ({ ...each, timestamp: -1 })),
  );
  await (await (await tillOf(target))('fourth')).commit();
  expect(await target.must('consume orders -g billing --committed -n 3')).toBe('second\nthird\nfourth\n');
}, 900_000);
