import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { CRC_POSITION } from '../../../../../src/common/record/record-batch.ts';
import type { FileRange } from '../../../../../src/common/runtime/runtime.ts';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';
import { batchOf, bytesOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

const KIB = 1024;
const FIRST_SEGMENT = `${DIRECTORY}/00000000000000000000.log`;
const NO_TAIL = { tailCacheBytes: 0 };
const LARGE = Array.from({ length: 12 }, () => 20 * KIB);

/** A log whose first segment is closed, and has a batch of two records for each size. */
async function logOf(sizes: readonly number[], damage?: (content: Buffer, positions: number[]) => void) {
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
  damage?.(content, positions);
  first.runtime.disk.setContent(FIRST_SEGMENT, content);
  const opened = await openLog({}, first.runtime, NO_TAIL);
  opened.log.updateHighWatermark(opened.log.logEndOffset);
  // As if the damage had come just after a check of the checksums.
  opened.log.segments.first!.recentChecks.add(0, content.length, opened.runtime.nowMs);
  return opened;
}

function rangeAt(log: UnifiedLog, offset: number, maxBytes = 1024 * KIB): FileRange | undefined {
  return log.read(offset, maxBytes, 'highWatermark', true).slices[0]?.leaveInFile?.();
}

async function bytesOfRange(range: FileRange): Promise<Buffer> {
  const bytes = Buffer.alloc(range.length);
  await range.read(bytes, 0);
  return bytes;
}

describe('batches that are left in their file', () => {
  test('are those that a read into memory returns, for any limits and with damaged headers', async () => {
    const sizes = fc.array(fc.constantFrom(100, 3 * KIB, 17 * KIB, 40 * KIB), {
      minLength: 8,
      maxLength: 20,
    });
    const flip = fc.option(fc.record({ batch: fc.nat(), at: fc.nat(26), mask: fc.constantFrom(1, 2, 0x80) }));
    const read = fc.record({ offset: fc.nat(15), maxKib: fc.integer({ min: 50, max: 400 }), lag: fc.nat(9) });
    let compared = 0;
    await fc.assert(
      fc.asyncProperty(sizes, flip, fc.array(read, { minLength: 5 }), async (sizes, flip, reads) => {
        const { log, runtime } = await logOf(sizes, (content, positions) => {
          if (flip !== null) content[positions[flip.batch % positions.length]! + flip.at]! ^= flip.mask;
        });
        for (const { offset, maxKib, lag } of reads) {
          log.updateHighWatermark(Number(log.logEndOffset) - lag);
          const [slice] = log.read(offset, maxKib * KIB, 'highWatermark', true).slices;
          const range = slice?.leaveInFile?.();
          if (range === undefined) continue;
          // Only a read into memory checks the bytes under the checksum.
          if (flip !== null && flip.at >= CRC_POSITION) continue;
          const [loaded] = await Promise.all([slice!.load(), runtime.settle()]);
          expect((await bytesOfRange(range)).equals(loaded)).toBe(true);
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
    for (const offset of [0, 8, 16]) parts.push(await bytesOfRange(rangeAt(log, offset, 90 * KIB)!));
    expect(Buffer.concat(parts).equals(await bytesOf(log.read(0, 1024 * KIB, 'logEnd', true)))).toBe(true);
  });

  test('are loaded instead if they are few, small, damaged or not cached', async () => {
    const { log, runtime } = await logOf(LARGE);
    expect(rangeAt(log, 0)).toBeDefined();
    expect(rangeAt(log, 0, 70 * KIB)).toBeUndefined();
    runtime.disk.isCached = false;
    expect(rangeAt(log, 0)).toBeUndefined();
    const small = await logOf(Array.from({ length: 100 }, () => KIB));
    expect(rangeAt(small.log, 0)).toBeUndefined();
    const damaged = await logOf(LARGE, (content, positions) => content.writeInt32BE(1, positions[9]! + 4));
    expect(rangeAt(damaged.log, 0)).toBeUndefined();
  });

  test('are loaded for a reader that may pass the high watermark', async () => {
    const { log } = await logOf(LARGE);
    const isInFile = (['logEnd', 'highWatermark', 'txnCommitted'] as const).map(
      isolation => log.read(0, 1024 * KIB, isolation, true).slices[0]!.leaveInFile!() !== undefined,
    );
    expect(isInFile).toEqual([false, true, true]);
  });

  test('do not end with a batch whose base offset is too high', async () => {
    const damaged = await logOf(LARGE, (content, positions) => content.writeInt32BE(20, positions[4]! + 4));
    const { log } = await logOf(LARGE);
    const batchBytes = (await bytesOf(log.read(0, 1, 'logEnd', true))).length;
    // With the hint of a previous read, the search ends exactly at the limit.
    for (const each of [log, damaged.log]) await bytesOf(each.read(0, 1, 'logEnd', true));
    expect(rangeAt(log, 2, 4 * batchBytes)).toBeDefined();
    expect(rangeAt(damaged.log, 2, 4 * batchBytes)).toBeUndefined();
  });

  test('are reported as damaged if their file has become shorter', async () => {
    const { log, runtime } = await logOf(LARGE);
    const range = rangeAt(log, 0)!;
    log.segments.first!.log.open().truncateSync(100 * KIB);
    await runtime.settle();
    await expect(bytesOfRange(range)).rejects.toThrow(/corrupt: the file is shorter/);
  });

  test('cannot be read after a truncation, even if the file has grown again', async () => {
    const { log, runtime } = await logOf(LARGE);
    const range = rangeAt(log, 0)!;
    log.truncateTo(4);
    await runtime.settle();
    log.appendAsLeader(batchOf({ valueBytes: 300 * KIB }), 1);
    await runtime.settle();
    await expect(bytesOfRange(range)).rejects.toThrow(/cut or deleted/);
  });

  test('can be read from a deleted segment until its file is closed', async () => {
    const { log, runtime } = await logOf(LARGE);
    const range = rangeAt(log, 0)!;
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
