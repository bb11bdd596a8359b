import type { Manifest, PartitionEntry, Piece } from '../../../../src/broker/backup/format/backup-format.ts';
import { MetadataDelta } from '../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage, NO_PROVENANCE } from '../../../../src/broker/metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../src/broker/metadata/records/metadata-record.ts';

export const TOPIC_ID = 'b3JkZXJzLW9yZGVycy1vcg';
export const NOW_MS = 1_700_000_000_000;

export const noPause = async (): Promise<void> => {};

export function piece(startOffset: number, endOffset: number, more: Partial<Piece> = {}): Piece {
  const place = { object: `1-${endOffset}-0`, position: 0, sizeInBytes: 100, crc: 7 };
  return { ...place, startOffset, endOffset, capturedMs: NOW_MS, level: 0, ...more };
}

export function entry(pieces: Piece[], more: Partial<PartitionEntry> = {}): PartitionEntry {
  return {
    topicId: TOPIC_ID,
    partition: 0,
    leaderEpoch: 0,
    capturedMs: NOW_MS,
    isLeftOut: false,
    isTransactional: false,
    logStartOffset: 0,
    baseOffset: pieces[0]?.startOffset ?? 0,
    endOffset: pieces.at(-1)?.endOffset ?? 0,
    epochs: [{ epoch: 0, startOffset: 0 }],
    pieces,
    cleanedTo: 0,
    cleanOffset: 0,
    removedOffset: 0,
    earlierStarts: [],
    epochStartOffset: -1,
    pinnedLosses: [],
    segmentIds: null,
    tieredEndOffset: -1,
    ...more,
  };
}

export function manifest(entries: PartitionEntry[], more: Partial<Manifest> = {}): Manifest {
  return {
    capturedMs: NOW_MS,
    intervalMs: 30_000,
    metadataOffset: 10,
    metadataObject: '1-1-9',
    historyMs: -1,
    keepDaily: -1,
    keepWeekly: -1,
    entries,
    ...more,
  };
}

export const TOPIC_RECORD = metadataRecord('TopicRecord', { name: 'orders', topicId: TOPIC_ID });

export function imageOf(records: readonly MetadataRecord[], offset = 10): MetadataImage {
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  for (const record of records) delta.replay(record);
  return delta.apply({ ...NO_PROVENANCE, lastContainedOffset: offset });
}

/** Partition 0 of the topic, with one replica. */
export function ledBy(leader: number, topicId = TOPIC_ID): MetadataRecord {
  const replicas = {
    replicas: [leader],
    isr: [leader],
    removingReplicas: [],
    addingReplicas: [],
    directories: [],
  };
  const state = { leader, leaderRecoveryState: 0, leaderEpoch: 3, partitionEpoch: 0 };
  const elr = { eligibleLeaderReplicas: null, lastKnownElr: null };
  return metadataRecord('PartitionRecord', {
    topicId,
    partitionId: 0,
    ...replicas,
    ...state,
    ...elr,
  });
}
