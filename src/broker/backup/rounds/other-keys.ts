import type { BackupContext } from '../backup-context.ts';
import { type BackupSurvey, isCorruption } from '../format/backup-folder.ts';
import { OBJECT_MAX_BYTES } from '../format/backup-format.ts';

/** Finds the brokers that encrypt their metadata with another key than this one. */
export class OtherKeys {
  private readonly context: BackupContext;
  /** For each broker, its metadata object that was read last. */
  private readonly looks = new Map<number, { readonly object: string; readonly fits: boolean }>();

  constructor(context: BackupContext) {
    this.context = context;
  }

  /** Returns a sentence for the operator. Rejects with `StoreError`. */
  async warning({ manifests }: BackupSurvey): Promise<string | undefined> {
    const { brokerId, metadata, folder, key } = this.context;
    const others: number[] = [];
    for (const { object, metadataObject } of manifests) {
      const id = object.brokerId;
      // The last manifest of a broker that is gone may be older than a change of the key.
      if (id === brokerId || metadata().cluster.broker(id)?.fenced !== false) continue;
      try {
        if (this.looks.get(id)?.object !== metadataObject) {
          const bytes = await folder.store.get(folder.objectKey(metadataObject), OBJECT_MAX_BYTES);
          this.looks.set(id, { object: metadataObject, fits: key.fits(bytes) });
        }
        if (!this.looks.get(id)!.fits) others.push(id);
      } catch (error) {
        if (!isCorruption(error)) throw error;
      }
    }
    if (others.length === 0) return undefined;
    return (
      `the backup key differs from that of broker ${others.sort((a, b) => a - b).join(', ')}. A restore can read only the ` +
      'metadata that was written with its own key. Give all brokers the same backup.key.file, and restart the changed ones'
    );
  }
}
