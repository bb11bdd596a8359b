import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { bufferSnapshot, snapshotBatches } from '../../raft/storage/snapshot-file.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { defaultFeatureLevels } from '../features.ts';
import { type MetadataRecord, metadataRecord } from './metadata-record.ts';
import { decodeMetadataRecord } from './metadata-record-serde.ts';
import { METADATA_VERSION_LATEST } from '../metadata-version.ts';

/**
 * The file in each log directory that holds the bootstrap records, as a snapshot, in storage formatted before Kafka
 * 4.4. Later versions put them into the first snapshot of the metadata log.
 */
export const BOOTSTRAP_CHECKPOINT = 'bootstrap.checkpoint';

/** The feature levels that a new cluster starts with, as records. */
export function featureLevelRecords(levels: ReadonlyMap<string, number>): MetadataRecord[] {
  return [...levels].map(([name, featureLevel]) =>
    metadataRecord('FeatureLevelRecord', { name, featureLevel }),
  );
}

/** The records of a cluster at a level of `metadata.version` with all else at its default. */
export function defaultBootstrapRecords(metadataVersion: number): MetadataRecord[] {
  return featureLevelRecords(defaultFeatureLevels(metadataVersion));
}

/** The metadata records of a small snapshot; bytes in them are views of `content`. Throws `MalformedError`. */
export function decodeBootstrapRecords(content: Buffer): MetadataRecord[] {
  const records: MetadataRecord[] = [];
  for (const batch of snapshotBatches(bufferSnapshot(content))) {
    for (const value of batch.records) records.push(decodeMetadataRecord(value));
  }
  return records;
}

/**
 * Reads the bootstrap records, which the first active controller writes into the empty log. They come from the first of
 * `files` that has any, or else are the newest feature levels. Throws KAFKA_STORAGE_ERROR for a corrupt file.
 */
export function readBootstrapMetadata(disk: Disk, files: readonly string[]): MetadataRecord[] {
  for (const path of files) {
    if (disk.statSync(path) === undefined) continue;
    const records = readRecords(disk, path);
    if (records.length > 0) return records;
  }
  return defaultBootstrapRecords(METADATA_VERSION_LATEST);
}

function readRecords(disk: Disk, path: string): MetadataRecord[] {
  try {
    return decodeBootstrapRecords(disk.readFileSync(path));
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const text =
      `${path} is corrupt: ${error.message}. It holds the feature levels of a new cluster, and this node has no metadata ` +
      'yet: copy the file from another controller, or remove it to begin with the newest levels, and start again';
    throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, text);
  }
}
