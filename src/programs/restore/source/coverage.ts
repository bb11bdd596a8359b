import type { BackupState } from '../../../broker/backup/format/backup-folder.ts';
import { entryKey } from '../../../broker/backup/format/backup-format.ts';
import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';

/** One state of a backup, with its metadata. See `RestoreSource`. */
interface DescribedState {
  readonly survey: BackupState;
  readonly image: MetadataImage;
  readonly emptyUntil: ReadonlyMap<string, number>;
}

/** How far a restore brings back the partition with this `entryKey`. See `PartitionPlan`. */
export function coverageOf({ survey, emptyUntil }: DescribedState, key: string) {
  const entry = survey.entries.get(key);
  const capturedMs = entry?.capturedMs ?? emptyUntil.get(key) ?? 0;
  const coverage = entry?.isLeftOut ? 'left-out' : capturedMs > 0 ? 'covered' : 'not-covered';
  return { capturedMs, coverage } as const;
}

/** The number of topics that have a partition with this coverage. */
export function countTopics(state: DescribedState, coverage: 'left-out' | 'not-covered'): number {
  return [...state.image.topics.topics()].filter(
    ({ name, id: topicId, partitions }) =>
      name !== InternalTopic.REMOTE_LOG_METADATA &&
      partitions.some(
        (_, partition) => coverageOf(state, entryKey({ topicId, partition })).coverage === coverage,
      ),
  ).length;
}
