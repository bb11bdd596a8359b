import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { MetadataDelta } from '../../../../broker/metadata/image/metadata-delta.ts';
import {
  MetadataImage,
  type MetadataProvenance,
  NO_PROVENANCE,
} from '../../../../broker/metadata/image/metadata-image.ts';
import { decodeMetadataRecord } from '../../../../broker/metadata/records/metadata-record-serde.ts';
import { RecordBatch } from '../../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../../common/runtime/runtime.ts';
import { batchesInFile } from '../common/log-file-reader.ts';

/** Builds the metadata image from a snapshot, or from a segment of the metadata log. */
export function readMetadata(file: DiskFile): MetadataImage {
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  let provenance: MetadataProvenance = NO_PROVENANCE;
  for (const { batch } of batchesInFile(file)) {
    if (!(batch instanceof RecordBatch)) throw new MalformedError('the metadata log has no old batches');
    provenance = {
      lastContainedOffset: batch.lastOffset,
      lastContainedEpoch: batch.partitionLeaderEpoch,
      lastContainedLogTimeMs: batch.maxTimestamp,
    };
    if (batch.isControlBatch) continue;
    for (const { value } of batch.records()) {
      if (value !== null) delta.replay(decodeMetadataRecord(value));
    }
  }
  return delta.apply(provenance);
}
