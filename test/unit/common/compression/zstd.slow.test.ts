import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { portableZstd, preparePortableZstd } from '../../../../src/common/compression/zstd.ts';

test('the portable codec keeps working when another broker of the process loads it too', async () => {
  // Larger than the first memory of the WebAssembly module, which has to grow.
  const input = Buffer.alloc(24 * 1024 * 1024, 'abc');
  await preparePortableZstd();
  portableZstd.compress(input);
  // A test runner may load Odradek's modules anew, and keep those of its dependencies.
  vi.resetModules();
  const again = await import('../../../../src/common/compression/zstd.ts');
  await again.preparePortableZstd();
  // A second instance of the module would be ready by now.
  await sleep(100);
  for (const codec of [portableZstd, again.portableZstd]) {
    expect(codec.decompress(codec.compress(input), input.length).equals(input)).toBe(true);
  }
});
