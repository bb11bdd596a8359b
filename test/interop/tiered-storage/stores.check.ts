import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import { WORKER_TASKS } from '../../../src/broker/server/wiring/worker-tasks.ts';
import { S3Store } from '../../../src/broker/tiered/store/s3-store.ts';
import { checkStore } from '../../../src/broker/tiered/store/store-check.ts';
import { startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { createTopicsWithLeaders } from '../../support/clients/kafkajs-topics.ts';
import { READER_KEY_ID, S3Server } from '../../support/tier/s3-servers.ts';
import { CHECK, s3ConfigWith, testStoreContract } from '../../support/tier/store-contract.ts';

/* The S3 store against two real servers, which differ from each other and from Amazon's in their details. */

const MIB = 1024 * 1024;
const real = new NodeRuntime({ tasks: WORKER_TASKS });

describe.each(['seaweedfs', 'rclone'] as const)('%s', kind => {
  const folder = temporaryFolder(kind);
  const stores: S3Store[] = [];
  let server: S3Server;
  const open = (properties: Record<string, string> = {}, runtime: Runtime = real): S3Store => {
    stores.push(new S3Store(runtime, s3ConfigWith({ ...server.properties, ...properties })));
    return stores.at(-1)!;
  };
  const problemsOf = async (store: S3Store): Promise<string[]> =>
    (await checkStore(store, CHECK)).map(({ failure, message }) => `${failure}: ${message}`);
  const openUploads = async (): Promise<number> =>
    (await (await server.request('GET', '?uploads')).text()).split('<Upload>').length - 1;

  beforeAll(async () => {
    server = await S3Server.start(kind, folder.path);
  });
  afterAll(async () => {
    for (const store of stores) store.close();
    await server?.dispose();
    folder.remove();
  });

  testStoreContract(open, 17 * MIB);

  test('lists and removes more than one page of objects', async () => {
    const store = open();
    const keys = Array.from({ length: 1010 }, (_, index) => `many/${String(index).padStart(4, '0')}`);
    for (let start = 0; start < keys.length; start += 10) {
      await Promise.all(keys.slice(start, start + 10).map(key => store.put(key, Buffer.from('x'))));
    }
    expect((await store.list('many/')).map(({ key }) => key)).toEqual(keys);
    await store.removeAll('many/');
    expect(await store.list('many/')).toEqual([]);
  });

  test('refuses an upload that is damaged on its way, and gets it again', async () => {
    const statuses: number[] = [];
    const ask: typeof real.http.ask = async request => {
      const answer = await real.http.ask(statuses.length === 0 ? { ...request, body: 'dAmaged' } : request);
      statuses.push(answer.status);
      return answer;
    };
    await open({}, { ...real, http: { ask } }).put('checked', Buffer.from('damaged'));
    expect([statuses, (await open().get('checked', 7)).toString()]).toEqual([[400, 200], 'damaged']);
  });

  test('a completion whose answers are all lost counts', async () => {
    const ask: typeof real.http.ask = async request => {
      const answer = await real.http.ask(request);
      if (request.method === 'POST' && request.url.includes('uploadId')) throw new Error('socket hang up');
      return answer;
    };
    const content = randomBytes(9 * MIB);
    await open({}, { ...real, http: { ask } }).put('doubtful', content);
    expect((await open().get('doubtful', 9 * MIB)).equals(content)).toBe(true);
  });

  test('the uploads of a crashed broker go with their key or folder', async () => {
    expect(await openUploads()).toBe(0);
    for (const key of ['left/a/1.log', 'left/a/2.log', 'left/b/1.log'])
      await server.request('POST', `/${key}?uploads`);
    await open().remove(['left/a/1.log', 'left/a/1.indexes']);
    expect(await openUploads()).toBe(2);
    await open().removeAll('left/b/');
    expect(await openUploads()).toBe(1);
  });

  test('the check names a wrong key, secret, bucket and clock', async () => {
    const wrong = (key: string, value: string) => problemsOf(open({ [key]: value }));
    const credentials = [expect.stringMatching(/^credentials: .*Check rsm.config.storage.aws.access.key.id/)];
    expect(await wrong('rsm.config.storage.aws.access.key.id', 'other')).toEqual(credentials);
    expect(await wrong('rsm.config.storage.aws.secret.access.key', 'other')).toEqual(credentials);
    expect(await wrong('remote.log.storage.url', 's3://other')).toEqual([
      expect.stringMatching(/^no-bucket/),
    ]);
    const clock = { wallMs: () => Date.now() - 3_600_000, monotonicMs: real.clock.monotonicMs };
    expect(await problemsOf(open({}, { ...real, clock }))).toEqual([
      expect.stringMatching(/the clock .* behind/),
    ]);
  });

  // rclone has no rights, and one broker is enough.
  if (kind !== 'seaweedfs') return;

  test('the check names the missing rights of a key that may only read', async () => {
    expect(await problemsOf(open({ 'rsm.config.storage.aws.access.key.id': READER_KEY_ID }))).toEqual([
      expect.stringMatching(/^denied: .*s3:PutObject/),
      expect.stringMatching(/^denied: .*s3:DeleteObject/),
    ]);
  });

  test('a broker keeps records there, serves them after kill -9, and removes them with their topic', async () => {
    const properties = {
      ...server.properties,
      'remote.log.storage.url': 's3://tier/prod',
      'remote.log.manager.task.interval.ms': '200',
      'log.retention.check.interval.ms': '200',
      'log.initial.task.delay.ms': '0',
      'log.segment.delete.delay.ms': '0',
    };
    const { broker, dispose } = await startTarget('s3', { properties }, 'odradek');
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING });
    const [admin, producer, consumer] = [kafka.admin(), kafka.producer(), kafka.consumer({ groupId: 'g' })];
    try {
      const configs = {
        'remote.storage.enable': 'true',
        'segment.bytes': `${10 * MIB}`,
        'local.retention.bytes': '1',
      };
      const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
      await Promise.all([admin.connect(), producer.connect()]);
      await createTopicsWithLeaders(admin, [{ topic: 'orders', configEntries }]);
      const values = Array.from({ length: 50 }, () => randomBytes(MIB / 2));
      for (const value of values) await producer.send({ topic: 'orders', messages: [{ value }] });
      const firstLocal = () =>
        readdirSync(join(broker.dataDirectory, 'orders-0'))
          .filter(name => name.endsWith('.log'))
          .sort()[0];
      await expect.poll(() => Number.parseInt(firstLocal() ?? '0', 10)).toBeGreaterThanOrEqual(38);
      await broker.kill();
      await broker.start();

      const read: Buffer[] = [];
      await consumer.connect();
      await consumer.subscribe({ topic: 'orders', fromBeginning: true });
      await consumer.run({ eachMessage: async ({ message }) => void read.push(message.value!) });
      await expect.poll(() => read.length).toBe(values.length);
      expect(Buffer.concat(read).equals(Buffer.concat(values))).toBe(true);
      await consumer.disconnect();

      expect((await open().list('prod/orders-')).length).toBeGreaterThanOrEqual(6);
      await admin.deleteTopics({ topics: ['orders'] });
      // A running broker keeps writing its tokens.
      const left = async () =>
        (await open().list('prod/')).filter(({ key }) => !key.includes('/owner/tokens/'));
      await expect.poll(left, { interval: 500 }).toEqual([]);
    } finally {
      await Promise.all([admin.disconnect(), producer.disconnect(), consumer.disconnect()]);
      await dispose();
    }
  });
});
