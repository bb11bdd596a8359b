import type { Offset } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import {
  AbsentError,
  type SourceRead,
  type RepairSource,
  UnfitSourceError,
} from '../healing/repair/repair-source.ts';
import { StoreError } from '../tiered/store/object-store.ts';
import type { BackupFolder, BackupState } from './format/backup-folder.ts';
import { entryKey } from './format/backup-format.ts';

/**
 * The newest backup of a partition as a source for a repair. A round copies only committed records. `folder` must be
 * this cluster's own: a cluster that was restored from it has the same topic ids and leader epochs, with other records.
 */
export function backupRepairSource(
  folder: BackupFolder,
  partition: { readonly topicId: Uuid; readonly partition: number },
  pause: () => Promise<void>,
): RepairSource {
  let state: Promise<BackupState> | undefined;
  return {
    name: 'the backup',
    async read(offset: Offset): Promise<SourceRead> {
      state ??= folder.listManifests().then(listed => folder.readState(listed, pause));
      const piece = (await state).entries
        .get(entryKey(partition))
        ?.pieces.find(each => each.endOffset > offset);
      if (piece === undefined || piece.startOffset > offset)
        throw new AbsentError(offset, piece?.startOffset);
      try {
        return { records: await folder.readPiece(piece) };
      } catch (error) {
        throw error instanceof StoreError && error.failure === 'corrupt'
          ? new UnfitSourceError(error.message)
          : error;
      }
    },
  };
}
