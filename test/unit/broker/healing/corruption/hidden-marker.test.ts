import { describe, expect, test } from 'vitest';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { keyedBatch, readCommitted } from '../../log/cleaner/cleaner-fixture.ts';
import { bytesOf, markerOf, readAll } from '../../log/log-fixture.ts';
import { Replica, SCRUBBED } from '../repair/repair-fixture.ts';
import { rangesOf } from './corruption-fixture.ts';

const CONFIG = { segmentBytes: 1e6, segmentMs: Number.MAX_SAFE_INTEGER };
/** The markers are at the offsets 1, 3, 5, 7 and 9. */
const COMMITS = [true, true, false, true, true];

async function filled(): Promise<Replica> {
  const replica = await Replica.open(CONFIG);
  for (const [baseSequence, commits] of COMMITS.entries()) {
    const producer = { producerId: 7, producerEpoch: 0, baseSequence, isTransactional: true };
    replica.append([keyedBatch([['key', `${baseSequence}`]], producer), markerOf(7, 0, commits)]);
  }
  await sync(replica);
  return replica;
}

async function sync(replica: Replica): Promise<void> {
  await replica.until(replica.log.flush());
  await replica.runtime.pass(60_000);
}

async function killedWithCorruption(...offsets: number[]): Promise<Replica> {
  const before = await filled();
  for (const offset of offsets) before.flip(offset, 69, 0x03);
  return before.restart('kill', undefined, CONFIG, SCRUBBED);
}

async function committedFrom({ log }: Replica, offset: number): Promise<unknown[]> {
  const bytes = await bytesOf(log.read(offset, 10_000, 'txnCommitted', true));
  return Array.from(batchesOf(bytes), ({ baseOffset }) => baseOffset);
}

describe.each([
  ['a commit before an abort', 3],
  ['an abort before a commit', 5],
])('a crash with corruption in the marker of %s', (_, marker) => {
  test('cuts nothing, and stops read_committed only at that transaction', async () => {
    const own = await killedWithCorruption(marker);
    expect([own.log.logEndOffset, rangesOf(own.log)]).toEqual([10, [`checksum ${marker}..${marker + 1}`]]);
    expect(await committedFrom(own, 0)).toHaveLength(marker - 1);
    await expect(committedFrom(own, marker - 1)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
    expect(await committedFrom(own, marker + 1)).toHaveLength(9 - marker);
    expect(await bytesOf(own.log.read(marker - 1, 1, 'highWatermark', true))).not.toHaveLength(0);

    await own.repairFrom();
    expect(own.open).toMatchObject([{ evidence: { firstOffset: marker, undecidedOffset: marker - 1 } }]);
  });

  test('keeps the transaction undecided over a clean restart, until a copy is there', async () => {
    const [first, other] = await Promise.all([killedWithCorruption(marker), filled()]);
    const own = await first.restart('stop', undefined, CONFIG, SCRUBBED);
    await expect(committedFrom(own, marker - 1)).rejects.toThrow('may hide the end of the transaction');
    await own.pass(200);
    await expect(committedFrom(own, marker - 1)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
    await own.repairFrom(other.source);
    expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
  });
});

test('a lost transaction index is not rebuilt from a corrupt marker', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  const own = await before.restart(
    'stop',
    () => before.runtime.disk.removeFileSync(before.filesLike(/txnindex$/)[0]!),
    CONFIG,
  );
  // The abort now reads as a commit.
  own.flip(5, 69, 0x01);
  for (const code of [Errors.KAFKA_STORAGE_ERROR, Errors.KAFKA_STORAGE_ERROR, Errors.CORRUPT_MESSAGE]) {
    await expect(committedFrom(own, 4)).rejects.toMatchObject({ code });
    await own.pass(2_000);
  }
  await own.repairFrom(other.source);
  expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
});

test('a marker with a corrupt length stays undecided when a clean start finds it again', async () => {
  const [before, other] = await Promise.all([filled(), filled()]);
  before.flip(5, 9, 0x03);
  const first = await before.restart('kill', undefined, CONFIG, SCRUBBED);
  const own = await first.restart('stop', undefined, CONFIG, SCRUBBED);
  await own.pass(200);
  await expect(committedFrom(own, 4)).rejects.toThrow('transaction');
  await own.repairFrom(other.source);
  expect(await readCommitted(own.log)).toEqual(await readCommitted(other.log));
});

test('three killed replicas with corruption in three markers all end whole', async () => {
  const whole = await filled();
  const replicas = await Promise.all([1, 3, 5].map(marker => killedWithCorruption(marker)));
  for (const own of replicas) {
    await own.repairFrom(...replicas.filter(each => each !== own).map(({ source }) => source));
    expect(own.bytes).toEqual(whole.bytes);
    expect(await readCommitted(own.log)).toEqual(await readCommitted(whole.log));
  }
});

test('a repaired record stays undecided while its marker is corrupt', async () => {
  const [own, other] = await Promise.all([killedWithCorruption(2, 5), killedWithCorruption(5)]);
  await own.repairFrom(other.source);
  expect(rangesOf(own.log)).toEqual(['checksum 5..6']);
  await expect(committedFrom(own, 4)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
});

test('a truncation over a corrupt marker gives read_committed no aborted record', async () => {
  const own = await filled();
  own.flip(5, 69, 0x01);
  own.log.truncateTo(9);
  await expect(committedFrom(own, 4)).rejects.toThrow('transaction');
});

test('the deletion of the records up to the lost marker ends the corruption', async () => {
  const own = await killedWithCorruption(5);
  own.log.maybeIncrementLogStartOffset(6, 'DeleteRecords');
  await own.repairFrom();
  expect([rangesOf(own.log), (await readAll(own.log)).length]).toEqual([[], 4]);
  expect(await readCommitted(own.log)).toMatchObject([{ value: '3' }, { value: '4' }]);
});

test('a crash does not reopen a transaction whose lost marker was given up', async () => {
  const before = await filled();
  before.append([keyedBatch([['key', 'plain']])]);
  await sync(before);
  before.flip(9, 69, 0x03);
  const own = await before.restart('kill');
  own.log.maybeIncrementLogStartOffset(10, 'DeleteRecords');
  await own.repairFrom();
  expect((await own.restart('kill')).log.producerState.firstUndecidedOffset).toBeUndefined();
});

test('a log start beyond the segment of a lost marker leaves no transaction open', async () => {
  const before = await filled();
  before.append([keyedBatch([['key', 'plain']])]);
  await sync(before);
  before.flip(9, 69, 0x03);
  const own = await before.restart('kill');
  own.log.roll();
  own.append([keyedBatch([['key', 'deleted']]), keyedBatch([['key', 'kept']])]);
  own.log.maybeIncrementLogStartOffset(12, 'the log start of the leader');
  expect(own.log.lastStableOffset).toBe(12);
  await own.repairFrom();
  expect(await readCommitted(own.log)).toMatchObject([{ value: 'kept' }]);
  const again = await own.restart('kill');
  expect(again.log.producerState.firstUndecidedOffset).toBeUndefined();
});

/** The last commit marker is corrupt, and its segment is due. One record follows, at offset 11. */
async function withExpiredMarker(options: Parameters<Replica['restart']>[3] = {}): Promise<Replica> {
  const before = await filled();
  before.append([keyedBatch([['key', 'plain']])]);
  await sync(before);
  before.flip(9, 69, 0x03);
  const own = await before.restart('kill', undefined, undefined, options);
  own.log.roll();
  own.append([keyedBatch([['key', 'kept']])]);
  own.log.updateConfig({ ...own.log.config, retentionBytes: 1 });
  return own;
}

test('retention removes the segment of a lost marker, and leaves no transaction open', async () => {
  const own = await withExpiredMarker();
  const { log } = own;
  expect([log.deleteOldSegments(), log.logStartOffset]).toEqual([0, 11]);
  await own.repairFrom();
  expect([log.deleteOldSegments(), log.lastStableOffset]).toEqual([1, 12]);
  expect((await own.restart('kill')).log.producerState.firstUndecidedOffset).toBeUndefined();
});

test('retention without repairs warns of the open transaction, whose abort hides no later record', async () => {
  const own = await withExpiredMarker({ mayRepair: () => false });
  const { log } = own;
  expect([log.deleteOldSegments(), log.lastStableOffset]).toEqual([1, 11]);
  expect(own.logger.messages('warn').join()).toContain('odradek txn abort');
  expect(log.producerState.activeProducers.get(7)?.currentTxnFirstOffset).toBe(8);
  own.append([markerOf(7, 0, false)]);
  expect(await readCommitted(log)).toMatchObject([{ value: 'kept' }]);
});

test('known corruption that a truncation has replayed stays undecided over a crash', async () => {
  const before = await (await filled()).restart('stop', undefined, CONFIG, SCRUBBED);
  before.flip(5, 69, 0x03);
  await before.scrub();
  await before.pass(200);
  before.log.truncateTo(9);
  await before.pass(200);
  expect(`${before.runtime.disk.contentOf('/data/orders-0/.manifest.deleted')}`).toContain(
    '"start","undecidedOffset":4',
  );
});

test('a transaction stays undecided if an earlier release has listed it in scrub-checkpoint', async () => {
  const first = await killedWithCorruption(5);
  const asEarlier = () => {
    first.runtime.disk.removeFileSync('/data/orders-0/.manifest.deleted');
    first.runtime.disk.setContent('/data/scrub-checkpoint', Buffer.from('0\nsuspect orders-0 0 start 4\n'));
  };
  const upgraded = await first.restart('stop', asEarlier, CONFIG, SCRUBBED);
  const own = await upgraded.restart('stop', undefined, CONFIG, SCRUBBED);
  await expect(committedFrom(own, 4)).rejects.toThrow('transaction');
});
