import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';

const NAME = /^damaged-\d+-[0-9a-f]{8}\.bytes$/;
export const SET_ASIDE_BYTES_MAX = 64 * 1024 * 1024;
export const SET_ASIDE_RANGE_BYTES_MAX = SET_ASIDE_BYTES_MAX / 2;
export const SET_ASIDE_FILES_MAX = 100;

/**
 * Writes damaged bytes to `damaged-<first offset>-<their CRC-32C>.bytes` in the partition's directory, where Apache Kafka
 * ignores unknown files. Removes the oldest such files beyond the limits. Resolves with the path once the file and its
 * name are on disk. Rejects with a `DiskError`.
 */
export async function setAside(
  disk: Disk,
  directory: string,
  firstOffset: Offset,
  bytes: Buffer,
): Promise<string> {
  const checksum = crc32c(bytes, 0, bytes.length).toString(16).padStart(8, '0');
  const path = `${directory}/damaged-${firstOffset}-${checksum}.bytes`;
  const newestFirst = disk
    .readDirectorySync(directory)
    .filter(({ name }) => NAME.test(name))
    .map(({ name }) => ({ path: `${directory}/${name}`, stat: disk.statSync(`${directory}/${name}`) }))
    .filter(each => each.path !== path)
    .sort((a, b) => (b.stat?.modifiedMs ?? 0) - (a.stat?.modifiedMs ?? 0));
  let total = bytes.length;
  for (const [slot, older] of newestFirst.entries()) {
    total += older.stat?.size ?? 0;
    if (total > SET_ASIDE_BYTES_MAX || slot + 1 >= SET_ASIDE_FILES_MAX) disk.removeFileSync(older.path);
  }
  const file = await disk.open(path, 'write');
  try {
    await file.write([bytes], 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.syncDirectory(directory);
  return path;
}
