import { max64, min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { TransactionAudit } from '../../log/audit/transaction-audit.ts';
import { outcomeOf } from '../../log/audit/transaction-steps.ts';
import { lostEnd } from '../../log/segment/damaged-range.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';
import type { AbortedTxn } from '../../log/segment/transaction-index.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { logChangedError, snapshotAt } from './boundary-snapshots.ts';

/**
 * Checks the batches and the transaction index of a closed segment, and prepares its indexes. A bad copy in the tier
 * would let the other replicas delete their sound ones. Rejects with CORRUPT_MESSAGE or with a `DiskError`. The
 * outcome means nothing if `isGone` is true afterwards.
 */
export async function checkBeforeCopy(
  log: UnifiedLog,
  segment: LogSegment,
  isGone: () => boolean,
): Promise<void> {
  const { indexes } = segment;
  refuseDamage(log, segment);
  let hasAborts = false;
  let fitsEpochs = true;
  const steps = segment.readSteps({
    endOffset: log.segments.endOf(segment, log.stagedEndOffset),
    take(batch) {
      hasAborts ||= batch.isControlBatch && outcomeOf(batch) === 'abort';
      fitsEpochs &&= hasRecordedEpoch(log, batch);
      return !log.damage.doubtsEpochOf(batch, segment);
    },
  });
  const { position, offset } = await runInTurns(steps, 0);
  if (isGone()) return;
  refuseDamage(log, segment, position < segment.writtenBytes ? position : undefined);
  refuseGap(log, segment, offset);
  if (!fitsEpochs)
    throw new KafkaError(
      Errors.CORRUPT_MESSAGE,
      `${segment.log.path} is not copied, because its batches contradict ${log.local.leaderEpochCache.path}: ` +
        'remove that file while the broker is stopped, and it is rebuilt',
    );
  // The tier's retention goes by the highest timestamp.
  indexes.proveMaxTimestamp();
  await runInTurns(indexes.prepareSteps(), 0);
  if (isGone()) return;
  const isAudited = hasAborts || !indexes.transactions.isEmpty;
  if (isAudited) await auditIndex(log, segment);
  if (isGone()) return;
  refuseDamage(log, segment);
  refuseHiddenTransactions(log, segment);
  // The copy rebuilds a lost index itself.
  if (isAudited && indexes.needsAudit && !indexes.transactions.isLost)
    throw new KafkaError(
      Errors.CORRUPT_MESSAGE,
      `${indexes.transactions.file.path} is wrong, or cannot be checked while the partition has corruption, so its ` +
        'segment is not copied: let another replica lead the partition, or see odradek why healing',
    );
}

/**
 * A copy stands for all offsets up to the next segment. If no fact explains a gap before that, a segment may have gone
 * with the manifest, so a repair first asks the other replicas. `offset` follows the last batch.
 */
function refuseGap(log: UnifiedLog, segment: LogSegment, offset: Offset): void {
  const { manifest, mayBeCompacted, environment } = log.local;
  const end = log.segments.endOf(segment, log.stagedEndOffset);
  if (offset >= end || !log.config.remoteStorageEnable || mayBeCompacted || manifest.hasGaps) return;
  if (end <= max64(manifest.lostUpTo, manifest.unrecordedRemovalsEnd)) return;
  const range = lostEnd({ position: segment.writtenBytes, offset }, end);
  segment.damage = [{ ...range, segment, foundBy: 'upload', foundMs: environment.runtime.clock.wallMs() }];
  log.damage.checker?.refresh();
  refuseDamage(log, segment);
}

/** A copy keeps the recorded epochs for good, and its readers compare them with each batch. Old formats have -1. */
function hasRecordedEpoch({ damage }: UnifiedLog, batch: RecordBatch): boolean {
  const epoch = batch.partitionLeaderEpoch;
  return epoch === -1 || (epoch >= 0 && epoch === (damage.epochAt(batch.baseOffset) ?? epoch));
}

/** Only the batches from an entry's first offset on can show that this offset is too low. */
async function auditIndex(log: UnifiedLog, segment: LogSegment): Promise<void> {
  const { segments, damage } = log;
  const { transactions } = segment.indexes;
  if (damage.all.length > 0) return;
  let from = segment.baseOffset;
  const lower = ({ firstOffset }: AbortedTxn): void => {
    from = min64(from, firstOffset);
  };
  transactions.forgetPages();
  await runInTurns(
    transactions.use(() => transactions.visit(0, transactions.entries, lower)),
    0,
  );
  const audited = [...segments.overlapping(from, segment.baseOffset), segment];
  if (audited[0] !== segments.first) await snapshotAt(log, audited[0]!.baseOffset);
  const audit = new TransactionAudit(log.local);
  for (const each of audited) {
    const isRead = await audit.read(each, 'upload');
    if (each.deleted) throw logChangedError();
    if (isRead) continue;
    // Its bad batch is only suspected so far, and this refuses the copy.
    each.indexes.needsAudit = true;
    return;
  }
}

/** `position` is that of a bad batch which the log may not know yet. */
function refuseDamage(
  { damage }: UnifiedLog,
  segment: LogSegment,
  position = segment.damage[0]?.position,
): void {
  if (position === undefined) return;
  damage.suspect(segment, position, 'upload');
  throw new KafkaError(
    Errors.CORRUPT_MESSAGE,
    `${segment.log.path} is corrupt at position ${position}, so it is not copied: let another replica lead the ` +
      'partition. If there is none, see docs/operators/TIERED-STORAGE.md',
  );
}

/** Behind skipped bytes, the transaction indexes and producer snapshots may be wrong. */
function refuseHiddenTransactions({ damage }: UnifiedLog, { baseOffset }: LogSegment): void {
  const hiding = [...damage.all, ...damage.suspected].find(
    ({ segment }) =>
      segment.baseOffset <= baseOffset && !segment.deleted && damage.hasMisledTransactions(segment),
  );
  if (hiding === undefined) return;
  throw new KafkaError(
    Errors.CORRUPT_MESSAGE,
    `corruption in ${hiding.segment.log.path} may hide a part of a transaction, so no later segment is copied until ` +
      'it is repaired: see odradek why healing',
  );
}
