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

/**
 * A transfer has a descriptor of its own, because the owner may close the file meanwhile, and a wait for a write-back
 * would take an error away from the owner's fsync. Opening an open file again needs no disk.
 */
async function withDescriptor(file: DiskFile, transfer: (fd: number) => Promise<unknown>): Promise<void> {
  let fd: number;
  try {
    fd = fs.openSync(`/proc/self/fd/${descriptorOf(file)}`, 'r');
  } catch {
    // The process may lack descriptors. The kernel then does the work when it is due.
    return;
  }
  try {
    await transfer(fd);
  } finally {
    // The last close of a removed file frees its blocks, which takes time.
    fs.close(fd, () => {});
  }
}

const NODE_PAGING: Paging = {
  stopReadAhead: file => pageCache.stopReadAhead(descriptorOf(file)),
  cachedBytes: (file, position, length) => pageCache.cachedBytes(descriptorOf(file), position, length),
  load: (file, position, length) =>
    withDescriptor(file, fd => {
      if (scratch.bytes.length < length) scratch.bytes = Buffer.allocUnsafeSlow(length);
      pageCache.stopReadAhead(fd);
      return read(fd, scratch.bytes, 0, length, position);
    }).catch(() => {}),
  writeBack: (file, position, length) =>
    withDescriptor(file, fd => pageCache.writeBack(fd, position, length)),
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
