import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { SEND_WITHIN_MS } from '../../../../../src/broker/log/read/segment-range.ts';
import type { FetchIsolation } from '../../../../../src/broker/log/state/read-limit.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import type { FileRange } from '../../../../../src/common/runtime/runtime.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, bytesOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

const KIB = 1024;
const FIRST_SEGMENT = `${DIRECTORY}/00000000000000000000.log`;
const NO_TAIL = { tailCacheBytes: 0 };
const LARGE = Array.from({ length: 12 }, () => 20 * KIB);

/** A log whose first segment is closed, and has a batch of two records for each size. */
async function logOf(sizes: readonly number[], corruption?: (content: Buffer, positions: number[]) => void) {
  const first = await openLog({}, new ManualRuntime(), NO_TAIL);
  const positions: number[] = [];
  for (const [index, size] of sizes.entries()) {
    positions.push(first.log.segments.active.writtenBytes);
    first.log.appendAsLeader(batchOf({ count: 2, text: `r${index}`, valueBytes: size >> 1 }), 0);
    first.runtime.turn();
  }
  first.log.roll();
  first.log.appendAsLeader(batchOf(), 0);
  first.runtime.turn();
  await closeManager(first);
  const content = Buffer.from(first.runtime.disk.contentOf(FIRST_SEGMENT));
  corruption?.(content, positions);
  first.runtime.disk.setContent(FIRST_SEGMENT, content);
  const opened = await openLog({}, first.runtime, NO_TAIL);
  opened.log.updateHighWatermark(opened.log.logEndOffset);
  opened.runtime.disk.sendsFiles = true;
  return opened;
}

async function rangeAt(
  log: UnifiedLog,
  offset: number,
  maxBytes = 1024 * KIB,
  isolation: FetchIsolation = 'highWatermark',
): Promise<FileRange> {
  const records = await log.read(offset, maxBytes, isolation, true).slices[0]!.loadForSocket!();
  if (Buffer.isBuffer(records)) throw new Error(`${records.length} bytes were loaded`);
  return records;
}

async function bytesOfRange(range: FileRange): Promise<Buffer> {
  const bytes = Buffer.alloc(range.length);
  await range.read(bytes, 0);
  return bytes;
}

describe('batches that are left in their file', () => {
  test('are those that a read into memory returns, for any limits and with corrupt headers', async () => {
    const sizes = fc.array(fc.constantFrom(100, 3 * KIB, 17 * KIB, 40 * KIB), {
      minLength: 8,
      maxLength: 20,
    });
    const flip = fc.option(fc.record({ batch: fc.nat(), at: fc.nat(26), mask: fc.constantFrom(1, 2, 0x80) }));
    const read = fc.record({ offset: fc.nat(15), maxKib: fc.integer({ min: 50, max: 400 }), lag: fc.nat(9) });
    let compared = 0;
    await fc.assert(
      fc.property(sizes, flip, fc.array(read, { minLength: 5 }), async (sizes, flip, reads) => {
        const { log, runtime } = await logOf(sizes, (content, positions) => {
          if (flip !== null) content[positions[flip.batch % positions.length]! + flip.at]! ^= flip.mask;
        });
        for (const { offset, maxKib, lag } of reads) {
          log.updateHighWatermark(Number(log.logEndOffset) - lag);
          const [slice] = log.read(offset, maxKib * KIB, 'highWatermark', true).slices;
          if (slice === undefined) continue;
          const [records] = await Promise.all([slice.loadForSocket!().catch(String), runtime.settle()]);
          if (typeof records === 'string' || Buffer.isBuffer(records)) continue;
          const [loaded] = await Promise.all([slice.load(), runtime.settle()]);
          expect((await bytesOfRange(records)).equals(loaded)).toBe(true);
          compared++;
        }
      }),
      { numRuns: 40 },
    );
    expect(compared).toBeGreaterThan(5);
  });

  test('follow each other without a gap', async () => {
    const { log } = await logOf(LARGE);
    const parts: Buffer[] = [];
    for (const offset of [0, 8, 16]) parts.push(await bytesOfRange(await rangeAt(log, offset, 90 * KIB)));
    expect(Buffer.concat(parts).equals(await bytesOf(log.read(0, 1024 * KIB, 'logEnd', true)))).toBe(true);
  });

  test('are loaded instead if they are few, or if the reader may pass the high watermark', async () => {
    const { log } = await logOf(LARGE);
    await rangeAt(log, 0, 1024 * KIB, 'txnCommitted');
    await expect(rangeAt(log, 0, 50 * KIB)).rejects.toThrow(/were loaded/);
    await expect(rangeAt(log, 0, 1024 * KIB, 'logEnd')).rejects.toThrow(/were loaded/);
  });

  test.each([
    ['a wrong checksum', 5_000],
    ['a base offset that is too high', 4],
  ])('end before a batch with %s', async (_, at) => {
    let end = 0;
    const { log } = await logOf(LARGE, (content, positions) => {
      end = positions[4]!;
      content.writeInt32BE(20, end + at);
    });
    // The range of the second read ends exactly behind the corrupt batch.
    const { length } = await bytesOf(log.read(0, 1, 'logEnd', true));
    expect((await rangeAt(log, 2, 4 * length)).length).toBe(end - length);
    await expect(rangeAt(log, 8)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
  });

  test('are checked again before a late socket gets them', async () => {
    const { log, runtime } = await logOf(LARGE);
    const sendCached = vi.fn(() => 1);
    Object.assign(log.segments.first!.log.open(), { sendCached });
    const range = await rangeAt(log, 0);
    expect(range.send(3, 0)).toBe(1);
    await runtime.pass(SEND_WITHIN_MS + 1);
    expect(range.send(3, 1)).toBe(0);
    await range.read(Buffer.alloc(10), 1);
    expect(range.send(3, 11)).toBe(1);
    await runtime.pass(SEND_WITHIN_MS + 1);
    runtime.disk.corrupt(FIRST_SEGMENT, 200 * KIB, Buffer.from('spoilt'));
    await expect(range.read(Buffer.alloc(10), 12)).rejects.toThrow(/corrupt: a batch has changed/);
    expect(range.send(3, 12)).toBe(0);
  });

  test('are not returned if their segment is cut or deleted during the check', async () => {
    const changes: ((log: UnifiedLog) => unknown)[] = [
      log => log.truncateTo(20),
      log => [log.maybeIncrementLogStartOffset(2 * LARGE.length, 'a test'), log.deleteOldSegments()],
    ];
    for (const change of changes) {
      const { log, runtime } = await logOf(LARGE);
      const loading = log.read(0, 1024 * KIB, 'highWatermark', true).slices[0]!.loadForSocket!();
      change(log);
      expect((await Promise.all([loading, runtime.settle()]))[0]).toHaveLength(0);
    }
  });

  test('are reported as corrupt if their file has become shorter', async () => {
    const { log, runtime } = await logOf(LARGE);
    const range = await rangeAt(log, 0);
    log.segments.first!.log.open().truncateSync(100 * KIB);
    await runtime.settle();
    await expect(bytesOfRange(range)).rejects.toThrow(/corrupt: the file is shorter/);
  });

  test('cannot be read after a truncation, even if the file has grown again', async () => {
    const { log, runtime } = await logOf(LARGE);
    const range = await rangeAt(log, 0);
    log.truncateTo(4);
    await runtime.settle();
    log.appendAsLeader(batchOf({ valueBytes: 300 * KIB }), 1);
    await runtime.settle();
    await expect(bytesOfRange(range)).rejects.toThrow(/cut or deleted/);
  });

  test('can be read from a deleted segment until its file is closed', async () => {
    const { log, runtime } = await logOf(LARGE);
    const range = await rangeAt(log, 0);
    const before = await bytesOfRange(range);
    const segment = log.segments.first!;
    log.maybeIncrementLogStartOffset(2 * LARGE.length, 'a test');
    expect(log.deleteOldSegments()).toBe(1);
    await runtime.settle();
    expect((await bytesOfRange(range)).equals(before)).toBe(true);
    segment.log.close();
    await expect(bytesOfRange(range)).rejects.toThrow(/cut or deleted/);
  });
});
