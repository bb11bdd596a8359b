import { describe, expect, test } from 'vitest';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import type { MemoryDisk } from '../../../../support/memory-disk.ts';
import { COMPACT, keyedBatch, lastOf, readCommitted } from '../cleaner/cleaner-fixture.ts';
import { LOG_DIR, markerOf } from '../log-fixture.ts';
import { Replica, SCRUBBED } from '../../log-features/repair/repair-fixture.ts';

/** Two producers whose transactions overlap, and reach from one segment into the next. Every other one is aborted. */
async function filled(config: Partial<LogConfig> = {}): Promise<Replica> {
  const replica = await Replica.open(config, undefined, SCRUBBED);
  for (let round = 0; round < 6; round++) {
    const write = (producerId: number) =>
      keyedBatch([[`k${producerId}`, `round ${round}`]], {
        producerId,
        producerEpoch: 0,
        baseSequence: round,
        isTransactional: true,
      });
    replica.append([write(7), write(8)]);
    if (round % 4 === 3) replica.log.roll();
    replica.append([markerOf(7, 0, round % 2 === 0), markerOf(8, 0, round % 2 === 0), markerOf(9, 0, false)]);
  }
  replica.log.roll();
  await replica.until(replica.log.flush());
  return replica;
}

type Change = (disk: MemoryDisk, path: string) => void;
const set =
  (position: number, value: number): Change =>
  (disk, path) =>
    disk.damage(path, position, Buffer.of(value));
const CHANGES: [string, Change][] = [
  ['is deleted', (disk, path) => disk.removeFileSync(path)],
  ['is cut between two entries', (disk, path) => disk.openSync(path, 'write').truncateSync(34)],
  ['has another producer', set(9, 6)],
  ['has a first offset that is too high', set(17, 17)],
  ['has a first offset that is too low', set(17, 10)],
  ['has the offset of another batch for its marker', set(3 * 34 + 25, 99)],
  ['has a last stable offset that is too high', set(33, 99)],
];

describe.each(['runs', 'is stopped'])('while the broker %s, a transaction index that', state => {
  test.each(CHANGES)('%s is rebuilt by the background check', async (_, change) => {
    let own = await filled();
    const path = own.filesLike(/txnindex$/)[1]!;
    const { disk } = own.runtime;
    const content = Buffer.from(disk.contentOf(path));
    const answers = await readCommitted(own.log);
    if (state === 'runs') change(disk, path);
    else own = await own.restart('stop', () => change(disk, path), {}, SCRUBBED);
    await own.scrubInBackground();
    expect(await readCommitted(own.log)).toEqual(answers);
    expect(own.acts('repair')).toMatchObject([{ topic: 'orders', path }]);
    disk.crash('lose');
    expect(disk.contentOf(path)).toEqual(content);
  });
});

test('a pass that continues in the middle of a log knows the open transactions', async () => {
  const before = await filled();
  const { disk } = before.runtime;
  const path = before.filesLike(/txnindex$/)[1]!;
  const content = Buffer.from(disk.contentOf(path));
  const change = () => {
    disk.removeFileSync(path);
    disk.setContent(`${LOG_DIR}/scrub-checkpoint`, Buffer.from('0\nstarted 1\nnext orders-0 17\n'));
  };
  await (await before.restart('stop', change, {}, SCRUBBED)).scrubInBackground();
  expect(disk.contentOf(path)).toEqual(content);
});

test('an index that is deleted while it is not in memory is rebuilt by its reader', async () => {
  const before = await filled();
  const answers = await readCommitted(before.log);
  const own = await before.restart('stop');
  own.runtime.disk.removeFileSync(own.filesLike(/txnindex$/)[0]!);
  expect(await readCommitted(own.log)).toEqual(answers);
});

test.each([0, 7, 17])('sound indexes are left alone, in a log that starts at offset %i', async start => {
  const own = await filled();
  own.log.maybeIncrementLogStartOffset(start, 'test');
  own.log.deleteOldSegments();
  await own.scrubInBackground();
  expect(own.acts('repair')).toEqual([]);
});

test.each([1, 2, 3])('sound indexes are left alone after %i cleanings', async cleanings => {
  const before = await filled(COMPACT);
  before.opened.manager.startCleanup();
  for (let round = 0; round < cleanings; round++) {
    before.append([keyedBatch([['end', 'x']])]);
    before.log.roll();
    await before.runtime.pass(70_000);
    await before.runtime.pass(2_000);
  }
  const forget = () => before.runtime.disk.removeFileSync(`${LOG_DIR}/scrub-checkpoint`);
  const own = await before.restart('stop', forget, COMPACT, SCRUBBED);
  await own.scrubInBackground();
  expect([...before.acts('repair'), ...own.acts('repair')]).toEqual([]);
});

test('the cleaner does not let aborted records replace committed ones because an index is gone', async () => {
  const before = await filled(COMPACT);
  const answers = lastOf(await readCommitted(before.log));
  const own = await before.restart('stop', () => {
    for (const path of before.filesLike(/txnindex$/)) before.runtime.disk.removeFileSync(path);
  });
  own.opened.manager.startCleanup();
  await own.pass(60_000);
  expect(own.log.local.cleanerCheckpoint).toBe(30);
  expect(lastOf(await readCommitted(own.log))).toEqual(answers);
});

test('while repairs are switched off, a wrong index is logged once and its log is not compacted', async () => {
  const before = await filled(COMPACT);
  const answers = lastOf(await readCommitted(before.log));
  let mayRepair = false;
  const remove = () => {
    for (const path of before.filesLike(/txnindex$/)) before.runtime.disk.removeFileSync(path);
  };
  const own = await before.restart('stop', remove, COMPACT, { mayRepair: () => mayRepair });
  own.opened.manager.startCleanup();
  await own.pass(200_000);
  expect([own.log.local.cleanerCheckpoint ?? 0, own.filesLike(/txnindex$/), own.acts('repair')]).toEqual([
    0,
    [],
    [],
  ]);
  expect(own.acts('damage')).toHaveLength(1);
  mayRepair = true;
  await own.pass(200_000);
  expect(own.log.local.cleanerCheckpoint).toBe(30);
  expect(lastOf(await readCommitted(own.log))).toEqual(answers);
});

test('an entry does not grow over committed records whose marker is lost', async () => {
  const before = await Replica.open(COMPACT);
  const write = (baseSequence: number) =>
    keyedBatch([['a', '1']], { producerId: 7, producerEpoch: 0, baseSequence, isTransactional: true });
  for (const batches of [[write(0)], [markerOf(7, 0, true)], [write(1), markerOf(7, 0, false)]]) {
    before.append(batches);
    before.log.roll();
  }
  const lose = () => before.runtime.disk.removeFileSync(before.filesLike(/001\.log/)[0]!);
  const own = await before.restart('stop', lose, COMPACT, SCRUBBED);
  await own.scrubInBackground();
  expect(await own.log.queries.collectAbortedTxns(0, 4)).toMatchObject([{ firstOffset: 2, lastOffset: 3 }]);
});
