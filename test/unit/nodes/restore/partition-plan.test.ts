import { beforeEach, expect, test } from 'vitest';
import { BackupFolder } from '../../../../src/backup/backup-folder.ts';
import { entryKey, failedEntry, type PartitionEntry } from '../../../../src/backup/backup-format.ts';
import { randomUuid } from '../../../../src/base/uuid.ts';
import { type EpochEntry, formatEpochs } from '../../../../src/log/leader-epoch-file-cache.ts';
import { ProducerSnapshotFile } from '../../../../src/log/producers/producer-snapshot-file.ts';
import { ProducerStateEntry } from '../../../../src/log/producers/producer-state-entry.ts';
import { metadataRecord } from '../../../../src/metadata/metadata-record.ts';
import { planPartition } from '../../../../src/nodes/restore/partition-plan.ts';
import { AivenLayout } from '../../../../src/tiered/layout/aiven-layout.ts';
import { type RemoteSegment, SegmentState } from '../../../../src/tiered/remote-segment.ts';
import { ManualRuntime } from '../../../support/manual-runtime.ts';
import { MemoryStore } from '../../../support/memory-store.ts';
import { entry, imageOf, ledBy, NOW_MS, piece, TOPIC_ID, TOPIC_RECORD } from '../../backup/backup-samples.ts';

const PARTITION = { topic: 'orders', topicId: TOPIC_ID, partition: 0 };
const TIERED = { resourceType: 2, resourceName: 'orders', name: 'remote.storage.enable', value: 'true' };
const image = imageOf([TOPIC_RECORD, ledBy(1), metadataRecord('ConfigRecord', TIERED)]);
const FIRST_EPOCH = [{ epoch: 0, startOffset: 0 }];
const { random } = new ManualRuntime();
let store: MemoryStore;
let layout: AivenLayout;

beforeEach(() => {
  store = new MemoryStore();
  layout = new AivenLayout(store, '', 1024);
});

async function tier(
  startOffset: number,
  nextOffset: number,
  epochs: EpochEntry[] = FIRST_EPOCH,
  producers: ProducerStateEntry[] = [],
) {
  const segment: RemoteSegment = {
    partition: PARTITION,
    id: randomUuid(size => random.bytes(size)),
    startOffset,
    endOffset: nextOffset - 1,
    maxTimestamp: NOW_MS,
    sizeInBytes: 10,
    epochs: [{ epoch: epochs.at(-1)!.epoch, startOffset }],
    isTxnIndexEmpty: true,
    customMetadata: null,
    brokerId: 1,
    changedMs: NOW_MS,
    state: SegmentState.COPY_STARTED,
  };
  const producerSnapshot = ProducerSnapshotFile.format(producers, producers.length);
  const none = Buffer.alloc(0);
  const indexes = {
    offsets: none,
    times: none,
    producerSnapshot,
    leaderEpochs: formatEpochs(epochs),
    transactions: undefined,
  };
  await layout.write(segment, { sizeInBytes: 10, read: async () => {} }, indexes);
}

async function plan(backedUp: PartitionEntry | undefined, isEarlier = false) {
  const entries = new Map(backedUp && [[entryKey(backedUp), backedUp]]);
  const source = {
    segments: layout,
    folder: new BackupFolder(store, '', 'a'),
    backups: [],
    survey: { objects: [], manifests: [], entries, damaged: [] },
    image,
    newestMs: NOW_MS,
    isEarlier,
    damaged: new Set<string>(),
  };
  const result = await planPartition(source, PARTITION, image.topics.partition('orders', 0)!);
  expect(store.requests.filter(({ operation, key }) => operation !== 'put' && key.endsWith('.log'))).toEqual(
    [],
  );
  const startsOf = (segments: readonly RemoteSegment[]) => segments.map(({ startOffset }) => startOffset);
  const range = [result.logStartOffset, result.baseOffset, result.endOffset];
  return { ...result, range, segments: startsOf(result.segments), obsolete: startsOf(result.obsolete) };
}

const TAIL = entry([piece(20, 35)]);

test('segments below the pieces stay remote, and one that the pieces repeat is obsolete', async () => {
  for (const start of [0, 10, 20]) await tier(start, start + 10);
  expect(await plan(TAIL)).toMatchObject({
    range: [0, 20, 35],
    segments: [0, 10],
    obsolete: [20],
    gaps: [],
    missingFrom: undefined,
    leaderEpoch: 1_003,
  });
});

test('the log starts after segments that have expired, and a hole in the middle is a gap', async () => {
  await tier(5, 10);
  await tier(15, 20);
  expect(await plan(TAIL)).toMatchObject({
    range: [5, 20, 35],
    gaps: [{ from: 10, to: 15 }],
    missingFrom: 0,
  });
});

test('a segment of a leader whose records were truncated is neither used nor deleted', async () => {
  const epochs = [...FIRST_EPOCH, { epoch: 2, startOffset: 10 }];
  await tier(0, 10);
  await tier(10, 20, epochs);
  await tier(10, 50, [...FIRST_EPOCH, { epoch: 1, startOffset: 10 }]);
  const result = await plan({ ...TAIL, epochs, leaderEpoch: 2 });
  expect(result).toMatchObject({ range: [0, 20, 35], segments: [0, 10], obsolete: [], unusedSegments: 1 });
});

test('segments from after the backup extend the log, but not with transactions or for an earlier time', async () => {
  await tier(0, 20);
  await tier(20, 40);
  expect(await plan(TAIL)).toMatchObject({ range: [0, 40, 40], pieces: [], segments: [0, 20] });
  expect(await plan(TAIL, true)).toMatchObject({ range: [0, 20, 35], unusedSegments: 1, obsolete: [] });
  expect((await plan({ ...TAIL, isTransactional: true })).range).toEqual([0, 20, 35]);
  await tier(40, 50, FIRST_EPOCH, [new ProducerStateEntry(7, 0, 0, NOW_MS, undefined)]);
  expect((await plan(TAIL)).range).toEqual([0, 20, 35]);
});

test('a partition that no broker has backed up is not covered, and has its remote segments', async () => {
  await tier(0, 20);
  await tier(20, 40, [...FIRST_EPOCH, { epoch: 9, startOffset: 20 }]);
  expect(await plan(undefined)).toMatchObject({
    coverage: 'not-covered',
    range: [0, 40, 40],
    segments: [0, 20],
    leaderEpoch: 1_009,
  });
  expect(await plan(failedEntry(PARTITION), true)).toMatchObject({
    coverage: 'not-covered',
    range: [0, 40, 40],
  });
});
