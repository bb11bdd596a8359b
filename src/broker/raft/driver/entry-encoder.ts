import type { Timestamp } from '../../../common/base/int64.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { FetchedPayload } from './fetched-entries.ts';
import type { LogEntry } from '../core/log-summary.ts';
import { encodeControlBatch, encodeDataBatch } from '../storage/raft-batch.ts';
import type { CommittedBatch } from '../raft-client.ts';

/** The record values of a batch that this node appends as the leader. */
export interface AppendedPayload {
  readonly type: 'values';
  readonly values: readonly Buffer[];
  readonly timestamp: Timestamp;
}

/** The payload of a {@link LogEntry} of `RaftDriver`. A control batch that this node appends has none. */
export type EntryPayload = AppendedPayload | FetchedPayload;

/** A batch in both forms that the driver needs: bytes for the log, and records for the listeners. */
export interface EncodedEntry {
  readonly bytes: Buffer;
  readonly batch: CommittedBatch;
}

/** Encodes an entry that this node appends as the leader; takes the bytes of a fetched one as they are. */
export function encodeEntry(entry: LogEntry, clock: Clock): EncodedEntry {
  const payload = entry.payload as EntryPayload | undefined;
  if (payload?.type === 'bytes') return payload;
  const { baseOffset, lastOffset, epoch, controls: controlRecords } = entry;
  const appendTimestamp = payload?.timestamp ?? clock.wallMs();
  const position = { baseOffset, epoch, timestamp: appendTimestamp };
  const records = payload?.values ?? [];
  const bytes =
    payload === undefined ? encodeControlBatch(controlRecords, position) : encodeDataBatch(records, position);
  const sizeInBytes = bytes.length;
  return {
    bytes,
    batch: { baseOffset, lastOffset, epoch, appendTimestamp, sizeInBytes, records, controlRecords },
  };
}
