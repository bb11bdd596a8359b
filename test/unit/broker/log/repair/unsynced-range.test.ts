import { expect, test } from 'vitest';
import { THIS_BROKER } from '../../../../../src/broker/log/repair/repair-attempt.ts';
import { batchOf, readAll } from '../log-fixture.ts';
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
    before.runtime.disk.damage(path, from * SIZE, Buffer.alloc((to - from) * SIZE)),
  );
}

const stateOf = ({ log }: Replica) => [log.logEndOffset, log.damage.unsyncedFrom];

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
  expect(own.runtime.disk.contentOf(own.filesLike(/set-aside-5-/)[0]!).includes(rest)).toBe(true);
  own.append([batchOf()], 1);
  expect(await readAll((await own.restart('kill')).log)).toHaveLength(6);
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
