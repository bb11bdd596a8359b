import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { CopyLag } from '../../../../src/broker/mirror/copy/copy-lag.ts';
import {
  compareBatches,
  lastGapEnd,
  runsToInstall,
} from '../../../../src/broker/mirror/copy/source-batches.ts';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import { foreignProducerId } from '../../../../src/common/record/foreign-producer.ts';
import { batchesOf, RecordBatch } from '../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { REGISTRY_PRODUCER_ID } from '../../../../src/common/schemas/topic/topic-records.ts';

const MASK = 5;
const LIMIT = 1 << 20;

/** A batch with the offsets from `baseOffset` on. An `undefined` value was compacted away. */
function batch(baseOffset: number, values: (string | undefined)[], producerId = 7): Buffer {
  const builder = new RecordBatchBuilder({ baseOffset, producerId, producerEpoch: 0, baseSequence: 0 });
  for (const [index, value] of values.entries()) {
    if (value !== undefined)
      builder.append({ key: null, value: Buffer.from(value), timestamp: 1 }, baseOffset + index);
  }
  return builder.build(baseOffset + values.length - 1);
}

const installed = (bytes: Buffer, mask = MASK) =>
  [...runsToInstall(bytes, mask, LIMIT)].flatMap(run => [...batchesOf(run)]);

describe('the batches of a source', () => {
  test("get foreign producer ids and valid checksums, except those without a producer and the registry's", () => {
    const ids = [0, -1, REGISTRY_PRODUCER_ID, foreignProducerId(0, 9)];
    const batches = installed(Buffer.concat(ids.map((id, offset) => batch(offset, ['a'], Number(id)))));
    expect(batches.map(each => each.producerId)).toEqual([
      5 * 2 ** 32,
      -1,
      REGISTRY_PRODUCER_ID,
      12 * 2 ** 32,
    ]);
    expect(batches.every(each => each.isValid())).toBe(true);
  });

  test('are refused if the mask would undo that of an earlier copy', () => {
    expect(() => installed(batch(0, ['a'], MASK * 2 ** 32 + 3))).toThrow('by the same mask');
  });

  test('come in runs that installBatches takes, without the cut-off one at the end', () => {
    const bytes = Buffer.concat(Array.from({ length: 4_002 }, (_, offset) => batch(offset, ['a'])));
    const runs = [...runsToInstall(bytes.subarray(0, -1), MASK, LIMIT)];
    expect(runs.map(run => [...batchesOf(run)].length)).toEqual([2_000, 2_000, 1]);
  });

  test('never come with changed records under a valid checksum, whichever bytes are wrong', async () => {
    const sound = Buffer.concat([batch(0, ['a', 'b']), batch(2, ['c']), batch(3, ['d'])]);
    const payloads = installed(Buffer.from(sound)).map(each => each.bytes.subarray(17));
    const flips = fc.array(fc.tuple(fc.nat(sound.length - 1), fc.integer({ min: 1, max: 255 })), {
      maxLength: 3,
    });
    await fc.assert(
      fc.property(flips, changes => {
        const bytes = Buffer.from(sound);
        for (const [at, bits] of changes) bytes[at] = bytes[at]! ^ bits;
        const taken: Buffer[] = [];
        try {
          for (const run of runsToInstall(bytes, MASK, LIMIT))
            for (const each of batchesOf(run)) taken.push(each.bytes.subarray(17));
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedError);
        }
        expect(taken).toEqual(payloads.slice(0, taken.length));
      }),
      { numRuns: 500 },
    );
  });

  test('have a gap between batches, or inside one', () => {
    const whole = [batch(4, ['a', 'b']), batch(6, ['c'])];
    expect(lastGapEnd(Buffer.concat(whole), 4)).toBe(-1);
    expect(lastGapEnd(Buffer.concat(whole), 3)).toBe(4);
    expect(lastGapEnd(Buffer.concat([...whole, batch(9, ['d'])]), 3)).toBe(9);
    expect(lastGapEnd(batch(4, ['a', undefined]), 4)).toBe(4);
  });

  test.each([
    ['same', batch(4, ['a', 'b']), batch(4, ['a', 'b'])],
    ['same', batch(4, ['a', 'b']), batch(4, [undefined, 'b'])],
    ['unknown', batch(4, ['a', undefined]), batch(4, [undefined, 'b'])],
    ['different', batch(4, ['a', 'b']), batch(4, ['a', 'x'])],
    ['different', batch(4, ['a', 'b']), batch(4, ['a', 'b'], 8)],
    ['different', batch(4, ['a', undefined]), batch(5, ['b', 'c'])],
  ])('compare with their copy as %s (%#)', (expected, ours, theirs) => {
    expect(compareBatches(new RecordBatch(ours), new RecordBatch(theirs), LIMIT)).toBe(expected);
  });
});

test('the lag of a copy never claims a time at which the source had more than the copy has', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(5), fc.nat(4)), { maxLength: 200, size: 'max' }), steps => {
      const lag = new CopyLag();
      const ends: number[] = [];
      let copied = 0;
      for (const [written, fetched] of steps) {
        ends.push((ends.at(-1) ?? 0) + written);
        lag.note(ends.at(-1)!, ends.length - 1);
        copied = Math.min(ends.at(-1)!, copied + fetched);
        expect(ends[lag.completeMs(copied)] ?? 0).toBeLessThanOrEqual(copied);
      }
      lag.note(ends.at(-1) ?? 0, 1_000);
      expect(lag.completeMs(ends.at(-1) ?? 0)).toBe(1_000);
    }),
  );
});
