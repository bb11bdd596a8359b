import type { MetadataImage } from '../metadata/metadata-image.ts';
import type { BackupSurvey } from './backup-folder.ts';
import { entryKey } from './backup-format.ts';

/**
 * Finds the objects that may be removed. Every broker does this for the whole folder, so the objects of a dead broker
 * are removed too. An object goes when all surveys during `historyMs` have shown it to be unused. That period also
 * covers a new leader that has read an entry and has not published its own yet, and a restore that is running.
 */
export class BackupSweeper {
  private readonly historyMs: number;
  /** By key, on the monotonic clock. A restart forgets it, and only delays removals. */
  private unusedSince = new Map<string, number>();

  constructor(historyMs: number) {
    this.historyMs = historyMs;
  }

  /** Returns the keys to remove, manifests first. */
  due(survey: BackupSurvey, image: MetadataImage, nowMs: number): string[] {
    const before = this.unusedSince;
    this.unusedSince = new Map(unusedKeys(survey, image).map(key => [key, before.get(key) ?? nowMs]));
    return [...this.unusedSince]
      .filter(([, sinceMs]) => nowMs - sinceMs >= this.historyMs)
      .map(([key]) => key);
  }
}

function unusedKeys({ objects, manifests, entries, damaged }: BackupSurvey, image: MetadataImage): string[] {
  // A manifest that cannot be read may need any object.
  if (damaged.length > 0) return [];
  const used = new Set<string>();
  const published = new Map<number, number>();
  for (const manifest of manifests) {
    published.set(manifest.object.brokerId, manifest.object.round);
    used.add(manifest.metadataObject);
    // Only an image that is as new as the manifest proves that a topic was deleted.
    const isImageNewer = image.highestOffset >= manifest.metadataOffset;
    for (const entry of manifest.entries) {
      const isDeleted = isImageNewer && image.topics.topicById(entry.topicId) === undefined;
      if (isDeleted || entries.get(entryKey(entry)) !== entry) continue;
      for (const { object } of entry.pieces) used.add(object);
    }
  }
  return objects
    .filter(({ name, brokerId, round, capturedMs }) => {
      // An object of a later round belongs to a manifest that is still to come.
      const newest = published.get(brokerId) ?? -1;
      return capturedMs === undefined ? round <= newest && !used.has(name) : round < newest;
    })
    .map(({ key }) => key);
}
