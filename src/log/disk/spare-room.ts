import type { Runtime } from '../../runtime/runtime.ts';

export const SPARE_ROOM_FILE = 'spare-room';
const SPARE_BYTES = 4 * 1024 * 1024;

/**
 * A tiered log frees its disk only after small writes: to the catalog, checkpoints and snapshots. So a log directory
 * that runs short of space puts a part of its reserve into a file, where other writers cannot use it up, and removes
 * that file when the disk is full.
 */
export class SpareRoom {
  /** The bytes that the file holds. */
  heldBytes = 0;
  private readonly runtime: Pick<Runtime, 'disk' | 'random'>;
  private readonly path: string;
  /** `undefined` until the first call: an earlier process may have left the file. */
  private isWanted: boolean | undefined;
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
      await file.write([random.bytes(SPARE_BYTES)], 0);
      this.heldBytes = SPARE_BYTES;
    } finally {
      file.closeSync();
    }
  }

  private async remove(): Promise<void> {
    this.heldBytes = 0;
    await this.runtime.disk.removeTree(this.path);
  }
}
