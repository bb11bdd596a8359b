import { OBJECT_MAX_BYTES } from '../format/backup-format.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { SegmentCatalog } from '../../tiered/catalog/segment-catalog.ts';
import type { Deleted } from '../../tiered/layout/deletion-notes.ts';
import type { SegmentStore } from '../../tiered/layout/segment-store.ts';
import { type BackupFolder, type BackupState, isCorruption } from '../format/backup-folder.ts';
import { type BackupKey, WrongKeyError } from '../format/backup-key.ts';

export interface RestoredCluster {
  readonly store: SegmentStore;
  readonly catalog: Pick<SegmentCatalog, 'of' | 'catchUp'>;
  readonly key: BackupKey;
  readonly image: MetadataImage;
  pause(): Promise<void>;
}

/**
 * The remote segments that the last state of a replaced backup names, and that the restored cluster does not have: the
 * original has written them after the time of the restore. Nobody else would ever delete them.
 */
export async function* abandonedSegments(
  replaced: BackupFolder,
  cluster: RestoredCluster,
): AsyncIterable<Deleted> {
  const { store, catalog, key, image, pause } = cluster;
  const state = await replaced.survey(pause);
  let original: Promise<MetadataImage | undefined> | undefined;
  for (const { topicId, partition: index, segmentIds } of state.entries.values()) {
    if (segmentIds === null || segmentIds.length === 0) continue;
    const live = image.topics.topicById(topicId);
    const topic = live ?? (await (original ??= imageOf(replaced, state, key)))?.topics.topicById(topicId);
    if (topic === undefined) continue;
    const partition = { topicId, topic: topic.name, partition: index };
    if (live !== undefined) await catalog.catchUp(partition);
    const abandoned = new Set(segmentIds);
    for (const { id } of catalog.of(partition)?.segments ?? []) abandoned.delete(id);
    if (abandoned.size === 0) continue;
    const known = new Map(catalog.of(partition)?.segments.map(each => [each.id, each]));
    for (const segment of await store.list(
      partition,
      id => known.get(id),
      () => {},
    ))
      if (abandoned.has(segment.id)) yield { partition, segment };
  }
}

/** The metadata has the names of the topics, which are a part of the segments' keys. */
async function imageOf(
  folder: BackupFolder,
  { manifests }: BackupState,
  key: BackupKey,
): Promise<MetadataImage | undefined> {
  for (const { metadataObject } of manifests.toSorted((a, b) => b.capturedMs - a.capturedMs)) {
    try {
      return key.decrypt(await folder.store.get(folder.objectKey(metadataObject), OBJECT_MAX_BYTES));
    } catch (error) {
      if (!(error instanceof WrongKeyError || isCorruption(error))) throw error;
    }
  }
  return undefined;
}
