import { join } from 'node:path';
import type { Timestamp } from '../../../common/base/int64.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { LOG_SUFFIX, offsetFromFileName, offsetPrefix } from '../../../broker/log/format/log-file-names.ts';
import { MetadataDelta } from '../../../broker/metadata/image/metadata-delta.ts';
import { MetadataImage, NO_PROVENANCE } from '../../../broker/metadata/image/metadata-image.ts';
import { decodeMetadataRecord } from '../../../broker/metadata/records/metadata-record-serde.ts';
import { decodeBatch } from '../../../broker/raft/storage/raft-batch.ts';
import type { OffsetAndEpoch } from '../../../broker/raft/raft-client.ts';
import {
  bufferSnapshot,
  snapshotBatches,
  snapshotProblem,
} from '../../../broker/raft/storage/snapshot-file.ts';
import type { VoterSet } from '../../../broker/raft/voter-set.ts';
import { batchesOf, type RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { parseSnapshotFileName, snapshotFileName } from '../../../broker/quorum/snapshot-files.ts';

const BEGINNING: OffsetAndEpoch = { offset: 0, epoch: 0 };

/** A node's metadata log in memory: its newest sound snapshot, and the batches after it. */
export interface MetadataCopy {
  /** The end of the snapshot; offset 0 if there is none. */
  readonly start: OffsetAndEpoch;
  readonly snapshot: Buffer | undefined;
  readonly batches: readonly RecordBatch[];
}

/** The end offset (exclusive), and the epoch of the last record. */
export function endOf({ start, batches }: MetadataCopy): OffsetAndEpoch {
  const last = batches.at(-1);
  return last === undefined ? start : { offset: last.nextOffset, epoch: last.partitionLeaderEpoch };
}

/** Reads the folder of a metadata log, and changes nothing. Throws {@link ToolError} for corrupt or missing records. */
export function readMetadataCopy(disk: Disk, folder: string): MetadataCopy {
  const entries = disk.statSync(folder) === undefined ? [] : disk.readDirectorySync(folder);
  const names = entries.map(({ name }) => name).sort();
  for (const name of names.toReversed()) {
    const start = parseSnapshotFileName(name);
    // The snapshot at offset 0 comes from formatting. The first leader has repeated its content in the log.
    if (start === undefined || start.offset === 0) continue;
    const snapshot = disk.readFileSync(join(folder, name));
    if (snapshotProblem(bufferSnapshot(snapshot)) !== undefined) continue;
    return { start, snapshot, batches: readBatches(disk, folder, names, start) };
  }
  return { start: BEGINNING, snapshot: undefined, batches: readBatches(disk, folder, names, BEGINNING) };
}

function readBatches(
  disk: Disk,
  folder: string,
  names: readonly string[],
  start: OffsetAndEpoch,
): RecordBatch[] {
  const segments = names.filter(name => name.endsWith(LOG_SUFFIX));
  const first = segments.findLastIndex(name => (offsetFromFileName(name) ?? 0) <= start.offset);
  const all = segments
    .slice(Math.max(0, first))
    .flatMap(name => [...batchesOf(disk.readFileSync(join(folder, name)))]);
  // A crash can leave the last batch incomplete. The node has not acknowledged that one.
  if (all.at(-1)?.isValid() === false) all.pop();
  // A batch of an epoch before the snapshot's is left over from the log that the snapshot has replaced.
  const batches = all.filter(
    batch => batch.lastOffset >= start.offset && batch.partitionLeaderEpoch >= start.epoch,
  );
  let next = start.offset;
  for (const batch of batches) {
    if (batch.baseOffset !== next || !batch.isValid()) {
      throw new ToolError(
        `${folder}: the metadata at offset ${next} is corrupt or missing, so this log cannot be compared with the ` +
          'others. Restore the folder from a backup, or treat this node as lost',
      );
    }
    next = batch.nextOffset;
  }
  return batches;
}

/** Writes a copy into a new folder, as a metadata log that a node can open. Everything is synced. */
export function writeMetadataCopy(
  disk: Disk,
  folder: string,
  { start, snapshot, batches }: MetadataCopy,
): void {
  disk.makeDirectorySync(folder);
  if (snapshot !== undefined) disk.replaceFileSync(join(folder, snapshotFileName(start)), snapshot);
  const segment = Buffer.concat(batches.map(({ bytes }) => bytes));
  disk.replaceFileSync(join(folder, offsetPrefix(start.offset) + LOG_SUFFIX), segment);
}

/** The state that all records of a copy make, committed or not. */
export interface ReplayedMetadata {
  readonly image: MetadataImage;
  /** `undefined` if the voters are static. */
  readonly voters: VoterSet | undefined;
  /** When the last record was written. */
  readonly timestamp: Timestamp;
}

export function replay({ snapshot, batches }: MetadataCopy): ReplayedMetadata {
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  let voters: VoterSet | undefined;
  let timestamp: Timestamp = 0;
  const fromSnapshot = snapshot === undefined ? [] : snapshotBatches(bufferSnapshot(snapshot));
  for (const { records, controlRecords, appendTimestamp } of [...fromSnapshot, ...batches.map(decodeBatch)]) {
    for (const value of records) delta.replay(decodeMetadataRecord(value));
    for (const control of controlRecords) if (control.type === 'voters') voters = control.voters;
    timestamp = appendTimestamp;
  }
  return { image: delta.apply(NO_PROVENANCE), voters, timestamp };
}
