import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { add64, type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { Damage, LogSegment } from '../segment/log-segment.ts';
import { hasOddEpoch } from '../damage/segment-check.ts';
import { addToRuns, type EpochRun } from '../leader-epoch-file-cache.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { CheckedCopy } from './checked-copy.ts';
import { type CopySource, RepairRefusedError } from './copy-source.ts';
import { readBytes, soundSteps } from './local-bytes.ts';
import { PATCH_BYTES_MAX } from './patch.ts';

/**
 * For a source that contradicts the recorded leader epochs at `offset`. Returns the source's epochs from there up to
 * the log's next sound batch, if the source has the epoch of that batch too: both have the same history then (R1). No
 * checksum covers an epoch, so the source's epochs must not fall, and two reads must agree. Otherwise returns none.
 */
export async function epochsOfSource(
  log: UnifiedLog,
  source: CopySource,
  offset: Offset,
  pause: () => Promise<void>,
): Promise<EpochRun[]> {
  try {
    const sound = await firstSoundBatch(log, offset, pause);
    if (sound === undefined) return [];
    const from = max64(add64(offset, -1), log.logStartOffset);
    const read = () => runsOf(new CheckedCopy(log, source, false), from, sound, pause);
    const [runs, again] = [await read(), await read()];
    const isInOrder = runs.every(({ epoch }, slot) => epoch > (runs[slot - 1]?.epoch ?? -1));
    if (!isInOrder || runs.at(-1)?.epoch !== sound.epoch || textOf(runs) !== textOf(again)) return [];
    return runs
      .map(run => ({ ...run, startOffset: max64(run.startOffset, offset) }))
      .filter(({ startOffset, endOffset }) => startOffset < endOffset);
  } catch (error) {
    if (error instanceof RepairRefusedError) return [];
    throw error;
  }
}

/**
 * For a log without any source. Returns the epoch of a batch whose only fault is that it contradicts the recorded
 * epochs, if it fits between its neighbours. Nothing shows which of the two is wrong, and no other copy depends on it.
 */
export async function epochOfOnlyCopy(log: UnifiedLog, damage: Damage): Promise<EpochRun[]> {
  const { firstOffset, endOffset } = damage;
  const batch = await batchWithOddEpoch(log, damage);
  if (batch === undefined || !fitsNeighbours(log, damage, batch)) return [];
  return [{ epoch: batch.partitionLeaderEpoch, startOffset: firstOffset, endOffset }];
}

/** The batches of `damage` of which only the leader epoch is in doubt, as far as their lengths lead. By offset. */
export async function batchesWithOddEpoch(log: UnifiedLog, damage: Damage): Promise<RecordBatch[]> {
  const { segment, position, endPosition, endOffset } = damage;
  const bytes = await readBytes(log, segment, position, Math.min(endPosition, position + PATCH_BYTES_MAX));
  const odd: RecordBatch[] = [];
  try {
    for (const batch of storedBatchesOf(bytes)) {
      if (!batch.isValid()) continue;
      const { baseOffset } = batch;
      const isInPlace =
        baseOffset >= (odd.at(-1)?.nextOffset ?? damage.firstOffset) && baseOffset < endOffset;
      if (isInPlace && batch.lastOffset < endOffset && hasOddEpoch(batch, log.damage)) odd.push(batch);
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
  }
  return odd;
}

/**
 * The leader epoch of the last sound batch before `damage`, or the recorded one if that is lower: either may be wrong.
 * 0 if no such batch is near.
 */
export async function epochBefore(log: UnifiedLog, damage: Damage): Promise<LeaderEpoch> {
  const offset = add64(damage.firstOffset, -1);
  const segment = log.segments.floor(offset);
  if (segment === undefined) return 0;
  const end = segment === damage.segment ? damage.position : segment.writtenBytes;
  let epoch = 0;
  const steps = soundSteps(log, segment, [await floorOf(segment, offset), end], batch => {
    epoch = batch.partitionLeaderEpoch;
    return true;
  });
  await runInTurns(steps, 0);
  return Math.min(epoch, log.damage.epochAt(offset) ?? 0);
}

/** The batch that is all of `damage`, if only its leader epoch is in doubt. */
export async function batchWithOddEpoch(log: UnifiedLog, damage: Damage): Promise<RecordBatch | undefined> {
  const [batch] = damage.kind === 'epoch' ? await batchesWithOddEpoch(log, damage) : [];
  return batch?.sizeInBytes === damage.endPosition - damage.position ? batch : undefined;
}

export function fitsNeighbours(
  log: UnifiedLog,
  { firstOffset, endOffset }: Damage,
  batch: RecordBatch,
): boolean {
  const epoch = batch.partitionLeaderEpoch;
  const lowest = log.damage.epochAt(add64(firstOffset, -1)) ?? 0;
  return epoch >= lowest && epoch <= (log.damage.epochAt(endOffset) ?? -1);
}

async function floorOf(segment: LogSegment, offset: Offset): Promise<number> {
  try {
    return await runInTurns(segment.indexes.floorSteps(offset));
  } catch (error) {
    throw segment.deleted ? new RepairRefusedError('this log was compacted or shortened meanwhile') : error;
  }
}

async function firstSoundBatch(
  log: UnifiedLog,
  offset: Offset,
  pause: () => Promise<void>,
): Promise<EpochRun | undefined> {
  const found: EpochRun[] = [];
  for (const segment of [...log.segments.overlapping(offset, log.logEndOffset)]) {
    await pause();
    if (segment.deleted) return undefined;
    const steps = soundSteps(log, segment, [await floorOf(segment, offset), segment.writtenBytes], batch => {
      if (batch.lastOffset >= offset) addToRuns(found, batch);
      return found.length === 0;
    });
    await runInTurns(steps, 0);
    if (found.length > 0) break;
  }
  return found[0];
}

/** The epochs of a source from `from` up to its batch that holds or follows the end of `last`. */
async function runsOf(
  copy: CheckedCopy,
  from: Offset,
  last: EpochRun,
  pause: () => Promise<void>,
): Promise<EpochRun[]> {
  const runs: EpochRun[] = [];
  for (let next = from; next < last.endOffset; ) {
    const batch = await copy.at(next);
    await pause();
    addToRuns(runs, batch);
    next = batch.nextOffset;
  }
  return runs.map(run => ({ ...run, endOffset: min64(run.endOffset, last.endOffset) }));
}

function textOf(runs: readonly EpochRun[]): string {
  return runs.map(({ epoch, startOffset, endOffset }) => `${epoch} ${startOffset} ${endOffset}`).join();
}
