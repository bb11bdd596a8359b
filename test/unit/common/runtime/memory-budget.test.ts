import { expect, test } from 'vitest';
import { MemoryBudget, memoryTotalOf } from '../../../../src/common/runtime/memory-budget.ts';

const MIB = 1024 * 1024;

test('the total follows the smaller of the memory and the heap limit', () => {
  expect(memoryTotalOf(628 * MIB, 4096 * MIB)).toBe(300 * MIB);
  expect(memoryTotalOf(24_000 * MIB, 400 * MIB)).toBe(400 * MIB);
});

test.each([64, 300, 4096, 65_536])('parts that fill up in turn stay within a total of %i MiB', total => {
  const { parts, lastingParts } = new MemoryBudget(total * MIB);
  const passing = parts.filter(part => part.floorBytes > 0 && !lastingParts.some(each => each === part));
  for (const part of [...lastingParts, ...passing]) {
    const { limitBytes } = part;
    expect(limitBytes).toBeGreaterThanOrEqual(part.floorBytes);
    part.usedBytes = () => limitBytes;
  }
  expect(parts.reduce((sum, part) => sum + part.usedBytes(), 0)).toBeLessThanOrEqual(total * MIB);
});

test('a lasting part may use what the others leave free, and passing memory gives way to it', () => {
  const { producers, groups, requests } = new MemoryBudget(1000 * MIB);
  const [alone, idle] = [producers.limitBytes, requests.limitBytes];
  expect(alone).toBeGreaterThan(500 * MIB);
  requests.usedBytes = () => idle;
  expect(producers.limitBytes).toBe(alone);
  groups.usedBytes = () => groups.floorBytes + 50 * MIB;
  expect(producers.limitBytes).toBe(alone - 50 * MIB);
  producers.usedBytes = () => alone - 50 * MIB;
  expect(requests.limitBytes).toBeLessThan(idle);
});

test('a full part leaves room for a small part, and both can still grow', () => {
  const { producers, groups } = new MemoryBudget(1000 * MIB);
  for (const part of [producers, groups]) {
    const { limitBytes } = part;
    expect(limitBytes).toBeGreaterThanOrEqual(40 * MIB);
    part.usedBytes = () => limitBytes;
  }
  for (const part of [producers, groups]) expect(part.ceilingBytes - part.usedBytes()).toBe(40 * MIB);
});

test('the memory for the shards of a failed broker is kept free', () => {
  const { producers, groups } = new MemoryBudget(1000 * MIB);
  const alone = groups.limitBytes;
  groups.takeoverFactor = 1.5;
  expect(groups.limitBytes).toBe(Math.floor(alone / 1.5));
  groups.usedBytes = () => 100 * MIB;
  expect(producers.limitBytes).toBe(alone + groups.floorBytes - 150 * MIB);
});

test('clients can connect to a broker that has taken the groups of all others', () => {
  const { groups, connections } = new MemoryBudget(1000 * MIB);
  groups.takeoverFactor = 1.5;
  groups.usedBytes = () => 1000 * MIB;
  expect(connections.limitBytes).toBe(100 * MIB);
});
