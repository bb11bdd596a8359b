import { type Offset, sub64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { replaySteps } from '../../log/producers/log-replay.ts';
import { CorruptSnapshotError, ProducerSnapshotFile } from '../../log/producers/producer-snapshot-file.ts';
import { checkedSteps, type ReadSteps, runInTurns } from '../../log/segment/read-steps.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** The error of work that the log has overtaken. The caller tries again later. */
export function logChangedError(): KafkaError {
  return new KafkaError(Errors.REPLICA_NOT_AVAILABLE, 'the log was truncated, shortened or closed meanwhile');
}

/**
 * Returns the producer snapshot at `offset`, the base offset of a segment. A missing or corrupt snapshot is replayed
 * from the batches and written. Rejects with a `DiskError` or with {@link logChangedError}.
 */
export async function snapshotAt(log: UnifiedLog, offset: Offset): Promise<Buffer> {
  const { life } = log;
  const first = log.segments.first!;
  const check = (): void => {
    if (log.life !== life || first.deleted) throw logChangedError();
  };
  return runInTurns(checkedSteps(snapshotSteps(log, offset), check));
}

function* snapshotSteps(log: UnifiedLog, offset: Offset): ReadSteps<Buffer> {
  const { producerState } = log;
  const { snapshots } = producerState;
  const isLastResort = offset <= log.segments.first!.baseOffset;
  const stored = yield* snapshots.readSteps({ offset, path: snapshots.pathOf(offset), isLastResort });
  if (stored !== undefined) return stored;
  const state = yield* producerState.scratchSteps(log.logStartOffset, sub64(offset, 1));
  yield* replaySteps(state, log.segments, offset);
  const content = state.snapshotContent();
  snapshots.add(offset, content);
  return content.snapshot;
}

/** Checks a snapshot from the tier. A missing one counts as empty. Throws KAFKA_STORAGE_ERROR. */
export function checkedSnapshot(content: Buffer | undefined, offset: Offset): Buffer {
  if (content === undefined || content.length === 0) return ProducerSnapshotFile.format([], 0);
  try {
    ProducerSnapshotFile.check(content);
    return content;
  } catch (error) {
    if (!(error instanceof CorruptSnapshotError)) throw error;
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `the producer snapshot at offset ${offset} in the tier is corrupt: ${error.message}`,
    );
  }
}
