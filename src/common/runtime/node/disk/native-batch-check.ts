import { getSystemErrorName } from 'node:util';
import { addon } from '../../../base/addon.ts';
import { type BatchSearch, type CheckedRun, RUN_STOPS } from '../../checked-run.ts';

// Deno's descriptors need not be those of the system.
const checkBatches = process.versions.deno === undefined ? addon?.checkBatches : undefined;
const NO_TARGET = Buffer.alloc(0);

export const hasNativeBatchCheck = checkBatches !== undefined;

/** See `DiskFile.checkBatches`. Needs {@link hasNativeBatchCheck}. */
export async function checkNatively(
  fd: number,
  search: BatchSearch,
  target: Buffer | undefined,
): Promise<CheckedRun | undefined> {
  // The addon judges only offsets that are exact as numbers, so a higher limit may be rounded.
  const numberOf = (offset: number | bigint): number => Math.min(Number(offset), Number.MAX_SAFE_INTEGER);
  const numbers = [
    fd,
    search.position,
    search.length,
    numberOf(search.expected),
    numberOf(search.startOffset),
    numberOf(search.maxOffset),
    numberOf(search.maxBytes),
    Number(search.minOneBatch),
  ];
  for (const { startOffset, epoch } of search.epochs) numbers.push(numberOf(startOffset), epoch);
  const result = await checkBatches!(numbers, target ?? NO_TARGET);
  const errno = result[0]!;
  if (errno !== 0) {
    const code = getSystemErrorName(-errno);
    throw Object.assign(new Error(`${code}: the file cannot be read`), {
      code,
      errno: -errno,
      syscall: 'read',
    });
  }
  const stop = RUN_STOPS[result[1]!];
  return (
    stop && {
      stop,
      from: result[2]!,
      to: result[3]!,
      firstOffset: result[4]!,
      nextOffset: result[5]!,
      lastPosition: result[6]!,
      lastBaseOffset: result[7]!,
      lastExpected: result[8]!,
      badSkipped: result[9]!,
      nextBytes: result[10]!,
      successor: result[11]!,
    }
  );
}
