import { beforeEach, expect, test } from 'vitest';
import { MetadataDelta } from '../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage, NO_PROVENANCE } from '../../../../src/broker/metadata/image/metadata-image.ts';
import {
  checkpointOf,
  copyRecord,
  definitionRecord,
  groupsAsOf,
  type MirrorDefinition,
  mirrorsOf,
} from '../../../../src/broker/metadata/mirrors.ts';
import type { MetadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import { checkpointRecords } from '../../../../src/broker/mirror/control/checkpoint-records.ts';
import { ZERO_UUID } from '../../../../src/common/base/uuid.ts';
import type { UpdateMirrorRequest } from '../../../../src/common/protocol/messages/30010-update-mirror.ts';

const COPY = { mirror: 'east', sourceTopicId: ZERO_UUID, mask: 1, sinceMs: 1 };
const LEGACY = { name: 'legacy', partitions: [1], reachedMs: -1, isStopped: false };

let image: MetadataImage;

const mirror = () => mirrorsOf(image.configs).get('east')!;
const definition = (state: string) => definitionRecord('east', { id: ZERO_UUID, state } as MirrorDefinition);

function store(records: readonly MetadataRecord[]): void {
  const delta = new MetadataDelta(image);
  for (const record of records) delta.replay(record);
  image = delta.apply(NO_PROVENANCE);
}

function send(
  isCheckpoint: boolean,
  timeMs: number,
  leftOutTopics: (typeof LEGACY)[] = [],
  leftOutGroups: string[] = [],
): void {
  store(
    checkpointRecords(mirror(), {
      isCheckpoint,
      timeMs,
      leftOutTopics,
      leftOutGroups,
    } as UpdateMirrorRequest),
  );
}

function take(timeMs: number, topics: (typeof LEGACY)[] = [], groups: string[] = []): void {
  send(false, timeMs, topics);
  send(true, timeMs, topics, groups);
}

/** The time of the complete checkpoint, and "groups as of" for each topic. */
const times = () => [
  mirror().checkpointMs,
  ...['orders', 'legacy'].map(name => groupsAsOf(mirror(), mirror().copies.get(name)!)),
];

beforeEach(() => {
  image = MetadataImage.EMPTY;
  store([definition('copying'), copyRecord('orders', COPY), copyRecord('legacy', COPY)]);
  take(100);
});

test('a partition that is left out keeps its time, and so does the whole checkpoint', () => {
  take(200, [LEGACY]);
  expect(times()).toEqual([100, 200, 100]);
  expect([0, 1].map(partition => checkpointOf(mirror(), mirror().copies.get('legacy')!, partition))).toEqual([
    200, 100,
  ]);
  take(300, [{ ...LEGACY, reachedMs: 200 }]);
  expect(times()).toEqual([200, 300, 200]);
  take(400);
  expect([...times(), mirror().partial]).toEqual([400, 400, 400, undefined]);
});

test('a stopped partition keeps its time, but not that of the mirror', () => {
  take(200, [{ ...LEGACY, isStopped: true }]);
  expect(times()).toEqual([200, 200, 100]);
});

test('a group that is left out dates every topic, even one that has caught up since', () => {
  take(200, [LEGACY]);
  take(300, [LEGACY], ['billing']);
  expect(times()).toEqual([100, 200, 100]);
  take(400, [], ['billing']);
  expect(times()).toEqual([100, 100, 100]);
});

test('a late checkpoint does not take back what a later one has left out', () => {
  send(false, 300, [LEGACY]);
  send(true, 200);
  expect(mirror().copies.get('legacy')!.leftOut).toEqual({ timeMs: 100, partitions: [1] });
});

test('no checkpoint may leave out a partition once the promotion has begun', () => {
  store([definition('promoting')]);
  expect(() => send(false, 200, [LEGACY])).toThrow('is being promoted');
});

test('any number of partitions and groups fits into the records', () => {
  const partitions = Array.from({ length: 10_000 }, (_, index) => index);
  take(
    200,
    [{ ...LEGACY, partitions }],
    partitions.map(index => '\0'.repeat(index)),
  );
  expect(checkpointOf(mirror(), mirror().copies.get('legacy')!, 9_999)).toBe(100);
  for (const value of [mirror().partial, mirror().copies.get('legacy')])
    expect(JSON.stringify(value).length).toBeLessThan(30_000);
});
