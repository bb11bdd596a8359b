import { BackupFolder } from '../../../broker/backup/format/backup-folder.ts';
import { pinState } from '../../../broker/backup/points/restore-points.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { type BackupStore, withBackupStore } from '../source/restore-source.ts';
import { CorruptPointError } from '../../../broker/backup/points/backup-history.ts';

/**
 * Keeps the restore point of one new topic from expiring while its restore is incomplete. A restore needs only to read
 * the store, so a refused change is a warning.
 */
export class RestorePins {
  private readonly store: BackupStore;
  private readonly name: string;
  private readonly prefix: string;
  private readonly warn: (message: string) => void;

  constructor(store: BackupStore, name: string, warn: (message: string) => void) {
    this.store = store;
    this.name = name;
    this.prefix = `restore-${name.slice(-180)}-`;
    this.warn = warn;
  }

  /** `id` is that of the mark. Resolves with the time that selects the state of `untilMs` from now on. */
  async pin(backup: string, id: string, untilMs: number): Promise<number> {
    const reason = `the restore of ${this.name} is not complete. If you have given it up, release this pin`;
    const pin = await this.change(
      backup,
      'The restore point is not pinned, so it may expire during the restore',
      folder => pinState(folder, this.prefix + id, reason, { untilMs }),
    );
    return pin?.timeMs ?? untilMs;
  }

  /** Without `id` it also releases the pins of earlier restores under this name, which were given up. */
  async release(backup: string, id?: string): Promise<void> {
    await this.change(
      backup,
      "The restore point stays pinned, see 'odradek cluster points'",
      async folder => {
        const own = (await folder.listPins()).filter(
          ({ label }) => label === this.prefix + (id ?? /[\da-f]{8}$/.exec(label)?.[0]),
        );
        if (own.length > 0) await folder.store.remove(own.map(({ key }) => key));
      },
    );
  }

  private async change<Result>(
    backup: string,
    failure: string,
    use: (folder: BackupFolder) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { runtime, node, root } = this.store;
    const inFolder = ({ segments }: BackupStore) => use(new BackupFolder(segments.objects, root, backup));
    try {
      return await withBackupStore(runtime, [node], inFolder, { isWritable: true });
    } catch (error) {
      if (!(error instanceof ToolError || error instanceof CorruptPointError)) throw error;
      this.warn(`${failure}: ${error.message}`);
      return undefined;
    }
  }
}
