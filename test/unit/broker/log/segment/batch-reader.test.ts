import { expect, test } from 'vitest';
import { type BatchRead, readBatches } from '../../../../../src/broker/log/segment/batch-reader.ts';
import type { ReadStep } from '../../../../../src/broker/log/segment/read-steps.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf } from '../log-fixture.ts';

function batchAt(offset: number, valueBytes = 1000): Buffer {
  const bytes = batchOf({ valueBytes });
  bytes.writeBigInt64BE(BigInt(offset));
  return bytes;
}

function read(parts: Buffer[], options: Partial<BatchRead> = {}) {
  const file = new ManualRuntime().disk.openSync('/0.log', 'write');
  const bytes = Buffer.concat(parts);
  const steps = readBatches(file, { from: { position: 0, offset: 0 }, to: bytes.length, ...options });
  let bytesRead = 0;
  let step = steps.next();
  while (step.done !== true) {
    const { target, position, length } = step.value as ReadStep;
    bytesRead += length;
    step = steps.next(bytes.copy(target, 0, position, position + length));
  }
  return { ...step.value, bytesRead };
}

test.each([10, 5_000, 300_000])('each byte is read once, with records of %i bytes', valueBytes => {
  const batches = Array.from({ length: 20 }, (_, offset) => batchAt(offset, valueBytes));
  const size = 20 * batches[0]!.length;
  expect(read(batches)).toEqual({ position: size, offset: 20, bytesRead: size });
});

test('only a read that may pass a corrupt range looks for its end', () => {
  const parts = [batchAt(0), Buffer.alloc(1_000_000), batchAt(5)];
  expect(read(parts)).toMatchObject({ offset: 1, fault: { kind: 'framing' }, bytesRead: 16_384 });
  expect(read(parts, { passes: () => false }).fault).toMatchObject({ firstOffset: 1, endOffset: 5 });
  expect(read(parts, { passes: () => true }).offset).toBe(6);
});

test('a very large batch in front of a torn one is verified', () => {
  const parts = [batchAt(0, 17 * 1024 * 1024), batchAt(1).subarray(0, 100)];
  expect(read(parts)).toMatchObject({ offset: 1, fault: { kind: 'framing' } });
});
