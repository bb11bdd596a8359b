import { invariant } from '../base/assert.ts';
import { memoryPool } from '../base/bytes/counted-memory.ts';

/** The largest block of an LZ4 frame. Only the pages that a codec has written take physical memory. */
const SCRATCH_BYTES = 4 * 1024 * 1024;

/** The one scratch buffer of this thread, allocated at its first use. */
const scratch: { buffer?: Buffer; isInUse: boolean } = { isInUse: false };

/**
 * Lends the scratch buffer of this thread to `write`, and passes the bytes that `write` returns to `use`. The buffer
 * still holds the output of earlier calls, so `write` must return only bytes that it has written. They are valid until
 * `use` returns; tests overwrite them then, like released memory of the pool.
 */
export function withScratch<T>(write: (scratch: Buffer) => Buffer, use: (output: Buffer) => T): T {
  invariant(!scratch.isInUse, 'memory', 'the scratch buffer is lent while it is in use');
  scratch.buffer ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  scratch.isInUse = true;
  let output: Buffer | undefined;
  try {
    output = write(scratch.buffer);
    return use(output);
  } finally {
    scratch.isInUse = false;
    if (memoryPool.overwritesFreed) output?.fill(0xa5);
  }
}
