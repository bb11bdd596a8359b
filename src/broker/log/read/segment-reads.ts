import { type MemoryReference, memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { BatchSearch, CheckedRun } from '../../../common/runtime/checked-run.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { readsFor } from '../disk/file-in-lane.ts';
import type { VolumeUser } from '../disk/volume-user.ts';
import { checkBatches } from '../segment/batch-check.ts';
import { readUpToAsync } from '../segment/disk-bytes.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogState } from '../state/log-state.ts';

/*
 * Reads of a .log off the event loop. They reject with KAFKA_STORAGE_ERROR, or with OFFSET_OUT_OF_RANGE if the segment
 * was deleted meanwhile.
 */

export const SHORTER_FILE = 'the file is shorter than it was';

/** Logs the corruption, has the segment checked, and returns the error for the reader. */
export function corruptionIn(
  log: LogState,
  segment: LogSegment,
  position: number,
  reason: string,
): KafkaError {
  log.corruption.suspect(segment, position, 'read');
  if (segment.deleted && reason === SHORTER_FILE)
    return new KafkaError(Errors.OFFSET_OUT_OF_RANGE, 'the segment was removed');
  log.environment.logger.error('a segment contains corrupt data', {
    path: segment.log.path,
    position,
    reason,
  });
  return new KafkaError(Errors.CORRUPT_MESSAGE, `a batch on disk is corrupt: ${reason}`);
}

/** Fills `target` with unchecked bytes. Returns fewer only at the end of the file. */
export function readSegment(
  log: LogState,
  segment: LogSegment,
  position: number,
  target: Buffer,
  user: VolumeUser,
): Promise<Buffer> {
  return withFile(log, segment, position, async file =>
    target.subarray(0, await readUpToAsync(readsFor(user, file), target, target.length, position)),
  );
}

/**
 * Where checked batches go. `socket`: they may stay in their file. `replica`: into memory, for a reader up to the log
 * end, which does not wait for time in a turn of the event loop.
 */
export type Destination = 'socket' | 'memory' | 'replica';

export interface CheckedBytes {
  readonly run: CheckedRun;
  /** The range of the search, valid up to the end of the run. `undefined` if the batches have stayed in their file. */
  readonly memory: MemoryReference | undefined;
}

/** Reads and checks the range of `search`: in one call of the runtime if it can, or else on the event loop. */
export function checkSegment(
  log: LogState,
  segment: LogSegment,
  search: BatchSearch,
  destination: Destination,
  user: VolumeUser,
): Promise<CheckedBytes> {
  const { position, length } = search;
  return withFile(log, segment, position, async file => {
    let memory = destination === 'socket' && file.canSend?.() === true ? undefined : memoryPool.take(length);
    const reads = readsFor(user, file);
    try {
      const checking = reads.checkBatches?.(search, memory?.bytes);
      const run = checking && (await checking);
      if (run !== undefined) return { run, memory };
      memory ??= memoryPool.take(length);
      const count = await readUpToAsync(reads, memory.bytes, length, position);
      const steps = checkBatches(memory.bytes.subarray(0, count), search);
      const { answers } = log.environment.runtime.turns;
      let step = steps.next();
      for (; step.done !== true; step = steps.next())
        if (destination !== 'replica' && answers.isOver) await answers.next();
      return { run: step.value, memory };
    } catch (error) {
      memory?.release();
      throw error;
    }
  });
}

/** Keeps the file open until `read` has ended, so that its descriptor cannot come to name another file. */
async function withFile<Result>(
  { dir, corruption }: LogState,
  segment: LogSegment,
  position: number,
  read: (file: DiskFile) => Promise<Result>,
): Promise<Result> {
  if (dir.isOffline) throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${dir.path} is offline`);
  const { log } = segment;
  try {
    const file = log.pin();
    try {
      return await read(file);
    } finally {
      log.unpin();
    }
  } catch (error) {
    if (segment.deleted)
      throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, 'the segment was deleted while it was read');
    throw (await corruption.checker?.onReadError(error, segment, position)) ?? dir.storageError(error);
  }
}
