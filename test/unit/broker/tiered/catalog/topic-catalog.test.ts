import { expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import {
  type MetadataRecordOf,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import type { CatalogChannel } from '../../../../../src/broker/tiered/catalog/catalog-channel.ts';
import { sleep } from '../../../../../src/common/runtime/waits.ts';
import { TopicCatalog } from '../../../../../src/broker/tiered/catalog/topic-catalog.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { sampleRecords } from '../../metadata/support/sample-records.ts';
import { ORDERS } from '../../../../support/tier/catalog-fixture.ts';

/* Long failures, on a virtual clock. The topic is empty, and its leader answers every request with `errorCode`. */

const TOPIC_ID = '8Jv3nKxZTm2c4WfQ0aLr9g';

function catalogWith(errorCode: number) {
  const runtime = new ManualRuntime();
  const logger = new MemoryLogger();
  const leader = { errorCode, requests: 0 };
  const answer = () => ({ index: 0, errorCode: leader.errorCode, offset: 0, logStartOffset: 0 });
  const channel: CatalogChannel = {
    async createTopic() {
      leader.requests++;
      throw new KafkaError(leader.errorCode);
    },
    async fetch({ maxWaitMs, signal }) {
      leader.requests++;
      if (leader.errorCode === Errors.NONE) await sleep(runtime.timers, maxWaitMs, signal);
      return [{ ...answer(), hasDiverged: false, records: Buffer.alloc(0) }];
    },
    async listOffsets() {
      leader.requests++;
      return [answer()];
    },
    append: () => Promise.reject(new KafkaError(leader.errorCode)),
    close() {},
  };
  const options = { brokerId: 1, channel, snapshotPath: '/catalog', timeoutMs: 30_000, isAlwaysNeeded: true };
  const catalog = new TopicCatalog(runtime, logger, options);
  catalog.start();
  const pass = async (seconds: number): Promise<void> => {
    for (let left = seconds; left > 0; left--) await runtime.pass(1000);
  };
  return { runtime, logger, leader, catalog, pass };
}

function publishTopic(catalog: TopicCatalog): void {
  const { data } = sampleRecords.find(
    ({ type }) => type === 'PartitionRecord',
  ) as MetadataRecordOf<'PartitionRecord'>;
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  delta.replay(metadataRecord('TopicRecord', { name: '__remote_log_metadata', topicId: TOPIC_ID }));
  delta.replay(metadataRecord('PartitionRecord', { ...data, topicId: TOPIC_ID, partitionId: 0, leader: 2 }));
  catalog.onMetadataUpdate(delta, delta.apply(MetadataImage.EMPTY.provenance));
}

test('a refused catalog is retried for ever, slowly and quietly, and names the missing right', async () => {
  const { runtime, logger, leader, catalog, pass } = catalogWith(Errors.TOPIC_AUTHORIZATION_FAILED);
  publishTopic(catalog);
  await pass(300);
  expect(catalog.problem).toMatch(
    /^__remote_log_metadata-0 cannot be read: .*needs Read and Write.*broker 2/,
  );
  expect(catalog.of(ORDERS)).toBeUndefined();
  expect(catalog.isStarting).toBe(false);
  expect(leader.requests).toBeLessThan(75);
  expect(logger.messages('warn')).toHaveLength(5);

  leader.errorCode = Errors.NONE;
  await pass(15);
  expect(catalog.problem).toBeUndefined();
  expect(catalog.of(ORDERS)?.segments).toEqual([]);
  expect(logger.messages('info')).toEqual(["the tier's catalog can be read again"]);
  leader.requests = 0;
  await pass(60);
  expect(leader.requests).toBe(6);
  await catalog.close();
  expect(runtime.pendingTimers).toBe(0);
});

test('a thousand partitions that wait for a new leader share their requests, and give up in time', async () => {
  const { leader, catalog, pass } = catalogWith(Errors.OFFSET_NOT_AVAILABLE);
  publishTopic(catalog);
  await pass(1);
  const waits = Array.from({ length: 1000 }, (_, partition) => catalog.catchUp({ ...ORDERS, partition }));
  const outcomes = Promise.allSettled(waits);
  await pass(31);
  expect(new Set((await outcomes).map(({ status }) => status))).toEqual(new Set(['rejected']));
  expect(leader.requests).toBeLessThan(50);
  await catalog.close();
});

test('a topic that cannot be created is named, and tried again', async () => {
  const { leader, catalog, pass } = catalogWith(Errors.INVALID_REPLICATION_FACTOR);
  await pass(10);
  expect(catalog.problem).toBe('__remote_log_metadata cannot be created: INVALID_REPLICATION_FACTOR');
  expect(leader.requests).toBe(6);
  await catalog.close();
});
