import { afterEach, describe, expect, test, vi } from 'vitest';
import { checkerOf } from '../../../../../src/broker/healing/corruption/log-checker.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { MemoryFile } from '../../../../support/runtime/memory-disk.ts';
import { batchOf, bytesOf, readAll } from '../../log/log-fixture.ts';
import { FIRST_FILE, filledLog, finished, flip, pass, rangesOf } from './corruption-fixture.ts';

const COLD = { tailCacheBytes: 0, tailCacheBytesPerLog: 0 };
const CORRUPT = { code: Errors.CORRUPT_MESSAGE };

afterEach(() => void vi.restoreAllMocks());

async function offsetsFrom(log: UnifiedLog, offset: number): Promise<unknown[]> {
  const bytes = await bytesOf(log.read(offset, 1_000_000, 'highWatermark', true));
  return [...batchesOf(bytes)].map(batch => batch.baseOffset);
}

/** Every read of the .log that touches [`from`, `to`) fails. */
function failReads(from: number, to: number): void {
  const { readSync } = MemoryFile.prototype;
  vi.spyOn(MemoryFile.prototype, 'readSync').mockImplementation(function (this: MemoryFile, ...args) {
    const [, , length, position] = args;
    if (this.path === FIRST_FILE && position < to && position + length > from)
      throw Object.assign(new Error('EIO'), { code: 'EIO' });
    return readSync.apply(this, args);
  });
}

describe('a check', () => {
  test.each([0, 3, 4, 7])(
    'names the offsets of batch %i, whichever byte of it has a flipped bit',
    async slot => {
      const { log, runtime, size } = await filledLog(8);
      for (let at = 0; at < size; at++) {
        flip(runtime, slot * size + at, (at * 3) % 8);
        const found = await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
        expect(found, `byte ${at}`).toMatchObject([
          {
            position: slot * size,
            endPosition: (slot + 1) * size,
            firstOffset: slot * 2,
            endOffset: slot * 2 + 2,
          },
        ]);
        flip(runtime, slot * size + at, (at * 3) % 8);
      }
    },
  );

  test('joins neighbouring bad batches, and finds corruption behind them', async () => {
    const { log, runtime, size, logger } = await filledLog(12);
    runtime.disk.corrupt(FIRST_FILE, 2 * size + 30, Buffer.alloc(2 * size));
    flip(runtime, 9 * size + 15, 3);
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    expect(rangesOf(log)).toEqual(['framing 4..10', 'epoch 18..20']);
    expect(logger.entries.filter(({ fields }) => fields.healing === 'damage')).toMatchObject([
      { level: 'error', fields: { topic: 'orders', partition: 0, firstOffset: '4', lastOffset: '9' } },
      { level: 'error', fields: { firstOffset: '18', lastOffset: '19' } },
    ]);
  });

  test('does not take a batch in a record for the next batch', async () => {
    const { log, runtime, size } = await filledLog(5);
    const inner = batchOf({ baseOffset: 10, partitionLeaderEpoch: 4 });
    log.appendAsLeader(new RecordBatchBuilder().append({ timestamp: 1, key: null, value: inner }).build(), 4);
    log.appendAsLeader(batchOf(), 4);
    await runtime.settle();
    flip(runtime, 5 * size + 9);
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    expect(rangesOf(log)).toEqual(['framing 10..11']);
  });

  test('takes gaps of compaction for sound', async () => {
    const { log, runtime } = await filledLog(0);
    for (const baseOffset of [5, 6, 40, 90])
      log.appendAsFollower(batchOf({ baseOffset, partitionLeaderEpoch: 2 }));
    expect(await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'))).toEqual([]);
  });

  test('takes a read that is wrong only once for no corruption', async () => {
    const { log, runtime, size, logger } = await filledLog(8);
    flip(runtime, 3 * size - 5);
    const checking = checkerOf(log).check(log.segments.active, 'scrub');
    await runtime.settle();
    flip(runtime, 3 * size - 5);
    expect(await finished(runtime, checking)).toEqual([]);
    expect(logger.entries.at(-1)?.message).toMatch(/the next read of the same bytes was right/);
  });

  test('gives up when a truncation comes between its reads', async () => {
    const { log, runtime, size } = await filledLog(8);
    flip(runtime, 7 * size - 5);
    const checking = checkerOf(log).check(log.segments.active, 'scrub');
    await runtime.settle();
    log.truncateTo(6);
    expect(await finished(runtime, checking)).toBeUndefined();
    expect(log.corruption.all).toEqual([]);
  });

  test('blames the recorded leader epochs if several batches contradict them', async () => {
    const { log, runtime } = await filledLog(8, 10, {}, COLD);
    log.epochs.assign(3, 8);
    await expect(offsetsFrom(log, 8)).rejects.toMatchObject({ code: Errors.KAFKA_STORAGE_ERROR });
    await pass(runtime, 200);
    expect(log.corruption.all).toEqual([]);
    expect(await offsetsFrom(log, 8)).toEqual([8, 10, 12, 14]);
  });
});

describe('a reader', () => {
  test.each([
    ['checksum', 70, 0],
    ['offset', 7, 5],
    ['framing', 11, 2],
    ['framing', 8, 3],
    ['framing', 16, 1],
    ['epoch', 15, 4],
  ])(
    'gets the batches around corruption of the kind %s at byte %i, and has it registered',
    async (kind, at, bit) => {
      const { log, runtime, size, manager } = await filledLog(8, 10, {}, COLD);
      const changes: string[] = [];
      manager.corruption.listen((_, { foundBy }, change) => changes.push(`${change} by ${foundBy}`));
      flip(runtime, 5 * size + at, bit);
      expect(await offsetsFrom(log, 0)).toEqual([0, 2, 4, 6, 8]);
      await expect(offsetsFrom(log, 10)).rejects.toMatchObject({
        code: kind === 'epoch' ? Errors.KAFKA_STORAGE_ERROR : Errors.CORRUPT_MESSAGE,
      });
      await pass(runtime, 200);
      expect(rangesOf(log)).toEqual([`${kind} 10..12`]);
      expect([
        changes,
        [...manager.corruption.logs].length,
        log.corruption.overlapping(log.logStartOffset, log.logEndOffset).length > 0,
      ]).toEqual([['found by read'], 1, true]);
      expect(await offsetsFrom(log, 2)).toEqual([2, 4, 6, 8]);
      await expect(offsetsFrom(log, 11)).rejects.toMatchObject(CORRUPT);
      expect(await offsetsFrom(log, 12)).toEqual([12, 14]);
    },
  );

  test('does not skip the last batch of a closed segment if its length is corrupt', async () => {
    const { log, runtime, size } = await filledLog(4, 10, {}, COLD);
    log.roll();
    log.appendAsLeader(batchOf(), 1);
    await runtime.settle();
    flip(runtime, 3 * size + 10);
    await expect(readAll(log)).rejects.toMatchObject(CORRUPT);
  });

  test('that looks for a time fails only at corruption that may have the record', async () => {
    const { log, runtime, size } = await filledLog(8);
    flip(runtime, 5 * size + 70);
    expect(() => log.fetchOffsetByTimestamp(1005)).toThrow(/wrong checksum/);
    await pass(runtime, 200);
    expect(log.corruption.all).toMatchObject([{ foundBy: 'lookup' }]);
    expect(log.fetchOffsetByTimestamp(1004)).toMatchObject({ offset: 8 });
  });

  test('finds a bad block without taking the log directory offline', async () => {
    const { log, runtime, size } = await filledLog(20, 1000, {}, COLD);
    failReads(3 * 4096, 4 * 4096);
    await expect(offsetsFrom(log, 0)).rejects.toMatchObject({ code: Errors.KAFKA_STORAGE_ERROR });
    await pass(runtime, 200);
    const [first, end] = [Math.floor((3 * 4096) / size) * 2, Math.ceil((4 * 4096) / size) * 2];
    expect([rangesOf(log), log.isOffline]).toEqual([[`unreadable ${first}..${end}`], false]);
    expect((await offsetsFrom(log, 0)).at(-1)).toBe(first - 2);
    expect((await offsetsFrom(log, end))[0]).toBe(end);
  });

  test('takes the log directory offline if the disk reads nothing', async () => {
    const { log, runtime } = await filledLog(4, 10, {}, COLD);
    runtime.disk.fault = operation => (operation === 'read' ? { code: 'EIO' } : undefined);
    await expect(offsetsFrom(log, 0)).rejects.toMatchObject({ code: Errors.KAFKA_STORAGE_ERROR });
    expect(log.isOffline).toBe(true);
  });

  test('that must go on is sent behind corruption only after its patience', async () => {
    const { log, runtime, size } = await filledLog(8);
    expect(await checkerOf(log).outwait(10, 2_000)).toBeUndefined();
    flip(runtime, 5 * size + 70);
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    const next = () => finished(runtime, checkerOf(log).outwait(10, 1_500));
    expect([await next(), await next(), await next()]).toEqual([10, 10, 12]);
  });

  test('that meets new corruption is not sent behind the old corruption of a later segment', async () => {
    const { log, runtime, size } = await filledLog(8);
    const first = log.segments.active;
    log.roll();
    log.appendAsLeader(batchOf({ count: 2 }), 4);
    await runtime.settle();
    runtime.disk.corrupt(log.segments.active.log.path, 30, Buffer.from('spoilt'));
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    flip(runtime, 5 * size + 70);
    log.corruption.suspect(first, 5 * size, 'read');
    const next = () => finished(runtime, checkerOf(log).outwait(10, 0));
    expect([await next(), await next(), await next()]).toEqual([10, 10, 12]);
  });
});

describe('an entry', () => {
  async function corrupt() {
    const filled = await filledLog(8);
    const { log, runtime, size, manager } = filled;
    flip(runtime, 5 * size + 11, 2);
    await finished(runtime, checkerOf(log).check(log.segments.active, 'scrub'));
    const changes: string[] = [];
    manager.corruption.listen((_, __, change) => changes.push(change));
    return { ...filled, changes };
  }

  test('goes with a truncation into it, which ends the log in front of it', async () => {
    const { log, runtime, changes, manager } = await corrupt();
    log.truncateTo(11);
    await pass(runtime, 1_100, 550);
    expect([log.logEndOffset, log.corruption.all, changes, manager.corruption.logs.size]).toEqual([
      10,
      [],
      ['cleared'],
      0,
    ]);
  });

  test('stays after a truncation behind it, which cuts no more than it must', async () => {
    const { log, runtime, size } = await corrupt();
    log.truncateTo(14);
    await runtime.settle();
    expect([log.logEndOffset, log.sizeInBytes, rangesOf(log)]).toEqual([14, 7 * size, ['framing 10..12']]);
  });

  test('goes when the bytes are right again', async () => {
    const { runtime, size, changes } = await corrupt();
    flip(runtime, 5 * size + 11, 2);
    await pass(runtime, 2_000, 500);
    expect(changes).toEqual(['cleared']);
  });

  test('below the log start affects no record', async () => {
    const { log } = await corrupt();
    log.maybeIncrementLogStartOffset(12, 'test');
    expect([
      log.corruption.all.length,
      log.corruption.overlapping(log.logStartOffset, log.logEndOffset).length > 0,
    ]).toEqual([1, false]);
  });
});
