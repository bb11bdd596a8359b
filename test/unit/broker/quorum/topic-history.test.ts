import { expect, test } from 'vitest';
import { MetadataLoader } from '../../../../src/broker/metadata/loader/metadata-loader.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../src/broker/metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../../../src/broker/metadata/records/metadata-record-serde.ts';
import { TopicHistory } from '../../../../src/broker/quorum/topic-history.ts';
import { silentLogger } from '../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';

const ID = '4sYNNVlkRVWWN2t2xZ0lpg';
const CREATE = metadataRecord('TopicRecord', { name: 'orders', topicId: ID });
const REMOVE = metadataRecord('RemoveTopicRecord', { topicId: ID });
const OTHER = metadataRecord('TopicRecord', { name: 'other', topicId: 'b2Zmc2V0c29mZnNldHNvZg' });

const batchAt = (baseOffset: number, records: MetadataRecord[]) => ({
  baseOffset,
  lastOffset: baseOffset + records.length - 1,
  epoch: 1,
  appendTimestamp: 0,
  sizeInBytes: 0,
  records: records.map(record => encodeMetadataRecord(record)),
  controlRecords: [],
});

/** A process of a node, on the disk of the earlier ones. */
function started(runtime = new ManualRuntime(), isNew = false) {
  runtime.disk.makeDirectorySync('/meta');
  const loader = new MetadataLoader(silentLogger, { highWatermark: () => 0 });
  const history = new TopicHistory(runtime, silentLogger, {
    directory: '/meta',
    isNew,
    snapshotOffset: () => loader.snapshotOffset,
  });
  loader.addPublisher(history);
  return {
    runtime,
    history,
    commit(offset: number, ...records: MetadataRecord[]) {
      loader.handleCommit([batchAt(offset, records)]);
      return runtime.settle();
    },
    snapshot(offset: number, ...records: MetadataRecord[]) {
      const batches = () => [batchAt(0, records)];
      loader.handleLoadSnapshot({ snapshotId: { offset, epoch: 1 }, lastContainedLogTimestamp: 0, batches });
      return runtime.settle();
    },
  };
}

/** Restarts a node whose log had the topic at offset 10. */
async function restarted() {
  const first = started();
  await first.commit(10, CREATE);
  return started(first.runtime);
}

test('a record of the deletion counts, also in one update with the creation, and after a later snapshot', async () => {
  const first = started();
  await first.commit(10, CREATE, REMOVE);
  const second = started(first.runtime);
  await second.snapshot(100, OTHER);
  expect([first.history.isDeleted(ID), second.history.isDeleted(ID)]).toEqual([true, true]);
});

test.each([
  ['lacks', OTHER, true],
  ['has', CREATE, false],
])(
  'a later snapshot that %s the topic decides, although the log is not replayed',
  async (_, record, isDeleted) => {
    const node = await restarted();
    await node.snapshot(100, record);
    expect(node.history.isDeleted(ID)).toBe(isDeleted);
  },
);

test('an earlier snapshot is no evidence, and does not erase the record of the topic', async () => {
  const second = await restarted();
  await second.snapshot(5, OTHER);
  expect(second.history.isDeleted(ID)).toBe(false);
  const third = started(second.runtime);
  await third.snapshot(100, OTHER);
  expect(third.history.isDeleted(ID)).toBe(true);
});

test('a log that was truncated and has grown again is no evidence, and neither are its snapshots', async () => {
  const second = await restarted();
  await second.commit(10, OTHER);
  await second.snapshot(100, OTHER);
  const third = started(second.runtime);
  await third.snapshot(200, OTHER);
  expect([second.history.isDeleted(ID), third.history.isDeleted(ID)]).toEqual([false, false]);
});

test('a new metadata log knows nothing of the topics of the old one', async () => {
  const { runtime } = await restarted();
  started(runtime, true);
  const node = started(runtime);
  await node.snapshot(100, OTHER);
  expect(node.history.isDeleted(ID)).toBe(false);
});

test('a topic that is created again with its id is not deleted', async () => {
  const node = started();
  await node.commit(10, CREATE, REMOVE);
  await node.commit(12, CREATE);
  expect(node.history.isDeleted(ID)).toBe(false);
});

test.each([true, false])('an old deletion is forgotten only if the broker allows it: %s', async mayForget => {
  const node = started();
  node.history.mayForget = () => mayForget;
  await node.commit(10, CREATE, REMOVE);
  node.runtime.advance(2 * 3_600_000);
  await node.commit(12, OTHER);
  expect(node.history.isDeleted(ID)).toBe(!mayForget);
});
