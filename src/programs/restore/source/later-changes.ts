import type { BackupFolder, BackupSurvey } from '../../../broker/backup/format/backup-folder.ts';
import type { PartitionEntry } from '../../../broker/backup/format/backup-format.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { listNotes } from '../../../broker/tiered/layout/deletion-notes.ts';

/* What a cluster has done to its remote segments, beyond what the entries of one state say. */

/**
 * Adds the segments that the newest state names to the entries of an earlier one: a segment that the store had lost
 * was copied again under a new id. Within one cluster the leader epochs tell which segments fit an entry.
 */
export function withLaterCopies(earlier: BackupSurvey, newest: BackupSurvey): BackupSurvey {
  const widen = ([key, entry]: [string, PartitionEntry]): [string, PartitionEntry] => {
    const { segmentIds, isLeftOut } = entry;
    // The end of a topic that is left out is that of its last segment, and must not move.
    if (segmentIds === null || isLeftOut) return [key, entry];
    return [key, { ...entry, segmentIds: [...segmentIds, ...(newest.entries.get(key)?.segmentIds ?? [])] }];
  };
  return { ...earlier, entries: new Map([...earlier.entries].map(widen)) };
}

/** The segments that the cluster had deleted by `untilMs`, and that the store keeps only for earlier restore points. */
export async function deletedSegments(
  folder: BackupFolder,
  keyPrefix: string,
  untilMs: number | undefined,
): Promise<Set<Uuid>> {
  const lastPoint =
    untilMs === undefined
      ? Infinity
      : ((await folder.listPoints()).points.findLast(({ timeMs }) => timeMs <= untilMs)?.sequence ?? 0);
  const notes = await listNotes(folder.store, keyPrefix);
  return new Set(
    notes.flatMap(({ backup, afterPoint, segment }) =>
      backup === folder.name && afterPoint < lastPoint && segment !== undefined ? [segment.id] : [],
    ),
  );
}
