import type { DiskFile } from '../../../common/runtime/runtime.ts';

/** Reads `length` bytes at `position`. Returns the number of bytes read, which is lower only at the end of the file. */
export function readUpTo(handle: DiskFile, target: Buffer, length: number, position: number): number {
  let done = 0;
  while (done < length) {
    const count = handle.readSync(target, done, length - done, position + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}

/** As {@link readUpTo}, off the event loop. */
export async function readUpToAsync(
  handle: Pick<DiskFile, 'read'>,
  target: Buffer,
  length: number,
  position: number,
): Promise<number> {
  let done = 0;
  while (done < length) {
    const count = await handle.read(target, done, length - done, position + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}
