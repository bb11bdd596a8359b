import { describe, expect, test } from 'vitest';
import { checkerOf } from '../../../../../src/broker/healing/corruption/log-checker.ts';
import { COMPACT } from '../../log/cleaner/cleaner-fixture.ts';
import {
  batchOf,
  closeManager,
  DIRECTORY,
  LOG_CONFIG,
  LOG_DIR,
  markerOf,
  openLog,
  readAll,
} from '../../log/log-fixture.ts';
import {
  afterKill,
  FIRST_FILE,
  filledLog,
  finished,
  flip,
  pass,
  REPLICATED,
  rangesOf,
} from './corruption-fixture.ts';

const cutsOf = ({ entries }: { entries: { message: string; fields: object }[] }) =>
  entries.filter(({ message }) => message.includes('has cut committed')).map(({ fields }) => fields);

const ALONE = { hasCopies: () => false };

describe('a recovery', () => {
  test.each([
    ['checksum', 5, 70, 0],
    ['checksum', 5, 26, 3],
    ['checksum', 5, 18, 6],
    ['offset', 5, 7, 5],
    ['offset', 5, 7, 1],
    ['framing', 5, 11, 2],
    ['framing', 4, 16, 1],
    ['offset', 6, 7, 0],
    ['offset', 6, 7, 5],
    ['offset', 7, 7, 0],
    ['offset', 7, 7, 5],
    ['offset', 7, 3, 0],
    ['offset', 7, 0, 6],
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

  test.each([26, 9])('sets aside an unsynced last batch with a flipped bit in byte %i', async at => {
    const filled = await filledLog(8);
    flip(filled.runtime, 7 * filled.size + at);
    const tail = Buffer.from(filled.runtime.disk.contentOf(FIRST_FILE).subarray(7 * filled.size));
    const { log, runtime } = await afterKill(filled);
    expect([log.logEndOffset, runtime.disk.contentOf(`${DIRECTORY}/aside-14-1.bytes`)]).toEqual([14, tail]);
  });

  test('leaves an unsynced range to the other copies, also above the high watermark and after a clean stop', async () => {
    const filled = await filledLog(8, 500);
    filled.log.updateHighWatermark(2);
    filled.runtime.disk.corrupt(FIRST_FILE, 2560, Buffer.alloc(512));
    const killed = await afterKill(filled);
    expect([killed.log.logEndOffset, killed.log.corruption.unsyncedFrom]).toEqual([16, 4]);
    await closeManager(killed);
    const stopped = await openLog({}, filled.runtime, REPLICATED);
    await pass(stopped.runtime, 3_000);
    expect([stopped.log.logEndOffset, stopped.log.corruption.unsyncedFrom]).toEqual([16, 4]);
    expect((await afterKill(stopped, ALONE)).log.logEndOffset).toBe(4);
  });

  test('sets aside the later segments of an only copy, so that a power failure leaves all bytes', async () => {
    const filled = await filledLog(8);
    const { runtime, log: before, size } = filled;
    before.roll();
    before.appendAsLeader(batchOf(), 4);
    await finished(runtime, before.flush());
    await runtime.settle();
    runtime.disk.removeFileSync(`${DIRECTORY}/.manifest.deleted`);
    flip(runtime, 5 * size + 70);
    const bytesIn = (name: RegExp) =>
      Buffer.concat(
        runtime.disk.paths().flatMap(path => (name.test(path) ? [runtime.disk.contentOf(path)] : [])),
      );
    const whole = bytesIn(/\.log$/);
    expect((await afterKill(filled, ALONE)).log.logEndOffset).toBe(10);
    runtime.disk.crash('lose');
    expect([bytesIn(/\.log$/).length, bytesIn(/\.(log|bytes)$/)]).toEqual([5 * size, whole]);
  });

  test('truncates a torn write on a disk without room for its copy', async () => {
    const { runtime, size } = await filledLog(8);
    flip(runtime, 7 * size + 70);
    runtime.die();
    runtime.disk.crash('keep');
    runtime.disk.fault = (operation, path) =>
      operation === 'write' && path.endsWith('.bytes') ? { code: 'ENOSPC' } : undefined;
    expect((await openLog({}, runtime)).log.logEndOffset).toBe(14);
  });

  test('keeps a committed last batch of 5 MiB with a raised offset', async () => {
    const filled = await filledLog(1, 2.5 * 2 ** 20, { segmentBytes: 2 ** 24, maxMessageBytes: 2 ** 24 });
    flip(filled.runtime, 7, 5);
    const { log } = await afterKill(filled);
    expect([log.sizeInBytes, rangesOf(log)]).toEqual([filled.size, ['offset 0..2']]);
  });

  test('keeps a last batch with a raised offset, and the one that is appended before the next crash', async () => {
    const filled = await filledLog(8);
    for (const bit of [5, 6]) flip(filled.runtime, 7 * filled.size + 7, bit);
    const opened = await afterKill(filled);
    opened.log.appendAsLeader(batchOf({ count: 2, timestamp: 2000 }), 4);
    await opened.runtime.settle();
    opened.log.updateHighWatermark(18);
    const { log } = await afterKill(opened);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([18, ['offset 14..16']]);
    expect(await readAll(log, 16)).toHaveLength(2);
  });

  test('leaves a last batch that has moved up to the other copies, if no checkpoint reaches it', async () => {
    const filled = await filledLog(8);
    filled.log.updateHighWatermark(10);
    flip(filled.runtime, 7 * filled.size + 7, 5);
    const { log } = await afterKill(filled);
    expect([log.logEndOffset, log.sizeInBytes, log.corruption.unsyncedFrom]).toEqual([
      16,
      8 * filled.size,
      14,
    ]);
  });

  test.each([
    ['the log is compacted', COMPACT, 14],
    ['it was copied from a log that was compacted once', {}, 14],
    ['the high watermark confirms it', {}, 48],
  ])('keeps a last batch behind a gap if %s', async (_, config, highWatermark) => {
    const filled = await filledLog(7, 10, config);
    await closeManager(filled);
    const again = await openLog(config, filled.runtime);
    const batch = batchOf({ count: 2 });
    batch.writeBigInt64BE(46n, 0);
    batch.writeInt32BE(4, 12);
    again.log.appendAsFollower(batch);
    await again.runtime.settle();
    again.log.updateHighWatermark(highWatermark);
    const { log } = await afterKill(again);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([48, []]);
  });

  test.each([0, 0x5a])(
    'cuts an only copy at an unsynced sector of %i, and names the committed offsets',
    async byte => {
      const filled = await filledLog(8, 500);
      filled.runtime.disk.corrupt(FIRST_FILE, 2560, Buffer.alloc(512, byte));
      const { log, logger } = await afterKill(filled, ALONE);
      expect(log.logEndOffset).toBe(4);
      expect(cutsOf(logger)).toMatchObject([{ firstOffset: '4', lastOffset: '15' }]);
    },
  );

  // The second batch begins `lead` bytes before the end of the first sector, which is written up to `written`.
  test.each([
    ['one bit of a base offset', 8, 511],
    ['the end of a batch, and the leading zeros of the next one', 4, 490],
    ['one bit at the end of a batch', 4, 506],
    ['a leader epoch', 16, 511],
  ])('finds a torn sector that has lost only %s', async (_, lead, written) => {
    const filled = await filledLog(0);
    const { log: before, runtime } = filled;
    const overhead = batchOf({ valueBytes: 400 }).length - 400;
    const first = batchOf({ text: ' '.repeat(512 - lead - overhead) });
    for (const batch of [first, batchOf(), batchOf(), batchOf()]) before.appendAsLeader(batch, 3);
    await runtime.settle();
    before.updateHighWatermark(4);
    runtime.disk.corrupt(FIRST_FILE, written, Buffer.alloc(512 - written));
    const { log } = await afterKill(filled);
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    expect([log.logEndOffset, log.corruption.unsyncedFrom]).toEqual([4, written < first.length ? 0 : 1]);
  });

  test('cuts a last batch that has lost one bit with the end of its file', async () => {
    const filled = await filledLog(2);
    filled.log.appendAsLeader(batchOf({ text: ' '.repeat(10) }), 1);
    await filled.runtime.settle();
    filled.log.updateHighWatermark(5);
    filled.runtime.disk.corrupt(FIRST_FILE, filled.log.sizeInBytes - 2, Buffer.alloc(2));
    const { log } = await afterKill(filled);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([4, []]);
  });

  test('makes its cut durable, so that the next power failure cannot mix the old bytes with new ones', async () => {
    const filled = await filledLog(8);
    await finished(filled.runtime, filled.log.flush());
    filled.log.updateHighWatermark(10);
    flip(filled.runtime, 5 * filled.size + 70);
    const { runtime } = await afterKill(filled, ALONE);
    runtime.disk.crash('lose');
    expect(runtime.disk.contentOf(FIRST_FILE)).toHaveLength(5 * filled.size);
  });

  test.each([
    [2560, 'checksum 4..6', '.manifest.deleted'],
    [2560, 'checksum 4..6', 'recovery-point-offset-checkpoint'],
    [7680, 'checksum 14..16', 'recovery-point-offset-checkpoint'],
  ])(
    'keeps a synced sector of zeros at %i over any number of kills (%s), without %s',
    async (at, range, lost) => {
      const filled = await filledLog(8, 500);
      const { runtime } = filled;
      await closeManager(filled);
      let opened = await openLog({}, runtime);
      runtime.disk.corrupt(FIRST_FILE, at, Buffer.alloc(512));
      for (let kills = 0; kills < 3; kills++) {
        await runtime.pass(60_000);
        for (const directory of [LOG_DIR, DIRECTORY]) runtime.disk.removeFileSync(`${directory}/${lost}`);
        opened = await afterKill(opened, ALONE);
        expect([opened.log.logEndOffset, rangesOf(opened.log)]).toEqual([16, [range]]);
      }
    },
  );

  test.each([
    ['keeps corruption if each append was synced', 'fsync', 16],
    ['truncates a torn write from before appends were synced', LOG_CONFIG.durability, 10],
  ] as const)('%s', async (_, durability, endOffset) => {
    const filled = await filledLog(8, 10, { durability });
    filled.log.updateConfig({ ...filled.log.config, durability: 'fsync' });
    flip(filled.runtime, 5 * filled.size + 70);
    expect((await afterKill(filled, ALONE)).log.logEndOffset).toBe(endOffset);
  });

  test('blames the first of two batches for its raised leader epoch', async () => {
    const filled = await filledLog(2);
    flip(filled.runtime, 13, 1);
    const { log } = await afterKill(filled);
    expect([log.latestEpoch, rangesOf(log)]).toEqual([1, ['epoch 0..2']]);
  });

  test('does not take records behind a truncation for synced', async () => {
    const filled = await filledLog(8);
    await closeManager(filled);
    const again = await openLog({}, filled.runtime);
    again.log.truncateTo(8);
    for (let count = 0; count < 4; count++) again.log.appendAsLeader(batchOf({ count: 2 }), 5);
    await pass(again.runtime, 100);
    flip(again.runtime, 5 * filled.size + 70);
    expect((await afterKill(again, ALONE)).log.logEndOffset).toBe(10);
  });

  test('after a clean stop keeps the batches behind a corrupt length near the end', async () => {
    const filled = await filledLog(8);
    await closeManager(filled);
    flip(filled.runtime, 5 * filled.size + 11, 2);
    const { log } = await openLog({}, filled.runtime);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([16, ['framing 10..12']]);
  });

  test('leaves a transaction open if its marker is corrupt', async () => {
    const filled = await filledLog(4);
    const { log: before, runtime } = filled;
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    before.appendAsLeader(batchOf(producer), 1);
    before.roll();
    before.appendAsLeader(markerOf(7, 0, false), 1, { origin: 'coordinator' });
    before.appendAsLeader(batchOf(), 1);
    await finished(runtime, before.flush());
    before.updateHighWatermark(11);
    flip(runtime, 69, 0, before.segments.active.log.path);
    const { log } = await afterKill(filled);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([11, ['checksum 9..10']]);
    expect(log.lastStableOffset).toBe(8);
    expect(await log.queries.collectAbortedTxns(0, 11)).toHaveLength(0);
  });

  /** Three transactions of two batches and a marker each, in one segment. The second one is aborted. */
  async function transactions() {
    const filled = await filledLog(0, 10, { segmentMs: Number.MAX_SAFE_INTEGER });
    const { log, runtime } = filled;
    const positions: number[] = [];
    for (let offset = 0, baseSequence = 0; offset < 9; offset++) {
      positions.push(log.sizeInBytes);
      const producer = { producerId: 7, producerEpoch: 0, isTransactional: true, valueBytes: 40 };
      if (offset % 3 < 2) log.appendAsLeader(batchOf({ ...producer, baseSequence: baseSequence++ }), 1);
      else log.appendAsLeader(markerOf(7, 0, offset !== 5), 1, { origin: 'coordinator' });
      await runtime.settle();
    }
    log.updateHighWatermark(9);
    const spoil = (offset: number, at: number, bytes: number): void =>
      runtime.disk.corrupt(FIRST_FILE, positions[offset]! + at, Buffer.alloc(bytes, 0x5a));
    return { ...filled, spoil };
  }
  const ABORTED = [{ producerId: 7, firstOffset: 3, lastOffset: 5 }];

  test('keeps corruption in an open transaction', async () => {
    const filled = await transactions();
    filled.spoil(1, 80, 4);
    filled.spoil(4, 30, 30);
    const { log } = await afterKill(filled);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([9, ['checksum 1..2', 'checksum 4..5']]);
    expect(await log.queries.collectAbortedTxns(0, 9)).toMatchObject(ABORTED);
  });

  test('after a clean stop keeps corruption that hides a marker, since the transactions are known', async () => {
    const filled = await transactions();
    await closeManager(filled);
    filled.spoil(2, 64, 4);
    filled.spoil(4, 80, 100);
    const { log, runtime } = await openLog({}, filled.runtime);
    await pass(runtime, 200);
    expect([log.logEndOffset, rangesOf(log)]).toEqual([9, ['checksum 2..3', 'framing 4..6']]);
    expect(await log.queries.collectAbortedTxns(0, 9)).toMatchObject(ABORTED);
    log.updateHighWatermark(9);
    expect([log.lastStableOffset, (await readAll(log, 6)).length]).toEqual([9, 3]);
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

describe.each(['a kill', 'a clean stop'])(
  'after %s, a flipped leader epoch is corruption and no entry',
  stop => {
    // With five batches the last one is the first of epoch 4.
    test.each([
      ['the last batch', 8, 7, 12, 6],
      ['the last batch, below zero', 8, 7, 12, 7],
      ['the last batch, below the one before', 8, 7, 15, 2],
      ['the last batch, which begins its epoch', 5, 4, 13, 0],
      ['the last batch, with a value that only the metadata refutes', 8, 7, 15, 4],
      ['the second of two batches of an epoch', 6, 5, 15, 2],
      ['the first of two batches of an epoch', 6, 4, 12, 3],
    ])('in %s', async (_, batches, slot, at, bit) => {
      const filled = await filledLog(batches);
      if (stop === 'a clean stop') await closeManager(filled);
      flip(filled.runtime, slot * filled.size + at, bit);
      const { log, runtime } = await (stop === 'a kill'
        ? afterKill(filled)
        : openLog({}, filled.runtime, REPLICATED));
      checkerOf(log).onLeaderEpoch(5);
      // Nothing shows the epoch of an unsynced batch. A repair records that of its copy.
      const startOffset = stop === 'a kill' && slot === 4 ? 10 : 8;
      const entries = [
        { epoch: 1, startOffset: 0 },
        { epoch: 4, startOffset },
      ];
      expect(log.epochEntries).toEqual(entries.filter(each => each.startOffset < batches * 2));
      const isRead = stop === 'a kill' || slot === batches - 1;
      if (!isRead) await readAll(log).catch(() => {});
      await pass(runtime, 200);
      expect([log.logEndOffset, rangesOf(log)]).toEqual([
        batches * 2,
        [`epoch ${slot * 2}..${slot * 2 + 2}`],
      ]);
    });
  },
);

test('epochs above that of the metadata stay if several batches have them', async () => {
  const { log, runtime } = await filledLog(8);
  checkerOf(log).onLeaderEpoch(2);
  await pass(runtime, 200);
  expect([log.latestEpoch, rangesOf(log)]).toEqual([4, []]);
});

test('the only copy of a batch is served whatever its leader epoch is', async () => {
  const filled = await filledLog(8);
  flip(filled.runtime, 5 * filled.size + 15, 2);
  const { log, runtime } = await afterKill(filled, ALONE);
  await pass(runtime, 200);
  expect([(await readAll(log)).length, rangesOf(log)]).toEqual([16, []]);
});
