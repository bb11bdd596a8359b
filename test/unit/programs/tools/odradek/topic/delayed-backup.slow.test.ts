import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createTopics } from '../../../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { RecordProducer } from '../../../../../../src/common/client/producer/record-producer.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  RestoreSite,
  readCommitted,
} from '../../../../../support/tier/restore-site.ts';

const site = new RestoreSite();
const store = join(site.root, 'store');
const lines = [
  'remote.log.storage.system.enable=true',
  `remote.log.storage.url=${store}`,
  `backup.key=${BACKUP_KEY}`,
];
let address: string;
let client: ClusterClient;

beforeAll(async () => {
  mkdirSync(store);
  address = await site.configure(['server.properties'], 'data', lines);
  site.format('server.properties');
  await site.start('server.properties');
  client = site.connect(address);
  await createTopics(client, [{ name: 'later', configs: new Map([['delivery.delay.ms', '3600000']]) }]);
  await new RecordProducer(client, 'later').send([{ key: null, value: Buffer.from('waits'), timestamp: 1 }]);
});

afterAll(() => site.close());

/** A round leaves out a partition that was created while it listed the store. The next one has it. */
async function awaitCoverage(): Promise<void> {
  for (let round = 0; round < 2; round++) await awaitBackup(store, [1]);
}

test('the backup has a waiting record, and a rehearsal finds it in the cluster and in the restored node', async () => {
  await awaitCoverage();
  const { stdout } = await site.run(
    `odradek cluster restore server.properties --rehearse --start --json -b ${address}`,
  );
  expect(JSON.parse(stdout), stdout).toMatchObject({
    isGood: true,
    live: { comparedBatches: 1, differences: [] },
    trial: { readPartitions: 1, problems: [] },
  });
  expect(await readCommitted(client, 'later')).toEqual([]);
});

test('a restored cluster holds back the records of a topic that got its delay late, behind an aborted transaction', async () => {
  await createTopics(client, [{ name: 'late' }]);
  const plain = new RecordProducer(client, 'late');
  await plain.send([{ key: null, value: Buffer.from('old'), timestamp: Date.now() }]);
  expect(
    await site.run(`odradek config set topic late delivery.delay.ms=3600000 -b ${address}`),
  ).toMatchObject({ exitCode: 0 });
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: 'open', maxInFlightRequests: 1, idempotent: true });
  await plain.send([{ key: null, value: Buffer.from('waits'), timestamp: 1 }]);
  await producer.connect();
  await (await producer.transaction()).send({ topic: 'late', messages: [{ value: 'open' }] });
  await producer.disconnect();
  await awaitCoverage();
  const copy = await site.configure(['copy.properties'], 'copy', lines);
  const restored = await site.run('odradek cluster restore copy.properties');
  expect(restored.exitCode, restored.stderr).toBe(0);
  await site.start('copy.properties');
  expect((await readCommitted(site.connect(copy), 'late')).map(({ value }) => String(value))).toEqual([
    'old',
  ]);
});
