import { basename, dirname, join } from 'node:path';
import type { TierConfig } from '../../../common/config/tier/tier-config.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../../log/disk/list-directory.ts';
import { backupPrefixOf } from './open-segment-store.ts';

/** In both layouts, the name of a folder of remote segments ends with the id of its topic, or is cut before it. */
const OF_SEGMENTS = /(-[\w-]{22}|%continued)$/;

/**
 * Closes the folders of the backup and of remote segments in a directory store to other users. An earlier release or
 * Apache Kafka may have made them readable by all. The root may have other uses, and stays as it is. It never rejects.
 */
export async function closeStoreFolders(disk: Disk, { store, keyPrefix }: TierConfig): Promise<void> {
  if (store.kind === 's3' || disk.closeToOthers === undefined) return;
  const backup = join(store.root, backupPrefixOf({ keyPrefix }));
  const start = keyPrefix.slice(keyPrefix.lastIndexOf('/') + 1);
  for (const { name, isDirectory } of await listDirectory(disk, dirname(backup)).catch(() => [])) {
    const isOwn = name === basename(backup) || (name.startsWith(start) && OF_SEGMENTS.test(name));
    if (isDirectory && isOwn) await disk.closeToOthers(join(dirname(backup), name));
  }
}
