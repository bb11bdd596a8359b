import type { RawRecord } from '../support/wire/raw-batch.ts';

/** The records of one batch. */
export interface BatchShape {
  readonly records: number;
  readonly valueBytes: number;
  /** A load takes turns among this many batches, so that the processor cannot learn the branches of one. */
  readonly batches: number;
}

export const SHAPES = {
  small: { records: 160, valueBytes: 100, batches: 32 },
  large: { records: 500, valueBytes: 1_000, batches: 4 },
  four: { records: 4, valueBytes: 100, batches: 32 },
  one: { records: 1, valueBytes: 100, batches: 32 },
} as const satisfies Record<string, BatchShape>;

export type ShapeName = keyof typeof SHAPES;

const EVENTS = ['page_viewed', 'item_added', 'item_removed', 'order_placed'];
const REGIONS = ['eu-central', 'us-east', 'ap-south'];

/**
 * The records of each batch of a shape, the same in every run. A value is a row of JSON objects, cut to its size.
 * The values compress about four to one: three to one with lz4 and snappy, five to seven with gzip and zstd.
 */
export function jsonRecords(shape: BatchShape): RawRecord[][] {
  let state = 1;
  const draw = (limit: number): number => {
    // A linear congruential generator; its upper bits are random enough.
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
  const event = (): string =>
    JSON.stringify({
      userId: draw(1e7),
      trace: [draw(2 ** 24), draw(2 ** 24)].map(part => part.toString(16)).join(''),
      event: EVENTS[draw(EVENTS.length)],
      amount: draw(1e3),
      currency: 'EUR',
      status: 'accepted',
      region: REGIONS[draw(REGIONS.length)],
    });
  const record = (): RawRecord => {
    let value = '';
    while (value.length < shape.valueBytes) value += event();
    return { key: null, value: value.slice(0, shape.valueBytes) };
  };
  return Array.from({ length: shape.batches }, () => Array.from({ length: shape.records }, record));
}
