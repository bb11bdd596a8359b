import { join } from 'node:path';
import type { Uuid } from '../../common/base/uuid.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { METADATA_DIRECTORY, VOTER_MARKER } from './metadata-log-names.ts';

/**
 * Remembers on disk that this node has been a voter. If it is none later, somebody has removed it on purpose, and it
 * must not join by itself. The metadata log forgets that with its next snapshot. A new disk has no past, so a
 * controller that replaces a lost one joins.
 */
export class VoterPast {
  private readonly disk: Disk;
  private readonly path: string;
  private readonly content: string;
  private isStored: boolean | undefined;

  constructor(disk: Disk, metadataLogDir: string, directoryId: Uuid) {
    this.disk = disk;
    this.path = join(metadataLogDir, METADATA_DIRECTORY, VOTER_MARKER);
    this.content = `${directoryId}\n`;
  }

  /** Throws the errors of the disk. */
  hasBeenVoter(): boolean {
    this.isStored ??=
      this.disk.statSync(this.path) !== undefined &&
      this.disk.readFileSync(this.path).toString() === this.content;
    return this.isStored;
  }

  /** Throws the errors of the disk. */
  noteVoter(): void {
    if (this.hasBeenVoter()) return;
    this.disk.replaceFileSync(this.path, Buffer.from(this.content));
    this.isStored = true;
  }
}
