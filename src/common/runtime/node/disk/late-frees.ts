import { close, constants, lstatSync, openSync, statfsSync } from 'node:fs';
import { LOCAL_FILE_SYSTEMS } from './local-file-systems.ts';

/** A caller that removes a larger file may need its space at once. */
const FILE_BYTES_MAX = 64 * 1024;

/**
 * Keeps the event loop from freeing the blocks of small files that it removes or replaces. That can wait for the disk
 * for tens of milliseconds, such as with the mount option `discard`, and retention does it for several files of each
 * partition. An open file keeps its blocks, so each is opened first, and Node's pool closes them one after the other.
 */
export class LateFrees {
  /** The most files that may wait for their close. */
  filesMax = 0;
  /** The first one is being closed. */
  private readonly descriptors: number[] = [];

  /** Calls `unlink`, which takes the name `path` from its file, if there is one. */
  during(path: string, unlink: () => void): void {
    const descriptor = this.descriptors.length < this.filesMax ? openIfSmall(path) : undefined;
    try {
      unlink();
    } finally {
      if (descriptor !== undefined && this.descriptors.push(descriptor) === 1) this.closeFirst();
    }
  }

  private closeFirst(): void {
    // Nothing was written through the descriptor, so an error of its close loses nothing.
    close(this.descriptors[0]!, () => {
      this.descriptors.shift();
      if (this.descriptors.length > 0) this.closeFirst();
    });
  }
}

/** Other file systems refuse to remove an open file, or give it another name. */
function openIfSmall(path: string): number | undefined {
  try {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat === undefined || !stat.isFile() || stat.size === 0 || stat.size > FILE_BYTES_MAX)
      return undefined;
    return LOCAL_FILE_SYSTEMS.includes(statfsSync(path).type)
      ? openSync(path, constants.O_RDONLY)
      : undefined;
  } catch {
    // The removal reports a fault of the disk.
    return undefined;
  }
}

export const lateFrees = new LateFrees();
