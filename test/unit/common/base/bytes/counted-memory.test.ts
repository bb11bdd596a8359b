import { beforeEach, describe, expect, test } from 'vitest';
import { InvariantError } from '../../../../../src/common/base/assert.ts';
import { MemoryReference, memoryPool } from '../../../../../src/common/base/bytes/counted-memory.ts';

const KIB = 1024;

describe('memory that is used again', () => {
  beforeEach(() => {
    // Servers of other test files have given the pool the times of their clocks.
    memoryPool.trimSometimes(Number.NEGATIVE_INFINITY);
    memoryPool.trim();
    memoryPool.trim();
    expect(memoryPool.freeBytes).toBe(0);
  });

  test('serves the next buffer of a similar size when its last use is released', () => {
    const first = memoryPool.take(16 * KIB);
    const memory = first.bytes.buffer;
    const second = new MemoryReference(first.bytes.subarray(100, 200));
    first.release();
    expect(memoryPool.take(16 * KIB).bytes.buffer).not.toBe(memory);
    second.release();
    const next = memoryPool.take(15 * KIB).bytes;
    expect(next).toHaveLength(15 * KIB);
    expect(next.buffer).toBe(memory);
  });

  test('stays with its other users when one releases twice, which throws', () => {
    const first = memoryPool.take(16 * KIB);
    const second = new MemoryReference(first.bytes.fill(1));
    first.release();
    expect(() => first.release()).toThrow(InvariantError);
    expect(() => first.bytes).toThrow(InvariantError);
    expect(memoryPool.freeBytes).toBe(0);
    expect(second.bytes.every(byte => byte === 1)).toBe(true);
  });

  test('cannot be referenced once it is back in the pool', () => {
    const only = memoryPool.take(16 * KIB);
    const { bytes } = only;
    only.release();
    expect(() => new MemoryReference(bytes)).toThrow(InvariantError);
  });

  test('is overwritten in tests, so that a reader who came too late notices', () => {
    const memory = memoryPool.take(4 * KIB);
    const late = memory.bytes.fill(1).subarray(0, 4);
    memory.release();
    expect([...late]).toEqual([0xa5, 0xa5, 0xa5, 0xa5]);
  });

  test('is at most a quarter larger than asked for', () => {
    for (const size of [2048, 2049, 3000, 16_384, 16_385, 70_000, 1_048_576 + 8192, 4 * KIB * KIB]) {
      const memory = memoryPool.take(size).bytes;
      expect(memory).toHaveLength(size);
      expect(memory.buffer.byteLength).toBeGreaterThanOrEqual(size);
      expect(memory.buffer.byteLength).toBeLessThanOrEqual(size * 1.25);
    }
  });

  test('leaves buffers of other origin alone', () => {
    for (const other of [
      Buffer.alloc(8 * KIB, 1),
      memoryPool.take(100).bytes.fill(1),
      memoryPool.take(5 * KIB * KIB).bytes.fill(1),
    ]) {
      new MemoryReference(other).release();
      expect(other.every(byte => byte === 1)).toBe(true);
    }
    expect(memoryPool.freeBytes).toBe(0);
  });

  test('is given back when it was not needed for a while', () => {
    const taken = Array.from({ length: 4 }, () => memoryPool.take(64 * KIB));
    for (const memory of taken) memory.release();
    expect(memoryPool.freeBytes).toBe(4 * 64 * KIB);
    memoryPool.trim();
    const again = memoryPool.take(64 * KIB);
    again.release();
    memoryPool.trim();
    expect(memoryPool.freeBytes).toBe(64 * KIB);
    memoryPool.trim();
    expect(memoryPool.freeBytes).toBe(0);
  });

  test('is still there when several servers of a process look at the same time', () => {
    memoryPool.take(64 * KIB).release();
    for (const nowMs of [10_000, 10_000, 10_001, 10_999]) memoryPool.trimSometimes(nowMs);
    expect(memoryPool.freeBytes).toBe(64 * KIB);
    memoryPool.trimSometimes(11_000);
    expect(memoryPool.freeBytes).toBe(0);
  });

  test('is kept only up to a limit', () => {
    const taken = Array.from({ length: 40 }, () => memoryPool.take(1024 * KIB));
    for (const memory of taken) memory.release();
    expect(memoryPool.freeBytes).toBe(16 * 1024 * KIB);
  });
});
