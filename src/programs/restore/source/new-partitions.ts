import type { BackupState } from '../../../broker/backup/format/backup-folder.ts';
import { entryKey } from '../../../broker/backup/format/backup-format.ts';
import { RECENT_MS } from '../../../broker/backup/upload/upload-plan.ts';
import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';

type StoredManifest = BackupState['manifests'][number];

/**
 * Finds the partitions of `image` that have no entry because they are too new, and a time until which each had no
 * records, by `entryKey`. The proof is that the partition has had one leader only, and that this leader's last backup
 * has metadata without the partition. A missing entry alone proves nothing: an earlier leader may have had no backup.
 */
export async function findNewPartitions(
  { manifests, entries }: BackupState,
  { image, capturedMs: imageMs }: { readonly image: MetadataImage; readonly capturedMs: number },
  imageOf: (manifest: StoredManifest) => Promise<MetadataImage | undefined>,
): Promise<Map<string, number>> {
  const emptyUntil = new Map<string, number>();
  const images = new Map<StoredManifest, MetadataImage | undefined>();
  for (const { id: topicId, name, partitions } of image.topics.topics()) {
    if (name === InternalTopic.REMOTE_LOG_METADATA) continue;
    for (const [partition, { leader, leaderEpoch }] of partitions.entries()) {
      const key = entryKey({ topicId, partition });
      if (entries.has(key) || leaderEpoch > 0) continue;
      const manifest = manifests.find(({ object }) => object.brokerId === leader);
      if (manifest === undefined || imageMs - manifest.capturedMs >= RECENT_MS) continue;
      if (!images.has(manifest)) images.set(manifest, await imageOf(manifest));
      const known = images.get(manifest)?.topics;
      if (known !== undefined && known.topicById(topicId)?.partitions[partition] === undefined)
        emptyUntil.set(key, Math.min(manifest.capturedMs, imageMs));
    }
  }
  return emptyUntil;
}
