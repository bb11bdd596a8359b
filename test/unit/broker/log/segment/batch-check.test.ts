import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { addon } from '../../../../../src/common/base/addon.ts';
import { INT64_MAX } from '../../../../../src/common/base/int64.ts';
import { batchesOf, RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { type BatchSearch, RUN_STOPS } from '../../../../../src/common/runtime/checked-run.ts';
import { hasNativeBatchCheck } from '../../../../../src/common/runtime/node/disk/native-batch-check.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { checkByReading } from '../../../../support/logs/check-by-reading.ts';
import { batchOf } from '../log-fixture.ts';

const { disk } = new NodeRuntime();
const folder = mkdtempSync(join(tmpdir(), 'odradek-batch-check-'));
const path = join(folder, 'segment.log');
afterAll(() => rmSync(folder, { recursive: true }));

const often = <T>(usual: T, rare: fc.Arbitrary<T>) =>
  fc.oneof({ weight: 3, arbitrary: fc.constant(usual) }, rare);

/** The largest size spans several reads of the addon. */
const BATCH = fc.record({
  count: fc.integer({ min: 1, max: 3 }),
  valueBytes: fc.oneof({ weight: 8, arbitrary: fc.nat(300) }, fc.constantFrom(21_800, 43_650, 140_000)),
  gap: often(0, fc.nat(5)),
  epochStep: often(0, fc.nat(2)),
});
/** Most flips hit a header, whose fields have the most rules. */
const FLIP = fc.record({
  batch: fc.nat(),
  at: fc.oneof({ weight: 4, arbitrary: fc.nat(26) }, fc.nat(400_000)),
  mask: fc.constantFrom(1, 2, 4, 0x80, 0xff),
});
const SEGMENT = fc.record({
  batches: fc.array(BATCH, { minLength: 1, maxLength: 10 }),
  flips: fc.array(FLIP, { maxLength: 2 }),
  tornBytes: often(0, fc.nat(600)),
  zeros: often(0, fc.nat(100)),
});
const READ = fc.record({
  first: often(0, fc.nat()),
  ahead: fc.nat(8),
  length: often(Infinity, fc.oneof(fc.nat(1_000), fc.nat(400_000))),
  maxBytes: often(2 ** 31 - 1, fc.nat(2_000)),
  maxOffset: often<number | bigint>(INT64_MAX, fc.nat(20)),
  minOneBatch: fc.boolean(),
  hasEpochs: fc.boolean(),
});

type ValueOf<Arbitrary> = Arbitrary extends fc.Arbitrary<infer Value> ? Value : never;

function segmentOf({ batches, flips, tornBytes, zeros }: ValueOf<typeof SEGMENT>) {
  const places: { position: number; expected: number }[] = [];
  const epochs: { startOffset: number; epoch: number }[] = [];
  let [position, offset, epoch] = [0, 0, 0];
  const parts = batches.map(({ count, valueBytes, gap, epochStep }) => {
    const batch = new RecordBatch(batchOf({ count, valueBytes }));
    places.push({ position, expected: offset });
    epoch += epochStep;
    if (epoch !== epochs.at(-1)?.epoch) epochs.push({ startOffset: offset, epoch });
    batch.setBaseOffset(offset + gap);
    batch.setPartitionLeaderEpoch(epoch);
    position += batch.sizeInBytes;
    offset += gap + count;
    return batch.buffer;
  });
  const whole = Buffer.concat(parts);
  for (const { batch, at, mask } of flips)
    whole[(places[batch % places.length]!.position + at) % position]! ^= mask;
  const content = Buffer.concat([whole.subarray(0, Math.max(0, position - tornBytes)), Buffer.alloc(zeros)]);
  const searchOf = ({ first, ahead, length, hasEpochs, ...limits }: ValueOf<typeof READ>): BatchSearch => {
    const place = places[first % places.length]!;
    return {
      ...place,
      ...limits,
      length: Math.min(length, position + zeros - place.position),
      startOffset: place.expected + ahead,
      epochs: hasEpochs ? epochs : [],
    };
  };
  return { content, searchOf };
}

test('a run has only valid, ordered and wanted batches, and is the same with the addon', async () => {
  const stops = new Set<string>();
  await fc.assert(
    fc.property(SEGMENT, fc.array(READ, { minLength: 6 }), async (segment, reads) => {
      const { content, searchOf } = segmentOf(segment);
      writeFileSync(path, content);
      const file = disk.openSync(path, 'read');
      try {
        for (const search of reads.map(searchOf)) {
          const run = await checkByReading(file, search);
          const records = content.subarray(run.from, run.to);
          let { expected } = search;
          for (const batch of batchesOf(records)) {
            const isWanted = batch.lastOffset >= search.startOffset && batch.lastOffset < search.maxOffset;
            expect([batch.isValid(), batch.baseOffset >= expected, isWanted]).toEqual([
              true,
              true,
              run.stop !== 'hidden',
            ]);
            expected = batch.nextOffset;
          }
          const target = Buffer.alloc(search.length);
          const native = await file.checkBatches?.(search, target);
          expect(await file.checkBatches?.(search, undefined)).toEqual(native);
          if (native !== undefined || !hasNativeBatchCheck) stops.add(run.stop);
          if (native === undefined) continue;
          expect(native).toEqual(run);
          expect(target.subarray(run.from - search.position, run.to - search.position).equals(records)).toBe(
            true,
          );
        }
      } finally {
        file.closeSync();
      }
    }),
    { numRuns: Number(process.env.DRAWS ?? 300), seed: Number(process.env.SEED ?? 1) },
  );
  expect([...stops].sort()).toEqual([...RUN_STOPS].sort());
});

const checkBatches = addon?.checkBatches;

describe.runIf(hasNativeBatchCheck)('the addon', () => {
  const batch = batchOf();
  const search: BatchSearch = {
    position: 0,
    length: batch.length,
    expected: 0,
    startOffset: 0,
    maxOffset: INT64_MAX,
    maxBytes: batch.length,
    minOneBatch: false,
    epochs: [],
  };

  async function check(name: string, target?: Buffer) {
    const file = disk.openSync(name, 'read');
    try {
      return await file.checkBatches!(search, target);
    } finally {
      file.closeSync();
    }
  }

  test.each([
    { name: 'an old message format', at: 16, value: 1 },
    { name: 'an offset that is not exact as a number', at: 0, value: 1 },
  ])('leaves $name to the portable check', async ({ at, value }) => {
    writeFileSync(path, Buffer.from(batch).fill(value, at, at + 1));
    expect(await check(path)).toBeUndefined();
  });

  test('reports a failed read with the code of the system', async () => {
    await expect(check(folder)).rejects.toMatchObject({ code: 'EISDIR' });
  });

  test('refuses a target that is too small, and other wrong arguments', async () => {
    await expect(check(folder, Buffer.alloc(batch.length - 1))).rejects.toThrow(/wrong search or target/);
    for (const numbers of [[], 'text', [0, -1, 0, 0, 0, 0, 0, 0], [0, 0, 0, 0, 0, 0, 0, 0, 'a', 0]])
      expect(() => checkBatches!(numbers as number[], Buffer.alloc(0))).toThrow(
        /without a search|wrong search or target/,
      );
  });
});
