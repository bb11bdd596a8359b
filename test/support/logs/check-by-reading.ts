import { checkBatches } from '../../../src/broker/log/segment/batch-check.ts';
import type { BatchSearch, CheckedRun } from '../../../src/common/runtime/checked-run.ts';
import type { DiskFile } from '../../../src/common/runtime/runtime.ts';

/** `DiskFile.checkBatches` as one read of `file` and the portable check. */
export async function checkByReading(
  file: Pick<DiskFile, 'read'>,
  search: BatchSearch,
  target: Buffer = Buffer.allocUnsafe(search.length),
): Promise<CheckedRun> {
  const count = await file.read(target, 0, search.length, search.position);
  const steps = checkBatches(target.subarray(0, count), search);
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}
