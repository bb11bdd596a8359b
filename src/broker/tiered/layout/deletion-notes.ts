import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { max64, parseInt64 } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { type CatalogRecord, decodeCatalogRecord, encodeCatalogRecord } from '../catalog/catalog-records.ts';
import { PartitionDeletion } from '../catalog/segment-catalog.ts';
import type { RemoteSegment, TopicIdPartition } from '../remote-segment.ts';
import type { ObjectStore } from '../store/object-store.ts';
import { parseObject } from './segment-objects.ts';

/*
 * A store with a backup keeps the objects of deleted segments for its restore points. A note tells them from segments
 * that are in use. It holds the catalog's record of the segment, or of the deletion of the partition:
 *
 *     <prefix>odradek/deleted/<backup>/<point>.<topic id>.<partition>.<start>.<end>.<largest timestamp>.<segment id>
 *     <prefix>odradek/deleted/<backup>/<point>.<topic id>.<partition>
 */

const NOTE_MAX_BYTES = 16 * 1024 * 1024;
const NAME =
  /^([\w-]+\.[\w-]{22})\/(\d{1,15})\.([\w-]{22})\.(\d{1,10})(?:\.(\d+)\.(\d+)\.(\d+)\.([\w-]{22}))?$/;

/** The fields in the name of a note. */
export interface DeletionNote {
  readonly key: string;
  /** The name of the backup of the cluster that has deleted. It begins with the cluster id. */
  readonly backup: string;
  /** The sequence number of the last restore point of that backup before the deletion; 0 if it had none. */
  readonly afterPoint: number;
  readonly topicId: Uuid;
  readonly partition: number;
  /** `undefined` if the whole partition is deleted. */
  readonly segment: Pick<RemoteSegment, 'id' | 'startOffset' | 'endOffset' | 'maxTimestamp'> | undefined;
}

/** A segment, or all segments of a partition. */
export interface Deleted {
  readonly partition: TopicIdPartition;
  readonly segment?: RemoteSegment | undefined;
}

/** The start of the names of a cluster's backups. A cluster id from Apache Kafka can be any text. */
export function clusterIdInKeys(clusterId: string): string {
  return clusterId.replace(/[^\w-]/g, '_').slice(0, 64);
}

export async function writeNote(
  objects: ObjectStore,
  keyPrefix: string,
  { backup, afterPoint }: Pick<DeletionNote, 'backup' | 'afterPoint'>,
  { partition, segment }: Deleted,
): Promise<void> {
  const parts: unknown[] = [afterPoint, partition.topicId, partition.partition];
  if (segment) parts.push(segment.startOffset, segment.endOffset, max64(segment.maxTimestamp, 0), segment.id);
  const record: CatalogRecord = segment
    ? { ...segment, type: 'segment' }
    : { type: 'deletion', partition, state: PartitionDeletion.STARTED, brokerId: -1, changedMs: -1 };
  await objects.put(`${folderOf(keyPrefix)}${backup}/${parts.join('.')}`, encodeCatalogRecord(record));
}

/** The notes of all clusters, with one list. */
export async function listNotes(objects: ObjectStore, keyPrefix: string): Promise<DeletionNote[]> {
  const folder = folderOf(keyPrefix);
  return (await objects.list(folder)).flatMap(({ key }) => {
    const [, backup, point, topicId, partition, start, end, time, id] =
      NAME.exec(key.slice(folder.length)) ?? [];
    if (backup === undefined) return [];
    const note = { key, backup, afterPoint: Number(point), topicId: topicId!, partition: Number(partition) };
    if (id === undefined) return [{ ...note, segment: undefined } as DeletionNote];
    const [startOffset, endOffset, maxTimestamp] = [start!, end!, time!].map(text => parseInt64(text));
    if (startOffset === undefined || endOffset === undefined || maxTimestamp === undefined) return [];
    return [{ ...note, segment: { id, startOffset, endOffset, maxTimestamp } }];
  });
}

/** Rejects with `StoreError`, also if the content does not agree with the name. */
export async function readNote(objects: ObjectStore, note: DeletionNote): Promise<Deleted> {
  const bytes = await objects.get(note.key, NOTE_MAX_BYTES);
  return parseObject(objects, note.key, () => {
    const record = decodeCatalogRecord(bytes);
    const { partition } = record;
    const segment = record.type === 'segment' ? record : undefined;
    const isSamePartition = partition.topicId === note.topicId && partition.partition === note.partition;
    if (
      !isSamePartition ||
      segment?.id !== note.segment?.id ||
      segment?.startOffset !== note.segment?.startOffset
    )
      throw new MalformedError('it does not describe the segment of its name');
    return { partition, segment };
  });
}

/** Whether one of `notes` says that the segment is deleted. */
export function isNoted(notes: readonly DeletionNote[], { id, partition }: RemoteSegment): boolean {
  return notes.some(note =>
    note.segment === undefined
      ? note.topicId === partition.topicId && note.partition === partition.partition
      : note.segment.id === id,
  );
}

function folderOf(keyPrefix: string): string {
  return `${keyPrefix}odradek/deleted/`;
}
