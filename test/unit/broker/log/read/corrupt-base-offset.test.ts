import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { INT64_MAX } from '../../../../../src/common/base/int64.ts';
import { ListOffsetsTimestamp } from '../../../../../src/broker/log/read/log-offset-lookup.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf, RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

const NO_TAIL = { tailCacheBytes: 0 };
const SEGMENT = `${DIRECTORY}/00000000000000000000.log`;

interface Corruption {
  /** The true base offsets. The timestamp of a batch is 1000 plus its base offset. */
  readonly bases: readonly number[];
  /** The leader epoch of each batch. */
  readonly epochs?: readonly number[];
  readonly count: number;
  readonly batchBytes: number;
  readonly corrupt: number;
  readonly to: bigint;
  readonly isClosed?: boolean;
  readonly losesIndex?: boolean;
  readonly crashes?: boolean;
}

async function corruptLog(corruption: Corruption) {
  const { bases, epochs, count, batchBytes, corrupt, to, isClosed, losesIndex, crashes } = corruption;
  const first = await openLog({}, new ManualRuntime(), NO_TAIL);
  const { disk } = first.runtime;
  const positions = bases.map((base, at) => {
    const position = first.log.segments.active.stagedBytes;
    const batch = batchOf({ count, valueBytes: Math.ceil(batchBytes / count), timestamp: 1000 + base });
    new RecordBatch(batch).setBaseOffset(base);
    if (epochs) new RecordBatch(batch).setPartitionLeaderEpoch(epochs[at]!);
    first.log.appendAsFollower(batch);
    return position;
  });
  await first.runtime.settle();
  if (isClosed) first.log.roll();
  if (crashes) disk.crash('keep');
  else await closeManager(first);
  const content = Buffer.from(disk.contentOf(SEGMENT));
  content.writeBigInt64BE(to, positions[corrupt]!);
  disk.setContent(SEGMENT, content);
  if (losesIndex) disk.removeFileSync(SEGMENT.replace('.log', '.index'));
  const opened = await openLog({}, new ManualRuntime({ disk }), NO_TAIL);
  opened.log.updateHighWatermark(opened.log.logEndOffset);
  return { ...opened, positions };
}

/** Runs `read`, which may fail only with CORRUPT_MESSAGE. */
async function orCorrupt(read: () => Promise<void>): Promise<void> {
  await read().catch(error => {
    if (error.code !== Errors.CORRUPT_MESSAGE) throw error;
  });
}

function expectTrueBatches(bytes: Buffer, offset: number, count: number): void {
  const claimed = [...batchesOf(bytes)].map(batch => [batch.baseOffset, Number(batch.maxTimestamp) - 1000]);
  const first = offset - (offset % count);
  expect(claimed.length).toBeGreaterThan(0);
  expect(claimed).toEqual(claimed.map((_, at) => [first + at * count, first + at * count]));
}

const BATCHES = 7;
const CORRUPTIONS = fc
  .record({
    count: fc.constantFrom(1, 3),
    batchBytes: fc.constantFrom(10, 2_500, 24_000),
    corrupt: fc.nat(BATCHES - 1),
    by: fc.constantFrom(-100n, -4n, -2n, -1n, 1n, 2n, 4n, 100n, 1n << 56n, undefined),
    isClosed: fc.boolean(),
    losesIndex: fc.boolean(),
  })
  .map(({ by, ...each }) => ({
    ...each,
    bases: Array.from({ length: BATCHES }, (_, at) => at * each.count),
    to:
      by === undefined ? BigInt(INT64_MAX) - BigInt(each.count - 1) : BigInt(each.corrupt * each.count) + by,
  }))
  // A negative offset at the end of a log starts a recovery.
  .filter(({ to, isClosed }) => to >= 0n || isClosed);

describe('with one corrupt base offset', () => {
  it('every read and look-up gives true offsets or an error', async () => {
    await fc.assert(
      fc.property(CORRUPTIONS, async corruption => {
        const { log, runtime } = await corruptLog(corruption);
        runtime.disk.sendsFiles = true;
        const { count, bases } = corruption;
        if (corruption.to >= 0n) expect(log.logEndOffset).toBe(BATCHES * count);
        for (let offset = Number(log.logEndOffset) - 1; offset >= 0; offset--) {
          for (const maxBytes of [1, 80_000]) {
            await orCorrupt(async () => {
              const records = await log.read(offset, maxBytes, 'highWatermark', true).slices[0]!
                .loadForSocket!();
              const bytes = Buffer.isBuffer(records) ? records : Buffer.alloc(records.length);
              if (!Buffer.isBuffer(records)) await records.read(bytes, 0);
              expectTrueBatches(bytes, offset, count);
            });
          }
        }
        for (const base of [...bases, undefined]) {
          await orCorrupt(async () => {
            const target = base === undefined ? ListOffsetsTimestamp.MAX_TIMESTAMP : 1000 + base;
            expect((await log.fetchOffsetByTimestamp(target))?.offset).toBe(base ?? bases.at(-1));
          });
        }
      }),
      { numRuns: 120 },
    );
  });

  it('a truncation keeps exactly the batches below its offset', async () => {
    await fc.assert(
      fc.property(CORRUPTIONS, fc.nat(BATCHES - 1), async (corruption, kept) => {
        const { log, positions } = await corruptLog(corruption);
        log.truncateTo(kept * corruption.count);
        const left = positions.indexOf(log.segments.active.writtenBytes);
        expect(log.logEndOffset).toBe(left * corruption.count);
        // The batch after an index entry has no known predecessor, so the corrupt batch may go with the cut.
        if (left !== kept) expect(left).toBe(corruption.corrupt);
        expect(left).toBeLessThanOrEqual(kept);
      }),
      { numRuns: 80 },
    );
  });

  it.each([1, 10])('a truncation in a gap keeps no later batch of %i records', async count => {
    const corruption = { bases: [0, 20, 30, 40], count, batchBytes: 10, corrupt: 2, to: 12n, isClosed: true };
    const { log, positions } = await corruptLog(corruption);
    log.truncateTo(15);
    expect(log.segments.active.writtenBytes).toBe(positions[1]);
  });

  it('a truncation in a gap keeps no batch of a later epoch that has moved down within the gap', async () => {
    const corruption = {
      bases: [0, 20, 30],
      epochs: [1, 2, 2],
      count: 1,
      batchBytes: 10,
      corrupt: 1,
      to: 12n,
    };
    const { log, positions } = await corruptLog(corruption);
    log.truncateTo(15);
    expect([log.segments.active.writtenBytes, log.logEndOffset]).toEqual([positions[1], 1]);
  });

  it('a recovery does not keep a batch that has moved up', async () => {
    const corruption = { bases: [0, 1, 2, 3], count: 1, batchBytes: 10, corrupt: 1, to: 9n, crashes: true };
    expect((await corruptLog(corruption)).log.logEndOffset).toBe(1);
  });
});

it('a truncation of a sound log with gaps and epochs keeps all batches below its offset', async () => {
  const bases = [2, 6, 10, 11, 15];
  const sound = { bases, epochs: [1, 1, 2, 3, 5], count: 1, batchBytes: 10, corrupt: 0, to: 2n };
  for (const logStart of [0, 8]) {
    for (let offset = logStart; offset <= 15; offset++) {
      const { log, positions } = await corruptLog(sound);
      log.maybeIncrementLogStartOffset(logStart, 'a test');
      log.truncateTo(offset);
      const kept = positions[bases.findIndex(base => base >= offset)];
      expect([log.segments.active.writtenBytes, log.logEndOffset]).toEqual([kept, offset]);
    }
  }
});
