import { expect, test } from 'vitest';
import { MemoryBudget, memoryTotalOf } from '../../../../src/common/runtime/memory-budget.ts';

const MIB = 1024 * 1024;

test('the total follows the smaller of the memory and the heap limit', () => {
  expect(memoryTotalOf(768 * MIB, 4096 * MIB)).toBe(256 * MIB);
  expect(memoryTotalOf(24_000 * MIB, 400 * MIB)).toBe(400 * MIB);
});

test.each([64, 300, 4096, 65_536])('the parts of %i MiB stay within that total', total => {
  const { parts } = new MemoryBudget(total * MIB);
  expect(parts.reduce((sum, part) => sum + part.limitBytes, 0)).toBeLessThanOrEqual(total * MIB);
});
