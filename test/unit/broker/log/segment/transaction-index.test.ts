import { expect, test } from 'vitest';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import type { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { COMPACT, keyedBatch, lastOf, readCommitted } from '../cleaner/cleaner-fixture.ts';
import { markerOf } from '../log-fixture.ts';
import { Replica } from '../../healing/repair/repair-fixture.ts';

/** Two producers whose transactions overlap, and reach from one segment into the next. Every other one is aborted. */
async function filled(config: Partial<LogConfig> = {}): Promise<Replica> {
  const replica = await Replica.open(config);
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
    disk.corrupt(path, position, Buffer.of(value));
const CHANGES: [string, Change][] = [
  ['is deleted', (disk, path) => disk.removeFileSync(path)],
  ['is cut between two entries', (disk, path) => disk.openSync(path, 'write').truncateSync(34)],
  ['has another producer', set(9, 6)],
  ['has a first offset that is too high', set(17, 17)],
  ['has a first offset that is too low', set(17, 10)],
  ['has the offset of another batch for its marker', set(3 * 34 + 25, 99)],
  ['has a last stable offset that is too high', set(33, 99)],
];

test.each(CHANGES)('a transaction index that %s is rebuilt by its reader', async (_, change) => {
  const before = await filled();
  const answers = await readCommitted(before.log);
  const path = before.filesLike(/txnindex$/)[1]!;
  const own = await before.restart('stop', () => change(before.runtime.disk, path));
  expect(await readCommitted(own.log)).toEqual(answers);
});

test('an index that is deleted while it is not in memory is rebuilt by its reader', async () => {
  const before = await filled();
  const answers = await readCommitted(before.log);
  const own = await before.restart('stop');
  own.runtime.disk.removeFileSync(own.filesLike(/txnindex$/)[0]!);
  expect(await readCommitted(own.log)).toEqual(answers);
});

test('the cleaner does not let aborted records replace committed ones because an index is gone', async () => {
  const before = await filled(COMPACT);
  const answers = lastOf(await readCommitted(before.log));
  const own = await before.restart('stop', () => {
    for (const path of before.filesLike(/txnindex$/)) before.runtime.disk.removeFileSync(path);
  });
  own.opened.manager.startCleanup();
  await own.pass(60_000);
  expect(own.log.compaction.cleanerCheckpoint).toBe(30);
  expect(lastOf(await readCommitted(own.log))).toEqual(answers);
});
