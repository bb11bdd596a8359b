import type { Runtime } from '../../../common/runtime/runtime.ts';

export const SPARE_ROOM_FILE = 'spare-room';
const BLOCK_BYTES = 256 * 1024;
const BLOCKS = 16;

/**
 * A tiered log frees its disk only after small writes: to the catalog, checkpoints and snapshots. So a log directory
 * that comes near its reserve puts 4 MiB into a file, where other writers cannot use it up, and removes
 * that file when the disk is full.
 */
export class SpareRoom {
  /** `undefined` until the first call of {@link keep}: an earlier process may have left the file. */
  isWanted: boolean | undefined;
  private readonly runtime: Pick<Runtime, 'disk' | 'random'>;
  private readonly path: string;
  private work: Promise<void> = Promise.resolve();

  constructor(runtime: Pick<Runtime, 'disk' | 'random'>, directory: string) {
    this.runtime = runtime;
    this.path = `${directory}/${SPARE_ROOM_FILE}`;
  }

  /** Writes or removes the file in the background. */
  keep(isWanted: boolean): void {
    if (isWanted === this.isWanted) return;
    this.isWanted = isWanted;
    // A broker works without the file, and the logs report the failures of the disk.
    this.work = this.work
      .then(() => (isWanted ? this.write().catch(() => this.remove()) : this.remove()))
      .catch(() => {});
  }

  private async write(): Promise<void> {
    const { disk, random } = this.runtime;
    const file = await disk.open(this.path, 'write');
    try {
      // Random, because a file system may compress.
      await file.write(new Array<Buffer>(BLOCKS).fill(random.bytes(BLOCK_BYTES)), 0);
    } finally {
      file.closeSync();
    }
  }

  private remove(): Promise<void> {
    return this.runtime.disk.removeTree(this.path);
  }
}
