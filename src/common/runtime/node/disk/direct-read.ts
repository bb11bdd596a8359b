import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';

declare global {
  interface BufferConstructor {
    /** Node has `alignment` since 26.8, and its types lack it. */
    allocUnsafeSlow(size: number, alignment: number): Buffer<ArrayBuffer>;
  }
}

/** O_DIRECT needs positions, lengths and addresses that are multiples of the disk's block, which has at most 4 KiB. */
const BLOCK_BYTES = 4096;
const BUFFER_BYTES = 320 * 1024;

/** One buffer for each read that has run at the same time as others, which the thread pool limits. */
const idleBuffers: Buffer[] = [];

/**
 * Reads from the disk itself, and leaves the page cache as it is. Linux first writes back changed pages of the range.
 * Resolves with the count of `DiskFile.read`, or with `undefined` if the system cannot read this file in that way.
 */
export async function readDirect(
  fd: number,
  target: Buffer,
  length: number,
  position: number,
): Promise<number | undefined> {
  if (process.platform !== 'linux') return undefined;
  const buffer = idleBuffers.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES, BLOCK_BYTES);
  let file: FileHandle | undefined;
  try {
    // The file's path may name another file by now.
    file = await open(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT);
    let done = 0;
    while (done < length) {
      const before = (position + done) % BLOCK_BYTES;
      const blocks = Math.ceil((before + length - done) / BLOCK_BYTES);
      const wanted = Math.min(blocks * BLOCK_BYTES, BUFFER_BYTES);
      const { bytesRead } = await file.read(buffer, 0, wanted, position + done - before);
      if (bytesRead <= before) break;
      // A read also ends early in front of a bad block. The next one then reports it.
      done += buffer.copy(target, done, before, Math.min(bytesRead, before + length - done));
    }
    return done;
  } catch (error) {
    if (file === undefined || (error as { code?: string }).code === 'EINVAL') return undefined;
    throw error;
  } finally {
    idleBuffers.push(buffer);
    await file?.close();
  }
}
