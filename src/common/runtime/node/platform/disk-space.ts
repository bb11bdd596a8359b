import { spawnSync } from 'node:child_process';
import type { StatsFs } from 'node:fs';
import type { DiskSpace } from '../../runtime.ts';

const USUAL_BLOCK_BYTES = 4096;
const STAT_MS_MAX = 5_000;

/**
 * Converts the result of `statfs` to bytes. Linux counts blocks in `f_frsize`, but Node reports only `f_bsize`, the best
 * size of a transfer. The shared folders of Docker Desktop have 4 KiB and 1 MiB. So for large transfers the program
 * `stat` is asked, once for each directory.
 */
export class SpaceMeter {
  private readonly blockBytesByPath = new Map<string, number>();

  spaceOf(path: string, { blocks, bavail, bsize }: StatsFs): DiskSpace {
    const isInDoubt = process.platform === 'linux' && bsize > USUAL_BLOCK_BYTES;
    const blockBytes = (isInDoubt && this.blockBytesOf(path)) || bsize;
    return { totalBytes: blocks * blockBytes, usableBytes: bavail * blockBytes };
  }

  /** 0 if the system does not tell. */
  private blockBytesOf(path: string): number {
    if (!this.blockBytesByPath.has(path)) {
      const { stdout } = spawnSync('stat', ['-f', '-c', '%S', '--', path], {
        encoding: 'utf8',
        timeout: STAT_MS_MAX,
      });
      this.blockBytesByPath.set(path, Number(stdout) || 0);
    }
    return this.blockBytesByPath.get(path)!;
  }
}
