import * as fs from 'node:fs';
import { promisify } from 'node:util';
import type { DiskFile, Paging } from '../../runtime.ts';
import { LOCAL_FILE_SYSTEMS } from './local-file-systems.ts';
import type { NodeDiskFile } from './node-disk-file.ts';
import { pageCache } from './page-cache.ts';

const read = promisify(fs.read);

/** All loads read into the same memory at the same time, since nobody looks at the bytes. */
const scratch = { bytes: Buffer.alloc(0) };

const descriptorOf = (file: DiskFile): number => (file as NodeDiskFile).fd;

/** If the owner closes the file meanwhile, the read fails, or it reads another file in vain. */
async function load(file: DiskFile, position: number, length: number): Promise<void> {
  if (scratch.bytes.length < length) scratch.bytes = Buffer.allocUnsafeSlow(length);
  await read(descriptorOf(file), scratch.bytes, 0, length, position).catch(() => {});
}

/**
 * A write-back has a descriptor of its own, because the owner may close the file meanwhile, and the wait
 * would take an error away from the owner's fsync. Opening an open file again needs no disk.
 */
async function writeBack(file: DiskFile, position: number, length: number): Promise<void> {
  let fd: number;
  try {
    fd = fs.openSync(`/proc/self/fd/${descriptorOf(file)}`, 'r');
  } catch {
    // The process may lack descriptors. The kernel then does the work when it is due.
    return;
  }
  try {
    await pageCache.writeBack(fd, position, length);
  } finally {
    // The last close of a removed file frees its blocks, which takes time.
    fs.close(fd, () => {});
  }
}

const NODE_PAGING: Paging = {
  stopReadAhead: file => pageCache.stopReadAhead(descriptorOf(file)),
  cachedBytes: (file, position, length) => pageCache.cachedBytes(descriptorOf(file), position, length),
  load,
  writeBack,
};

/** See `Disk.pagingAt`. Other file systems may have a cache of their own, as ZFS does, or a server to ask. */
export function pagingAt(directory: string): Paging | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    return LOCAL_FILE_SYSTEMS.includes(fs.statfsSync(directory).type) && pageCache.canPace
      ? NODE_PAGING
      : undefined;
  } catch {
    return undefined;
  }
}
