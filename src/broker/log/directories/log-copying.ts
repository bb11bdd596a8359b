import { min64 } from '../../../common/base/int64.ts';
import type { UnifiedLog } from '../unified-log.ts';

const CHUNK_BYTES = 1024 * 1024;

/** Appends records to `copy`, which will replace `current`. Resolves with the byte count once they are written. */
export async function appendCopied(
  current: UnifiedLog,
  copy: UnifiedLog,
  parts: readonly Buffer[],
): Promise<number> {
  // Copy the bytes: the buffers may belong to the current log.
  const records = Buffer.concat(parts);
  await new Promise<void>((resolve, reject) => {
    const info = copy.appendAsFollower(records);
    copy.writeStaged();
    info.onWritten(error => (error === undefined ? resolve() : reject(error)));
  });
  // The copy has no high watermark, and would otherwise keep all its ended transactions in memory.
  copy.producerState.onHighWatermarkUpdated(min64(current.highWatermark, copy.logEndOffset));
  return records.length;
}

/** Appends the remaining records of `current` to `copy`, if they are in memory. Returns whether both logs end alike. */
export function copyRestNow(current: UnifiedLog, copy: UnifiedLog): boolean {
  while (copy.logEndOffset < current.logEndOffset) {
    const { slices } = current.read(copy.logEndOffset, CHUNK_BYTES, 'logEnd', true);
    const parts: Buffer[] = [];
    for (const slice of slices) {
      const loaded = slice.load();
      if (loaded instanceof Promise) {
        loaded.catch(() => {});
        return false;
      }
      parts.push(loaded);
    }
    const before = copy.logEndOffset;
    copy.appendAsFollower(Buffer.concat(parts));
    copy.finishAppends();
    if (copy.logEndOffset === before) return false;
  }
  return current.stagedEndOffset === copy.logEndOffset && !copy.isDiskSlow;
}
