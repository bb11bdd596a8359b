import { PersistentMap } from '../../../common/base/collections/persistent-map.ts';
import { FeatureName } from '../features.ts';
import { METADATA_VERSION_MIN } from '../metadata-version.ts';
import { type MetadataRecord, metadataRecord } from '../records/metadata-record.ts';

/** The finalized feature levels of the cluster. */
export class FeaturesImage {
  static readonly EMPTY = new FeaturesImage(PersistentMap.empty());

  /** The levels above 0 by name, including `metadata.version`. `kraft.version` is stored in the Raft log instead. */
  readonly finalizedVersions: PersistentMap<string, number>;

  constructor(finalizedVersions: PersistentMap<string, number>) {
    this.finalizedVersions = finalizedVersions;
  }

  /** The level of `metadata.version`; the lowest one until the bootstrap records have been read. */
  get metadataVersion(): number {
    return this.finalizedVersions.get(FeatureName.METADATA_VERSION) ?? METADATA_VERSION_MIN;
  }

  /** 0 for a feature that is not in use. */
  level(name: string): number {
    return this.finalizedVersions.get(name) ?? 0;
  }

  /** `metadata.version` comes first: how the records after it are read depends on it. */
  *records(): Iterable<MetadataRecord> {
    const names = [...this.finalizedVersions.keys()].sort(
      (a, b) =>
        Number(b === FeatureName.METADATA_VERSION) - Number(a === FeatureName.METADATA_VERSION) ||
        (a < b ? -1 : 1),
    );
    for (const name of names) {
      yield metadataRecord('FeatureLevelRecord', { name, featureLevel: this.level(name) });
    }
  }
}
