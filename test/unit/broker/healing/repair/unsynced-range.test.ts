import { expect, test } from 'vitest';
import { THIS_BROKER } from '../../../../../src/broker/healing/repair/repair-attempt.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, openManager, readAll, TP } from '../../log/log-fixture.ts';
import { PATIENCE_MS, Replica } from './repair-fixture.ts';

const BATCHES = Array.from({ length: 10 }, (_, index) => batchOf({ text: `v${index}` }));
const SIZE = BATCHES[0]!.length;
const AWAY = { name: 'broker 3', read: () => Promise.reject(new Error('it is not running')) };

/** A replica with `count` uncommitted batches, of which a power failure has left zeros in [`from`, `to`). */
async function torn(count: number, from = 0, to = 0, laterEpochFrom = count): Promise<Replica> {
  const before = await Replica.open();
  before.append(BATCHES.slice(0, laterEpochFrom));
  if (laterEpochFrom < count) before.append(BATCHES.slice(laterEpochFrom, count), 1);
  const { path } = before.placeOf(0);
  return before.restart('kill', () =>
    before.runtime.disk.corrupt(path, from * SIZE, Buffer.alloc((to - from) * SIZE)),
  );
}

const stateOf = ({ log }: Replica) => [log.logEndOffset, log.corruption.unsyncedFrom];

test('an unsynced range is filled from uncommitted records', async () => {
  const [own, other] = await Promise.all([torn(10, 3, 6), torn(8, 1, 2)]);
  await own.repairFrom(other.source);
  expect([...stateOf(own), own.bytes]).toEqual([10, undefined, (await torn(10)).bytes]);
});

test('the log is truncated at the first offset that every source lacks, and the rest is set aside', async () => {
  const [own, other] = await Promise.all([torn(10, 3, 6), torn(10, 5, 7)]);
  const rest = own.bytes.subarray(6 * SIZE);
  await own.repairFrom(other.source);
  expect(stateOf(own)).toEqual([5, undefined]);
  expect(own.runtime.disk.contentOf(own.filesLike(/aside-5-/)[0]!).includes(rest)).toBe(true);
  own.append([batchOf()], 1);
  expect(await readAll((await own.restart('kill')).log)).toHaveLength(6);
});

test.each([
  ['a leader', THIS_BROKER, 10, /\/lost-3-/],
  ['a leader', THIS_BROKER, 6, /\/aside-3-/],
  ['a follower', 'broker 2', 10, /\/lost-3-/],
])(
  '%s (%s) with the high watermark %i sets what no source has aside as %s',
  async (_, leader, committed, name) => {
    const [own, other] = await Promise.all([torn(10, 3, 6), torn(3)]);
    own.leader = leader;
    own.log.updateHighWatermark(committed);
    await own.repairFrom(other.source);
    expect(own.filesLike(/\.bytes$/)).toEqual([expect.stringMatching(name)]);
  },
);

test.each([
  ['valid batches behind a hole', 6, /\/lost-3-/],
  ['a torn end', 10, /\/aside-3-/],
])('an only copy sets %s aside at startup', async (_, holeEnd, name) => {
  const before = await Replica.open();
  before.append(BATCHES);
  const { path } = before.placeOf(0);
  const tear = () => before.runtime.disk.corrupt(path, 3 * SIZE, Buffer.alloc((holeEnd - 3) * SIZE, 0xff));
  const own = await before.restart('kill', tear, undefined, { hasCopies: () => false });
  expect([own.log.logEndOffset, own.filesLike(/\.bytes$/)]).toEqual([3, [expect.stringMatching(name)]]);
});

test('records of a former leader do not fill a range in which the next epoch began', async () => {
  const [own, former, other] = await Promise.all([torn(10, 3, 6, 4), torn(8), torn(10, 0, 0, 4)]);
  await own.repairFrom({ ...former.source, name: 'broker 3' }, other.source);
  expect([own.bytes, own.log.epochEntries]).toEqual([other.bytes, other.log.epochEntries]);
});

test('committed records of a former leader fill the start of such a range', async () => {
  const [own, former] = await Promise.all([torn(10, 3, 6, 4), torn(5)]);
  former.log.updateHighWatermark(4);
  await own.repairFrom(former.source, AWAY);
  expect(stateOf(own)).toEqual([10, 4]);
});

test.each([4, 5])(
  'a source that ends inside the range keeps its records, if an epoch begins at %i',
  async from => {
    for (const others of [[], [AWAY]]) {
      const [own, short] = await Promise.all([torn(10, 3, 6, from), torn(5, 0, 0, from)]);
      await own.repairFrom(short.source, ...others);
      await own.pass(2 * PATIENCE_MS);
      expect([own.bytes, own.log.epochEntries]).toEqual([short.bytes, short.log.epochEntries]);
    }
  },
);

test('a follower keeps the records behind a range while its leader waits for that range too', async () => {
  const [own, leader] = await Promise.all([torn(10, 3, 4), torn(10, 3, 8)]);
  own.leader = leader.source.name;
  await own.repairFrom(AWAY, leader.source);
  expect(stateOf(own)).toEqual([10, 3]);
});

test('an unavailable source is waited for, and the time counts only while there is a leader', async () => {
  const own = await torn(10, 3, 6);
  own.leader = undefined;
  await own.repairFrom(AWAY);
  await own.pass(2 * PATIENCE_MS);
  own.leader = THIS_BROKER;
  await own.pass(PATIENCE_MS / 2);
  expect(stateOf(own)).toEqual([10, 3]);
  await own.pass(PATIENCE_MS);
  expect(stateOf(own)).toEqual([3, undefined]);
});

test('the wait is not reported as blocked, and ends when the topic allows unclean elections', async () => {
  const own = await torn(10, 3, 6);
  own.leader = undefined;
  await own.repairFrom(AWAY);
  await own.pass(3 * PATIENCE_MS);
  expect(own.open).toMatchObject([{ state: 'working' }]);
  own.leader = THIS_BROKER;
  own.log.updateConfig({ ...own.log.config, uncleanLeaderElection: true });
  await own.pass(2_000);
  expect(stateOf(own)).toEqual([3, undefined]);
});

test('a follower waits for nobody else if its leader lacks the range', async () => {
  const [own, leader] = await Promise.all([torn(10, 3, 6), torn(2)]);
  own.leader = leader.source.name;
  await own.repairFrom(AWAY, leader.source);
  expect(stateOf(own)).toEqual([3, undefined]);
});

test('a leader without room for a copy keeps its log, until the operator follows the advice', async () => {
  const [own, other] = await Promise.all([torn(10, 3, 6), torn(10)]);
  own.runtime.disk.fault = (operation, path) =>
    operation === 'write' && path.endsWith('.repair.deleted') ? { code: 'ENOSPC' } : undefined;
  await own.repairFrom(other.source);
  await own.pass(3 * PATIENCE_MS);
  expect(stateOf(own)).toEqual([10, 3]);
  expect(own.open[0]!.advice).toContain('healing.repair.enable=false');
  own.isEnabled = false;
  await own.pass(2_000);
  expect(stateOf(own)).toEqual([3, undefined]);
});

function refuseWrites({ runtime }: Replica, name: string): void {
  runtime.disk.fault = (operation, path) =>
    operation === 'write' && path.includes(name) ? { code: 'ENOSPC' } : undefined;
}

test('a truncation waits until the disk has room for the valid batches', async () => {
  const own = await torn(10, 3, 6);
  refuseWrites(own, '.bytes');
  await own.repairFrom();
  expect([...stateOf(own), own.reasons]).toEqual([10, 3, expect.stringContaining('free bytes')]);
  own.runtime.disk.fault = undefined;
  await own.pass(2_000);
  expect([...stateOf(own), own.filesLike(/\.bytes$/).length]).toEqual([3, undefined, 1]);
});

test.each([
  ['truncates a torn tail', [9], 9],
  ['leaves a log with valid batches behind a hole unopened', [3], undefined],
  ['finds a valid batch between two torn ones', [7, 9], undefined],
])('a startup on a full disk %s', async (_, offsets, end) => {
  const own = await torn(10);
  const [{ disk }, { path }] = [own.runtime, own.placeOf(0)];
  own.runtime.die();
  disk.crash('keep');
  for (const offset of offsets) disk.corrupt(path, offset * SIZE, Buffer.alloc(20));
  disk.capacityBytes = 0;
  const manager = await openManager(new ManualRuntime({ disk }));
  expect([manager.getLog(TP)?.logEndOffset, own.bytes.length]).toEqual([end, (end ?? 10) * SIZE]);
});

test('a read error costs the bytes that are set aside only its block', async () => {
  const before = await Replica.open({ segmentBytes: 1e6 });
  before.append([...BATCHES, batchOf({ valueBytes: 10_000 })]);
  const own = await before.restart('kill', () => before.flip(3));
  const rest = own.bytes.subarray(3 * SIZE);
  own.runtime.disk.fault = (operation, _, bytes) =>
    operation === 'read' && bytes === rest.length ? { code: 'EIO' } : undefined;
  await own.repairFrom();
  expect(own.filesLike(/\.bytes$/).map(path => own.runtime.disk.contentOf(path))).toEqual([rest]);
});

test('a range stays unsynced through a flush while the manifest cannot be written', async () => {
  const before = await torn(10);
  const own = await before.restart('kill', () => {
    before.flip(3);
    refuseWrites(before, 'manifest');
  });
  await own.until(own.log.flush());
  await own.runtime.pass(60_000);
  expect(stateOf(await own.restart('kill'))).toEqual([10, 3]);
});

test('torn bytes of deleted records raise no alert', async () => {
  const before = await Replica.open();
  before.append(BATCHES);
  before.log.maybeIncrementLogStartOffset(6, 'DeleteRecords');
  await before.until(before.opened.manager.checkpointStartOffsets(new Set([before.log.logDirectory])));
  const { path } = before.placeOf(0);
  const own = await before.restart('kill', () =>
    before.runtime.disk.corrupt(path, 2 * SIZE, Buffer.alloc(SIZE)),
  );
  await own.repairFrom();
  expect([...stateOf(own), own.log.corruption.all]).toEqual([10, undefined, []]);
  expect(Object.fromEntries(own.healing.counts)).toMatchObject({
    damage: { routine: 1, faults: 0 },
    repair: { routine: 1, faults: 0 },
  });
});

test('a truncation below the log start in the manifest lowers it', async () => {
  const before = await Replica.open();
  before.append(BATCHES);
  before.log.maybeIncrementLogStartOffset(6, 'DeleteRecords');
  await before.until(before.log.checkpoints.manifest.recordStart());
  const own = await before.restart('kill');
  expect(own.log.logStartOffset).toBe(6);
  own.log.truncateFullyAndStartAt(2);
  await own.pass(100);
  own.append(BATCHES.slice(0, 6), 1);
  const { log } = await own.restart('kill');
  expect([log.logStartOffset, log.logEndOffset]).toEqual([2, 8]);
});
