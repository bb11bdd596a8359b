import { expect, test } from 'vitest';
import {
  combineStateBatches,
  type StateBatch,
} from '../../../../../src/broker/coordinator/share-state/state-batches.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { SEED } from '../../../../support/runner/seed.ts';

const OFFSETS = 30;

/** `first-last state*count`, as the tests name batches. */
function parse(text: string): StateBatch[] {
  return text.split(' ').flatMap(each => {
    const match = /^(\d+)-(\d+):(\d)x(\d+)$/.exec(each);
    if (match === null) return [];
    const [firstOffset, lastOffset, deliveryState, deliveryCount] = match.slice(1).map(Number);
    return [{ firstOffset, lastOffset, deliveryState, deliveryCount }] as StateBatch[];
  });
}

function print(batches: readonly StateBatch[]): string {
  return batches.map(b => `${b.firstOffset}-${b.lastOffset}:${b.deliveryState}x${b.deliveryCount}`).join(' ');
}

/** The states of the single offsets, the slow and simple way. */
function simple(batches: readonly StateBatch[], startOffset: number): string[] {
  return Array.from({ length: OFFSETS }, (_, offset) => {
    const there = batches.filter(b => b.firstOffset <= offset && offset <= b.lastOffset);
    if (there.length === 0 || offset < startOffset) return '';
    const highest = Math.max(...there.map(b => 100 * b.deliveryCount + b.deliveryState));
    return `${highest % 100}x${Math.floor(highest / 100)}`;
  });
}

test.each([
  ['a later delivery stands inside an earlier one', '0-9:0x1 3-5:2x2', -1, '0-2:0x1 3-5:2x2 6-9:0x1'],
  ['of one delivery the higher state stays', '0-9:2x1 0-9:0x1', -1, '0-9:2x1'],
  ['an earlier delivery changes nothing', '0-9:0x2 2-4:2x1', -1, '0-9:0x2'],
  ['neighbours that are alike are joined', '5-9:2x1 0-4:2x1 11-12:2x1', -1, '0-9:2x1 11-12:2x1'],
  ['what is below the start offset goes', '0-3:0x1 4-9:0x1 12-12:0x3', 6, '6-9:0x1 12-12:0x3'],
  ['nothing is nothing', '', 5, ''],
])('%s', (_name, batches, startOffset, combined) => {
  expect(print(combineStateBatches(parse(batches), startOffset))).toBe(combined);
});

test('offsets above 2^53 stay exact', () => {
  const high = 2n ** 60n;
  const batches = [
    { firstOffset: high, lastOffset: high + 9n, deliveryState: 0, deliveryCount: 1 },
    { firstOffset: high + 3n, lastOffset: high + 3n, deliveryState: 2, deliveryCount: 1 },
  ];
  expect(print(combineStateBatches(batches, high + 1n))).toBe(
    `${high + 1n}-${high + 2n}:0x1 ${high + 3n}-${high + 3n}:2x1 ${high + 4n}-${high + 9n}:0x1`,
  );
});

test('any batches give each record the state that it has in the simple way, in as few batches as can be', () => {
  const { random } = new ManualRuntime({ seed: SEED });
  for (let round = 0; round < 500; round++) {
    const batches = Array.from({ length: random.below(8) }, () => {
      const firstOffset = random.below(OFFSETS);
      const lastOffset = firstOffset + random.below(OFFSETS - firstOffset);
      return { firstOffset, lastOffset, deliveryState: random.below(5), deliveryCount: 1 + random.below(3) };
    });
    const startOffset = random.below(OFFSETS) - 1;
    const combined = combineStateBatches(batches, startOffset);
    const states = simple(batches, startOffset);
    expect(simple(combined, -1)).toEqual(states);
    const runs = states.filter((state, offset) => state !== '' && state !== states[offset - 1]);
    expect(combined.length).toBe(runs.length);
  }
});
