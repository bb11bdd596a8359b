import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { INT64_MAX, sub64 } from '../../../../src/common/base/int64.ts';
import { OffsetOrder } from '../../../../src/common/record/offset-order.ts';

const shapes = (gap: fc.Arbitrary<number>) =>
  fc.array(fc.record({ gap, span: fc.integer({ min: 1, max: 4 }) }), { minLength: 1, maxLength: 8 });
const GAPS = fc.constantFrom(0, 0, 1, 3, 9);

function layOut(shape: readonly { gap: number; span: number }[]) {
  let end = 100;
  const batches = shape.map(({ gap, span }) => {
    const batch = { baseOffset: end + gap, lastOffsetDelta: span - 1 };
    end += gap + span;
    return batch;
  });
  return { batches, end };
}

function verdicts({ batches, end }: ReturnType<typeof layOut>): boolean[] {
  const order = new OffsetOrder(100);
  return batches.map((batch, at) => order.accept(batch, batches[at + 1]?.baseOffset ?? end));
}

describe('the order of offsets', () => {
  const shift = fc.oneof(fc.integer({ min: -20, max: 20 }), fc.constant(2 ** 40)).filter(by => by !== 0);

  it('accepts every batch of a sound log, with any gaps', async () => {
    await fc.assert(fc.property(shapes(GAPS), shape => verdicts(layOut(shape)).every(Boolean)));
  });

  it('refuses exactly the corrupt batch of a log without gaps', async () => {
    await fc.assert(
      fc.property(shapes(fc.constant(0)), fc.nat(), shift, (shape, slot, by) => {
        const log = layOut(shape);
        log.batches[slot % shape.length]!.baseOffset += by;
        expect(verdicts(log)).toEqual(shape.map((_, at) => at !== slot % shape.length));
      }),
      { numRuns: 1000 },
    );
  });

  it('refuses a corrupt batch that overlaps a neighbour, and at most one neighbour with it', async () => {
    await fc.assert(
      fc.property(shapes(GAPS), fc.nat(), shift, (shape, slot, by) => {
        const log = layOut(shape);
        const at = slot % shape.length;
        if (by >= -shape[at]!.gap && by <= (shape[at + 1]?.gap ?? 0)) return;
        log.batches[at]!.baseOffset += by;
        const refused = verdicts(log).flatMap((isSound, index) => (isSound ? [] : [index]));
        expect([[at], [at - 1, at], [at, at + 1]]).toContainEqual(refused);
      }),
      { numRuns: 3000 },
    );
  });

  it('stops a reader exactly if the ranges overlap or leave their bounds, and before a batch that overlaps', async () => {
    await fc.assert(
      fc.property(shapes(GAPS), fc.nat(), fc.oneof(fc.constant(0), shift), (shape, slot, by) => {
        const { batches, end } = layOut(shape);
        const at = slot % shape.length;
        batches[at]!.baseOffset += by;
        const offsets = batches.flatMap(({ baseOffset, lastOffsetDelta }) =>
          Array.from({ length: lastOffsetDelta + 1 }, (_, delta) => baseOffset + delta),
        );
        const isLegal = [...offsets, end].every((offset, index) => offset > (offsets[index - 1] ?? 99));
        const order = new OffsetOrder(100, end);
        const stop = batches.findIndex(
          (batch, index) => !order.accept(batch, batches[index + 1]?.baseOffset),
        );
        expect(isLegal ? [-1] : [at - 1, at].filter(index => index >= 0)).toContain(stop);
      }),
      { numRuns: 3000 },
    );
  });

  it('refuses a batch that reaches the limit without a gap, runs backwards, or ends beyond 64 bits', () => {
    expect(new OffsetOrder(100, 103).admit({ baseOffset: 100, lastOffsetDelta: 2 })).toBe(true);
    expect(new OffsetOrder(100, 103).admit({ baseOffset: 100, lastOffsetDelta: 3 })).toBe(false);
    expect(new OffsetOrder(100).admit({ baseOffset: 100, lastOffsetDelta: -1 })).toBe(false);
    expect(new OffsetOrder(100).admit({ baseOffset: sub64(INT64_MAX, 2), lastOffsetDelta: 2 })).toBe(false);
  });
});
