import { join } from 'node:path';
import type { Logger } from '../../common/base/logger.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { isDiskError } from '../log/disk/log-directory-state.ts';
import { METADATA_DIRECTORY, VOTER_PLACE_FILE } from './metadata-log-names.ts';

/**
 * Remembers the place (`Disk.placeOfSync`) at which this controller was last confirmed as the voter with its id. A copy
 * of the directory has the file too, but is at another place, and so is the directory itself after a reboot.
 */
export class VoterPlace {
  private readonly disk: Disk;
  private readonly logger: Logger;
  private readonly path: string;
  private readonly content: string;

  constructor(disk: Disk, logger: Logger, metadataLogDir: string, place: string) {
    this.disk = disk;
    this.logger = logger;
    this.path = join(metadataLogDir, METADATA_DIRECTORY, VOTER_PLACE_FILE);
    this.content = `${place}\n`;
  }

  /**
   * Whether the controller may act as a voter without a confirmation. A directory without the file is new, or comes
   * from Apache Kafka or an earlier release, and is adopted here. Throws the errors of the disk.
   */
  adopt(): boolean {
    if (this.disk.statSync(this.path) !== undefined)
      return this.disk.readFileSync(this.path).toString() === this.content;
    this.store();
    return true;
  }

  /** A failure is only logged: the next start then waits for a confirmation again, or adopts the directory again. */
  store(): void {
    try {
      this.disk.replaceFileSync(this.path, Buffer.from(this.content));
    } catch (error) {
      if (!isDiskError(error)) throw error;
      this.logger.warn('the place of this controller cannot be stored', {
        path: this.path,
        error: String(error),
      });
    }
  }
}
