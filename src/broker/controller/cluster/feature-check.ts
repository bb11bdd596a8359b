import type { FeaturesImage } from '../../metadata/image/features-image.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';

interface SupportedFeature {
  readonly name: string;
  readonly minSupportedVersion: number;
  readonly maxSupportedVersion: number;
}

/** Throws UNSUPPORTED_VERSION if the `supported` ranges of a node exclude a finalized feature level. */
export function checkFeatures(
  image: FeaturesImage,
  supported: readonly SupportedFeature[],
  node: string,
): void {
  const ranges = new Map(supported.map(feature => [feature.name, feature]));
  for (const [name, level] of image.finalizedVersions) {
    const range = ranges.get(name);
    if (range !== undefined && level >= range.minSupportedVersion && level <= range.maxSupportedVersion)
      continue;
    const known =
      range === undefined ? 'none of it' : `${range.minSupportedVersion} to ${range.maxSupportedVersion}`;
    const text = `${node} cannot join: the cluster has ${name} at level ${level}, the node supports ${known}`;
    throw new KafkaError(Errors.UNSUPPORTED_VERSION, text);
  }
}
