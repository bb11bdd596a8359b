import { beforeEach, expect, test } from 'vitest';
import { BackupKey } from '../../../../src/broker/backup/format/backup-key.ts';
import { BackupWriter } from '../../../../src/broker/backup/backup-writer.ts';
import { CleanerHolds } from '../../../../src/broker/backup/upload/cleaner-holds.ts';
import { RESTORED_FROM_KEY } from '../../../../src/broker/backup/store-read-only.ts';
import { silentLogger } from '../../../../src/common/base/logger.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../src/broker/metadata/records/metadata-record.ts';
import { brokerConfig } from '../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { MemoryStore } from '../../../support/tier/memory-store.ts';
import { imageOf, ledBy, TOPIC_RECORD } from './backup-samples.ts';

const CATALOG = metadataRecord('TopicRecord', {
  name: '__remote_log_metadata',
  topicId: 'Y2F0YWxvZy1jYXRhbG9nLQ',
});
const config = brokerConfig();
let runtime: ManualRuntime;
let store: MemoryStore;

beforeEach(() => {
  runtime = new ManualRuntime();
  store = new MemoryStore();
});

function start(brokerId: number, ...records: MetadataRecord[]): BackupWriter {
  const image = imageOf(records);
  const key = new BackupKey('k'.repeat(32));
  const options = { brokerId, clusterId: 'c', config, key, store, root: '', metadata: () => image };
  const writer = new BackupWriter(runtime, silentLogger, {
    ...options,
    holds: new CleanerHolds(runtime.clock, 30_000),
    currentConfig: () => config,
    hasSession: () => true,
    isOnProbation: () => false,
    partitions: () => [],
    lineageOf: () => undefined,
  });
  writer.start();
  return writer;
}

async function pass(seconds: number): Promise<void> {
  for (let step = 0; step < seconds; step += 5) {
    await runtime.pass(5_000);
    for (let turn = 0; turn < 4; turn++) await runtime.settle();
  }
}

const count = (part: string): number => store.keys().filter(key => key.includes(part)).length;

test('each round writes a manifest, and unchanged metadata is written once', async () => {
  start(1, CATALOG);
  await pass(100);
  expect([count('/manifests/'), count('/objects/')]).toEqual([4, 1]);
});

test('a store that is away makes the backup old and is named, until it is back', async () => {
  const writer = start(1, CATALOG);
  await pass(10);
  store.fault = () => ({ fail: 'unavailable' });
  await pass(150);
  expect(writer.status).toMatchObject({
    state: 'on',
    problem: expect.stringMatching(/has failed: Cannot put/),
  });
  expect(writer.status.ageMs).toBeGreaterThan(150_000);
  store.fault = () => undefined;
  await pass(35);
  expect(writer.status.problem).toBeUndefined();
  expect(writer.status.ageMs).toBeLessThanOrEqual(35_000);
});

test('a restarted broker never uses the name of an object again, even if its write was not confirmed', async () => {
  store.fault = ({ operation }) => (operation === 'put' ? { loseAnswer: true } : undefined);
  const first = start(1, CATALOG);
  await pass(70);
  first.close();
  store.fault = () => undefined;
  start(1, CATALOG);
  await pass(10);
  expect(count('/manifests/')).toBe(1);
  // The first broker has made three attempts in each of its three rounds.
  expect(store.keys().length).toBe(3 + 2);
});

test('the partitions of a leader that makes no backup are reported, until it makes one', async () => {
  const records = [CATALOG, TOPIC_RECORD, ledBy(2)];
  const writer = start(1, ...records);
  await pass(340);
  expect(writer.status.problem).toMatch(/^1 partitions are not covered: their leaders \(2\).*Apache Kafka/);
  start(2, ...records);
  await pass(65);
  expect(writer.status.problem).toBeUndefined();
});

test('a restored cluster does not touch the store', async () => {
  const restored = metadataRecord('ConfigRecord', {
    resourceType: 4,
    resourceName: '',
    name: RESTORED_FROM_KEY,
    value: 'a.b',
  });
  const writer = start(1, CATALOG, restored);
  await pass(65);
  expect([writer.status.state, store.count()]).toEqual(['read-only', 0]);
});
