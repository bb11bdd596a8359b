import { describe, expect, test } from 'vitest';
import { batchOf, closeManager, markerOf, openLog, readAll } from '../log-fixture.ts';
import { afterKill, FIRST_FILE, filledLog, finished, flip, rangesOf } from './damage-fixture.ts';

const cutsOf = ({ entries }: { entries: { message: string; fields: object }[] }) =>
  entries.filter(({ message }) => message.includes('has cut committed')).map(({ fields }) => fields);

describe('a recovery', () => {
  test.each([
    ['checksum', 5, 70, 0],
    ['checksum', 5, 26, 3],
    ['checksum', 5, 18, 6],
    ['offset', 5, 7, 5],
    ['offset', 5, 7, 1],
    ['framing', 5, 11, 2],
    ['framing', 5, 16, 1],
    ['checksum', 7, 26, 3],
    ['framing', 7, 9, 0],
  ])('keeps committed records around a flipped bit (%s, batch %i, byte %i)', async (kind, slot, at, bit) => {
    const filled = await filledLog(8);
    flip(filled.runtime, slot * filled.size + at, bit);
    let opened = await afterKill(filled);
    for (let starts = 0; starts < 2; starts++, opened = await afterKill(opened)) {
      const { log } = opened;
      expect([log.logEndOffset, log.sizeInBytes]).toEqual([16, 8 * filled.size]);
      expect(rangesOf(log)).toEqual([`${kind} ${slot * 2}..${slot * 2 + 2}`]);
      expect(await readAll(log, slot * 2 + 2)).toHaveLength(14 - slot * 2);
    }
  });

  test('cuts a bad batch above the high watermark without an alarm', async () => {
    const filled = await filledLog(8);
    filled.log.updateHighWatermark(10);
    flip(filled.runtime, 5 * filled.size + 70);
    const { log, logger } = await afterKill(filled);
    expect([log.logEndOffset, log.damage.all, cutsOf(logger)]).toEqual([10, [], []]);
  });

  test('cuts at a sector that was never written, and names the committed offsets', async () => {
    const filled = await filledLog(8, 500);
    filled.runtime.disk.damage(FIRST_FILE, 2560, Buffer.alloc(512));
    const { log, logger } = await afterKill(filled);
    expect(log.logEndOffset).toBe(4);
    expect(cutsOf(logger)).toMatchObject([{ firstOffset: '4', lastOffset: '15' }]);
  });

  test('keeps such a sector if it was synced', async () => {
    const filled = await filledLog(8, 500);
    await closeManager(filled);
    const again = await openLog({}, filled.runtime);
    filled.runtime.disk.damage(FIRST_FILE, 2560, Buffer.alloc(512));
    const { log } = await afterKill(again);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([16, ['checksum 4..6']]);
  });

  test('after a clean stop keeps the batches behind a damaged length near the end', async () => {
    const filled = await filledLog(8);
    await closeManager(filled);
    flip(filled.runtime, 5 * filled.size + 11, 2);
    const { log } = await openLog({}, filled.runtime);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([16, ['framing 10..12']]);
  });

  test.each([
    ['still aborts the transaction if one bit of its marker is flipped', 1, 11],
    ['cuts at a marker that cannot be told, so that its transaction is not taken for committed', 2, 9],
  ])('%s', async (_, flips, endOffset) => {
    const filled = await filledLog(4);
    const { log: before, runtime } = filled;
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    before.appendAsLeader(batchOf(producer), 1);
    before.roll();
    before.appendAsLeader(markerOf(7, 0, false), 1, { origin: 'coordinator' });
    before.appendAsLeader(batchOf(), 1);
    await finished(runtime, before.flush());
    before.updateHighWatermark(11);
    for (let bit = 0; bit < flips; bit++) flip(runtime, 69, bit, before.segments.active.log.path);
    const { log } = await afterKill(filled);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([endOffset, flips === 1 ? ['checksum 9..10'] : []]);
    expect(log.collectAbortedTxns(0, 11)).toHaveLength(flips === 1 ? 1 : 0);
  });

  test('learns no leader epoch from a batch that the next ones contradict', async () => {
    const filled = await filledLog(8);
    flip(filled.runtime, 2 * filled.size + 13);
    const { log } = await afterKill(filled);
    expect(log.epochEntries).toEqual([
      { epoch: 1, startOffset: 0 },
      { epoch: 4, startOffset: 8 },
    ]);
  });
});
