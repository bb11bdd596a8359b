import { describe, expect, test } from 'vitest';
import { AbsentError } from '../../../../../src/broker/healing/repair/repair-source.ts';
import { keyedBatch, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { rangesOf } from '../corruption/corruption-fixture.ts';
import { Replica } from './repair-fixture.ts';

const ONLY = { isOnlyReplica: () => true };
const ABSENT = { name: 'the backup', read: () => Promise.reject(new AbsentError(0, 100)) };

const record = (producerId: number, baseSequence: number) =>
  keyedBatch([['k', 'v']], { producerId, producerEpoch: 0, baseSequence, isTransactional: producerId === 7 });

/** Segments at the offsets 0, 3 and 6. The transactions at 1 and 4 are aborted at the start of the next segment. */
async function filled(): Promise<Replica> {
  const replica = await Replica.open({ segmentMs: Number.MAX_SAFE_INTEGER });
  replica.append([record(8, 0), record(7, 0), record(8, 1)]);
  replica.log.roll();
  replica.append([markerOf(7, 0, false), record(7, 1), record(8, 2)]);
  replica.log.roll();
  replica.append([markerOf(7, 0, false), record(8, 3)]);
  return replica;
}

async function without(files: RegExp, flipped?: number): Promise<Replica> {
  const before = await filled();
  const change = () => {
    if (flipped !== undefined) before.flip(flipped, 65);
    for (const path of before.filesLike(files)) before.runtime.disk.removeFileSync(path);
  };
  return before.restart('stop', change, undefined, ONLY);
}

const committedEnd = ({ log }: Replica) => log.readers.endOfRead(0, 'txnCommitted');

describe.each([
  ['a middle segment', /003\./, undefined, 1],
  ['a middle segment behind a corrupt batch', /003\./, 2, 1],
  ['the newest segment', /006\./, undefined, 4],
  ['the newest segment behind a corrupt batch', /006\./, 5, 4],
])('the loss of %s', (_, files, flipped, undecidedOffset) => {
  test.each(['stop', 'kill'] as const)(
    'stops read_committed until the repair, also over a %s',
    async stop => {
      const [first, other] = await Promise.all([without(files, flipped), filled()]);
      expect(committedEnd(first)).toBe(undecidedOffset);
      await first.pass(200);
      const own = await first.restart(stop, undefined, undefined, ONLY);
      expect(committedEnd(own)).toBe(undecidedOffset);
      await own.repairFrom(other.source);
      expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
    },
  );
});

test.each([/003\./, /003\.|manifest/])(
  'a repair behind a corrupt batch restores aborts without %s',
  async files => {
    const [own, other] = await Promise.all([without(files, 2), filled()]);
    await own.repairFrom(other.source);
    expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
  },
);

test('a transaction that a partial repair brings back is undecided', async () => {
  const [own, other] = await Promise.all([filled(), filled()]);
  const cut = await own.restart('stop', () => {
    own.runtime.disk.setContent(own.placeOf(0).path, Buffer.alloc(0));
    for (const path of own.filesLike(/003\./)) own.runtime.disk.removeFileSync(path);
  });
  other.flip(3, 65);
  await cut.repairFrom(other.source);
  expect([rangesOf(cut.log), committedEnd(cut)]).toEqual([['missing 3..6'], 1]);
  expect(cut.open).toMatchObject([{ evidence: { undecidedOffset: 1 } }]);
});

test.each([
  ['at the end opens its transaction again', /006\./, 4],
  ['in the middle leaves no transaction open', /003\./, 8],
])('the accepted loss of a marker %s, as in Kafka', async (_, files, stable) => {
  const own = await without(files);
  await own.repairFrom(ABSENT);
  expect([rangesOf(own.log), committedEnd(own)]).toEqual([[], stable]);
  expect((await own.restart('kill')).log.lastStableOffset).toBe(stable);
});

test('a retry of a lost batch is recognized before the repair, if the last snapshot is left', async () => {
  const { log } = await without(/006\./);
  log.appendAsLeader(record(8, 3), 0);
  expect(log.stagedEndOffset).toBe(8);
});

test('a repair that replays from a snapshot still recognizes the retry of an earlier batch', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  await before.until(before.log.flush());
  const own = await before.restart('kill', () => {
    before.flip(4, 65);
    const { disk } = before.runtime;
    for (const path of disk.paths())
      if (/snapshot|manifest|recovery-point/.test(path)) disk.removeFileSync(path);
  });
  await own.repairFrom(other.source);
  own.log.appendAsLeader(record(8, 0), 0);
  expect([rangesOf(own.log), own.log.stagedEndOffset]).toEqual([[], 8]);
});

test('the repair of a log without any segment or snapshot restores its producers', async () => {
  const [own, other] = await Promise.all([without(/\/0{10}/), filled()]);
  await own.repairFrom(other.source);
  own.log.appendAsLeader(record(8, 3), 0);
  expect(own.log.stagedEndOffset).toBe(8);
});

test('the repair of an emptied segment restores the producers that a replay has missed', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  const own = await before.restart('stop', () => {
    before.runtime.disk.setContent(before.placeOf(3).path, Buffer.alloc(0));
    for (const path of before.filesLike(/snapshot/)) before.runtime.disk.removeFileSync(path);
  });
  await own.repairFrom(other.source);
  own.log.appendAsLeader(record(8, 2), 0);
  expect(own.log.stagedEndOffset).toBe(8);
});
