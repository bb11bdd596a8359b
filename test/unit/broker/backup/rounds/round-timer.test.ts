import { beforeEach, expect, test } from 'vitest';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { emptyPartitionChange } from '../../../../../src/broker/metadata/image/partition-registration.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { imageOf, ledBy, TOPIC_ID, TOPIC_RECORD } from '../backup-samples.ts';
import { BackupSite } from '../writer-fixture.ts';

let site: BackupSite;

beforeEach(() => {
  site = new BackupSite();
});

function changeOf(before: MetadataRecord[], record: MetadataRecord) {
  const delta = new MetadataDelta(imageOf([TOPIC_RECORD, ...before]));
  delta.replay(record);
  return delta.topics;
}

/** The change that moves partition 0 from one leader to another. */
function election(from: number, to: number) {
  const change = { ...emptyPartitionChange(TOPIC_ID, 0), leader: to, replicas: [1, 2], isr: [1, 2] };
  return changeOf([ledBy(from)], metadataRecord('PartitionChangeRecord', change));
}

/** The seconds after `startMs` at which the rounds with a manifest have begun. */
function roundsSince(startMs: number): number[] {
  const times = site.store.keys(site.folder.manifestKey('')).map(key => Number(key.split('-').at(-1)));
  return times.map(ms => (ms - startMs) / 1000).sort((a, b) => a - b);
}

test('a partition is backed up although its leaders never have it at a regular round', async () => {
  const [first, second] = [(await site.replica()).lead(0), await site.replica()];
  const brokers = [site.start(1, [first]), site.start(2, [second])];
  first.isLeader = false;
  await site.pass(10, 1);
  for (const [turn, replica] of [first, second, first, second].entries()) {
    const [index, other] = [turn % 2, turn % 2 === 0 ? second : first];
    if (turn > 0) replica.copy(other, Number(replica.log.logEndOffset));
    replica.lead(turn + 1).write([`${turn}`]);
    brokers[index]!.writer.onMetadataUpdate(election(2 - index, index + 1));
    await site.pass(3, 1);
    expect(await site.restored()).toEqual(['0', '1', '2', '3'].slice(0, turn + 1));
    replica.isLeader = false;
    await site.pass(8, 1);
  }
});

test('elections start at most six rounds in an interval, and the regular ones follow', async () => {
  const startMs = site.runtime.clock.wallMs();
  const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
  for (let second = 0; second < 18; second++) {
    await site.pass(1, 1);
    writer.onMetadataUpdate(election(2, 1));
  }
  await site.pass(70, 1);
  expect(roundsSince(startMs)).toEqual([0, 5, 10, 15, 20, 50, 80]);
});

test.for([
  ['a new partition', () => changeOf([], ledBy(1))],
  ['a new epoch of the same leader', () => election(1, 1)],
  ['the election of another broker', () => election(1, 2)],
] as const)('%s starts no round', async ([, change]) => {
  const startMs = site.runtime.clock.wallMs();
  const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
  await site.pass(10, 1);
  writer.onMetadataUpdate(change());
  await site.pass(25, 1);
  expect(roundsSince(startMs)).toEqual([0, 30]);
});

test('an election during a round starts one more round, after its end', async () => {
  const startMs = site.runtime.clock.wallMs();
  const release = site.store.hold(({ operation }) => operation === 'put');
  const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
  await site.pass(2, 1);
  writer.onMetadataUpdate(election(2, 1));
  await site.pass(6, 1);
  release();
  await site.runtime.settle();
  await site.pass(20, 1);
  expect(roundsSince(startMs)).toEqual([0, 8]);
});

test('an incomplete round is repeated early, for one interval after the election', async () => {
  const startMs = site.runtime.clock.wallMs();
  const broker = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
  await site.pass(10, 1);
  broker.hasSession = false;
  broker.writer.onMetadataUpdate(election(2, 1));
  await site.pass(65, 1);
  expect(roundsSince(startMs)).toEqual([0, 11, 16, 21, 26, 31, 36, 41, 71]);
});

test('a broker that is stopping starts no early round', async () => {
  const startMs = site.runtime.clock.wallMs();
  const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
  await site.pass(10, 1);
  writer.beginStop();
  writer.onMetadataUpdate(election(2, 1));
  await site.pass(40, 1);
  expect(roundsSince(startMs)).toEqual([0]);
});
