import { expect, test } from 'vitest';
import { freeBuffer } from '../../../../../../src/common/runtime/node/http/free-buffer.ts';

test.each([16_384, 65_536])('frees a read of %i bytes from a socket', size => {
  const chunk = Buffer.allocUnsafeSlow(size);
  freeBuffer(chunk);
  expect(chunk).toHaveLength(0);
});

test("leaves a part of Node's pool, and a view of other memory", () => {
  const chunks = [Buffer.allocUnsafe(Buffer.poolSize / 2 - 1), Buffer.alloc(65_536).subarray(1)];
  chunks.forEach(freeBuffer);
  expect(chunks.map(({ length }) => length)).toEqual([Buffer.poolSize / 2 - 1, 65_535]);
});
