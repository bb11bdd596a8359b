import { describe, expect, it } from 'vitest';
import { MANIFEST } from '../../../../../src/broker/log/format/log-file-names.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, bytesOf, closeManager, DIRECTORY, markerOf, openLog, readAll } from '../log-fixture.ts';

const FIRST_SEGMENT = `${DIRECTORY}/00000000000000000000.log`;
const NO_CACHE = { tailCacheBytes: 0 };

/** A log of single records, three in each segment but the last, whose first segment is `change`d before it is opened. */
async function corruptLog(change: (content: Buffer, batchBytes: number) => Buffer) {
  const batchBytes = batchOf({ text: 'r0' }).length;
  const options = { segmentBytes: 3 * batchBytes };
  const opened = await openLog(options, new ManualRuntime(), NO_CACHE);
  for (let i = 0; i < 8; i++) {
    opened.log.appendAsLeader(batchOf({ text: `r${i}` }), 0);
    opened.runtime.turn();
  }
  await closeManager(opened);
  const { disk } = opened.runtime;
  disk.setContent(FIRST_SEGMENT, change(Buffer.from(disk.contentOf(FIRST_SEGMENT)), batchBytes));
  // With a manifest, startup would report a shortened segment before a reader meets it.
  if (disk.contentOf(FIRST_SEGMENT).length < 3 * batchBytes) disk.removeFileSync(`${DIRECTORY}/${MANIFEST}`);
  return openLog(options, opened.runtime, NO_CACHE);
}

describe('reading on behind corruption', () => {
  for (const strayBytes of [1, 11, 16, 17, 61, 500]) {
    for (const value of [0, 0xff]) {
      it(`reads the next segment behind ${strayBytes} stray bytes of ${value} at the end of a closed one`, async () => {
        const { log } = await corruptLog(content =>
          Buffer.concat([content, Buffer.alloc(strayBytes, value)]),
        );
        const offsets = [0, 1, 2, 3, 4, 5, 6, 7];
        for (const maxBytes of [1, 150, 100_000]) {
          expect((await readAll(log, 0, maxBytes)).map(({ offset }) => offset)).toEqual(offsets);
          expect((await readAll(log, 3, maxBytes)).map(({ offset }) => offset)).toEqual(offsets.slice(3));
        }
      });
    }
  }

  for (const cutBytes of [1, 20, 70]) {
    it(`skips no record of a closed segment that lacks the last ${cutBytes} bytes of its last batch`, async () => {
      const { log } = await corruptLog(content => content.subarray(0, content.length - cutBytes));
      for (const maxBytes of [1, 150, 100_000]) {
        await expect(readAll(log, 0, maxBytes)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
        expect((await readAll(log, 3, maxBytes)).map(({ offset }) => offset)).toEqual([3, 4, 5, 6, 7]);
      }
    });
  }

  it('names the aborted transactions of what it reads behind the corruption (T5)', async () => {
    // The second is so long that it could be a batch: a read has to begin there to find out.
    for (const strayBytes of [1, 100]) await abortedBehind(strayBytes);
  });

  async function abortedBehind(strayBytes: number): Promise<void> {
    const transactional = { producerId: 7, producerEpoch: 0, isTransactional: true };
    const opened = await openLog({ segmentBytes: 200 }, new ManualRuntime(), NO_CACHE);
    const { log, runtime } = opened;
    const records = [
      batchOf({ text: 'a', valueBytes: 100 }),
      batchOf({ ...transactional, baseSequence: 0, text: 'b', valueBytes: 100 }),
      markerOf(7, 0, false),
    ];
    for (const record of records) {
      const origin = record === records[2] ? 'coordinator' : 'client';
      log.appendAsLeader(record, 0, { origin });
      runtime.turn();
    }
    await closeManager(opened);
    const content = runtime.disk.contentOf(FIRST_SEGMENT);
    runtime.disk.setContent(FIRST_SEGMENT, Buffer.concat([content, Buffer.alloc(strayBytes)]));
    const again = (await openLog({ segmentBytes: 200 }, runtime, NO_CACHE)).log;
    again.updateHighWatermark(again.logEndOffset);
    await bytesOf(again.read(0, 1, 'txnCommitted', true));
    const info = again.read(1, 100_000, 'txnCommitted', true);
    expect((await bytesOf(info)).length).toBeGreaterThan(0);
    expect(info.abortedTransactions).toEqual([{ producerId: 7, firstOffset: 1 }]);
  }

  it('gives all good batches before a corrupt one, and then the error', async () => {
    const { log } = await corruptLog((content, batchBytes) => content.fill(0, 2 * batchBytes));
    const first = await bytesOf(log.read(0, 100_000, 'logEnd', true));
    expect(first).toHaveLength(2 * batchOf({ text: 'r0' }).length);
    await expect(bytesOf(log.read(2, 100_000, 'logEnd', true))).rejects.toMatchObject({
      code: Errors.CORRUPT_MESSAGE,
    });
    expect((await readAll(log, 3)).map(({ offset }) => offset)).toEqual([3, 4, 5, 6, 7]);
  });
});

describe('a corrupt base offset in a segment whose index is rebuilt', () => {
  it.each([
    ['too low', 1n],
    ['too high', 7n],
    ['beyond the segment', 1n << 56n],
  ])('%s: the other batches are found', async (_, baseOffset) => {
    const opened = await openLog({}, new ManualRuntime(), NO_CACHE);
    const batchBytes = batchOf({ valueBytes: 5000 }).length;
    for (let offset = 0; offset < 9; offset++) {
      if (offset === 8) opened.log.roll();
      opened.log.appendAsLeader(batchOf({ valueBytes: 5000, timestamp: 1000 + offset }), 0);
      opened.runtime.turn();
    }
    await closeManager(opened);
    const { disk } = opened.runtime;
    const content = Buffer.from(disk.contentOf(FIRST_SEGMENT));
    content.writeBigInt64BE(baseOffset, 4 * batchBytes);
    disk.setContent(FIRST_SEGMENT, content);
    disk.removeFileSync(FIRST_SEGMENT.replace('.log', '.index'));
    const { log } = await openLog({}, opened.runtime, NO_CACHE);
    for (const offset of [2, 3, 6, 7]) {
      const bytes = await bytesOf(log.read(offset, 1, 'logEnd', true));
      expect(bytes.readBigInt64BE(0)).toBe(BigInt(offset));
    }
    expect(log.segments.first!.indexes.maxTimestampSoFar().timestamp).toBe(1007);
  });
});

describe('a base offset that is too high, and below the end of the log', () => {
  const batchBytes = batchOf({ text: 'r0' }).length;

  it.each([
    ['first', 0],
    ['second', 1],
    ['last', 2],
  ])('in the %s batch of a segment: no consumer skips records', async (_, corrupt) => {
    for (const maxBytes of [1, batchBytes, 2 * batchBytes, 2 * batchBytes + 20, 100_000]) {
      const { log } = await corruptLog(content => {
        content.writeBigInt64BE(6n, corrupt * batchBytes);
        return content;
      });
      const seen: number[] = [];
      const consume = async () => {
        for (let offset = 0; offset < 8; offset = seen.at(-1)! + 1) {
          const bytes = await bytesOf(log.read(offset, maxBytes, 'logEnd', true));
          for (let at = 0; at < bytes.length; at += batchBytes) seen.push(Number(bytes.readBigInt64BE(at)));
        }
      };
      await expect(consume()).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
      expect(seen).toEqual([0, 1].slice(0, corrupt));
      expect((await readAll(log, 3)).map(({ offset }) => offset)).toEqual([3, 4, 5, 6, 7]);
    }
  });
});

describe('a header whose offsets reach beyond the end of the log', () => {
  const LAST_OFFSET_DELTA_POSITION = 23;

  it.each([
    { field: 'base offset', position: 0 },
    { field: 'base offset', position: 6 },
    { field: 'last offset', position: LAST_OFFSET_DELTA_POSITION + 2 },
  ])('by a bit in the $field: the reader gets an error, and does not wait', async ({ position }) => {
    for (const corrupt of [0, 1, 2]) {
      const { log } = await corruptLog((content, batchBytes) => {
        content[corrupt * batchBytes + position] = 1;
        return content;
      });
      for (const maxBytes of [1, 100_000])
        await expect(readAll(log, 0, maxBytes)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
      expect((await readAll(log, 3)).map(({ offset }) => offset)).toEqual([3, 4, 5, 6, 7]);
    }
  });
});

describe('a truncation behind a base offset that is too high', () => {
  const batchBytes = batchOf({ text: 'r0' }).length;

  it.each([
    { corrupt: 0, baseOffset: 6n, offset: 2 },
    { corrupt: 0, baseOffset: 6n, offset: 1 },
    { corrupt: 1, baseOffset: 6n, offset: 2 },
    { corrupt: 1, baseOffset: 1n << 56n, offset: 2 },
    { corrupt: 1, baseOffset: 6n, offset: 1 },
    { corrupt: 2, baseOffset: 6n, offset: 2 },
  ])('to $offset, with $baseOffset in batch $corrupt: no gap hides the corruption', async each => {
    const { log, runtime } = await corruptLog(content => {
      content.writeBigInt64BE(each.baseOffset, each.corrupt * batchBytes);
      return content;
    });
    log.truncateTo(each.offset);
    // The replay of the producers may have a segment checked, and the cut waits for that reader.
    await runtime.pass(100);
    expect(runtime.disk.contentOf(FIRST_SEGMENT).length).toBe(each.offset * batchBytes);
    expect(log.segments.first!.indexes.maxTimestampSoFar().offset).toBeLessThan(each.offset);
    log.appendAsLeader(batchOf({ text: 'r9' }), 1);
    await runtime.settle();
    log.roll();
    const reading = readAll(log, 0).then(records => records.map(({ offset }) => offset));
    if (each.corrupt < each.offset)
      await expect(reading).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
    else expect(await reading).toEqual([0, 1, 2].slice(0, each.offset + 1));
  });
});

it('the checksums of a large read wait for time in a turn, unless the read is for a follower', async () => {
  const { log, runtime } = await openLog({ segmentBytes: 1_000_000 }, new ManualRuntime(), NO_CACHE);
  for (let i = 0; i < 4; i++) log.appendAsLeader(batchOf({ text: 'r'.repeat(50_000) }), 0);
  await runtime.pass(100);
  log.updateHighWatermark(log.logEndOffset);
  const loaded: string[] = [];
  for (const isolation of ['highWatermark', 'logEnd'] as const) {
    const [slice] = log.read(0, 1_000_000, isolation, true).slices;
    void Promise.resolve(slice!.load()).then(() => loaded.push(isolation));
  }
  await new Promise(resolve => setImmediate(resolve));
  expect(loaded).toEqual(['logEnd']);
  await runtime.settle();
  expect(loaded).toEqual(['logEnd', 'highWatermark']);
});
