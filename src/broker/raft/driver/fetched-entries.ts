import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LogEntry } from '../core/log-summary.ts';
import type { CommittedBatch } from '../raft-client.ts';
import { decodeBatch, validBatches } from '../storage/raft-batch.ts';

/** The payload of a `LogEntry` that was fetched: the bytes that the leader sent, and their records. */
export interface FetchedPayload {
  readonly type: 'bytes';
  readonly bytes: Buffer;
  readonly batch: CommittedBatch;
}

export interface FetchedEntries {
  readonly entries: readonly LogEntry[];
  /** Why the first batch after `entries` is invalid; `undefined` if all complete batches are valid. */
  readonly problem: string | undefined;
}

/**
 * Decodes the batches that a leader sent, up to the first one that is invalid in a metadata log. A valid CRC only
 * proves that the batch arrived as it was sent, so its content is checked too. That must happen here, because the log
 * and its summary cannot undo an append.
 */
export function fetchedEntries(records: Buffer): FetchedEntries {
  const entries: LogEntry[] = [];
  try {
    for (const batch of validBatches(records)) entries.push(entryOf(batch));
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    return { entries, problem: error.message };
  }
  return { entries, problem: undefined };
}

function entryOf(batch: RecordBatch): LogEntry {
  const { baseOffset, lastOffsetDelta, partitionLeaderEpoch: epoch, count } = batch;
  const decoded = decodeBatch(batch);
  const held = decoded.records.length + decoded.controlRecords.length;
  // The metadata log is never compacted, so a batch has one record for each of its offsets. Its readers rely on that.
  if (held === 0 || held !== count || lastOffsetDelta !== count - 1) {
    throw new MalformedError(
      `the batch at offset ${baseOffset} declares ${count} records in ${lastOffsetDelta + 1} offsets, and holds ${held}`,
    );
  }
  if (epoch < 0 || batch.hasProducerId) {
    throw new MalformedError(
      `the batch at offset ${baseOffset} has leader epoch ${epoch} and producer id ${batch.producerId}`,
    );
  }
  const payload: FetchedPayload = { type: 'bytes', bytes: batch.bytes, batch: decoded };
  return { baseOffset, lastOffset: batch.lastOffset, epoch, controls: decoded.controlRecords, payload };
}
