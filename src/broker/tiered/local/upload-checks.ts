import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/**
 * Checks the batches of a closed segment, and prepares its indexes. A bad copy in the tier
 * would let the other replicas delete their sound ones. Rejects with CORRUPT_MESSAGE or with a `DiskError`. The
 * outcome means nothing if `isGone` is true afterwards.
 */
export async function checkBeforeUpload(
  log: UnifiedLog,
  segment: LogSegment,
  isGone: () => boolean,
): Promise<void> {
  const { indexes } = segment;
  refuseCorruption(log, segment);
  let fitsEpochs = true;
  const steps = segment.readSteps({
    endOffset: log.segments.endOf(segment, log.stagedEndOffset),
    take(batch) {
      fitsEpochs &&= hasRecordedEpoch(log, batch);
      return !log.corruption.doubtsEpochOf(batch, segment);
    },
  });
  const { position } = await runInTurns(steps, 0);
  if (isGone()) return;
  refuseCorruption(log, segment, position < segment.writtenBytes ? position : undefined);
  if (!fitsEpochs)
    throw new KafkaError(
      Errors.CORRUPT_MESSAGE,
      `${segment.log.path} is not copied, because its batches contradict ${log.epochs.path}: ` +
        'remove that file while the broker is stopped, and it is rebuilt',
    );
  // The tier's retention goes by the highest timestamp.
  indexes.proveMaxTimestamp();
  await runInTurns(indexes.prepareSteps(), 0);
  if (isGone()) return;
  refuseCorruption(log, segment);
  refuseHiddenTransactions(log, segment);
}

/** A copy keeps the recorded epochs for good, and its readers compare them with each batch. Old formats have -1. */
function hasRecordedEpoch({ corruption }: UnifiedLog, batch: RecordBatch): boolean {
  const epoch = batch.partitionLeaderEpoch;
  return epoch === -1 || (epoch >= 0 && epoch === (corruption.epochAt(batch.baseOffset) ?? epoch));
}

/** `position` is that of a bad batch which the log may not know yet. */
function refuseCorruption(
  { corruption }: UnifiedLog,
  segment: LogSegment,
  position = segment.corruption[0]?.position,
): void {
  if (position === undefined) return;
  corruption.suspect(segment, position, 'upload');
  throw new KafkaError(
    Errors.CORRUPT_MESSAGE,
    `${segment.log.path} is corrupt at position ${position}, so it is not copied: let another replica lead the ` +
      'partition. If there is none, see docs/operators/TIERED-STORAGE.md',
  );
}

/** Behind skipped bytes, the transaction indexes and producer snapshots may be wrong. */
function refuseHiddenTransactions({ corruption }: UnifiedLog, { baseOffset }: LogSegment): void {
  const hiding = [...corruption.all, ...corruption.suspected].find(
    ({ segment }) =>
      segment.baseOffset <= baseOffset && !segment.deleted && corruption.hasMisledTransactions(segment),
  );
  if (hiding === undefined) return;
  throw new KafkaError(
    Errors.CORRUPT_MESSAGE,
    `corruption in ${hiding.segment.log.path} may hide a part of a transaction, so no later segment is copied until ` +
      'it is repaired: see odradek why healing',
  );
}
