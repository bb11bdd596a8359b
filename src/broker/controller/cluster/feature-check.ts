import { MIRROR_NODE_FEATURE } from '../../metadata/features.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { mirrorsOf } from '../../metadata/mirrors.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';

interface SupportedFeature {
  readonly name: string;
  readonly minSupportedVersion: number;
  readonly maxSupportedVersion: number;
}

/** Throws UNSUPPORTED_VERSION if the `supported` ranges of a node exclude a finalized feature level, or mirrors in use. */
export function checkFeatures(
  { features, configs }: MetadataImage,
  supported: readonly SupportedFeature[],
  node: string,
): void {
  const ranges = new Map(supported.map(feature => [feature.name, feature]));
  for (const [name, level] of features.finalizedVersions) {
    const range = ranges.get(name);
    if (range !== undefined && level >= range.minSupportedVersion && level <= range.maxSupportedVersion)
      continue;
    const known =
      range === undefined ? 'none of it' : `${range.minSupportedVersion} to ${range.maxSupportedVersion}`;
    const text = `${node} cannot join: the cluster has ${name} at level ${level}, the node supports ${known}`;
    throw new KafkaError(Errors.UNSUPPORTED_VERSION, text);
  }
  const [mirror] = ranges.has(MIRROR_NODE_FEATURE) ? [] : mirrorsOf(configs).keys();
  if (mirror === undefined) return;
  const text = `${node} cannot join: it would take writes to the topics of the mirror '${mirror}'. Run Odradek on the node, or delete the mirror`;
  throw new KafkaError(Errors.UNSUPPORTED_VERSION, text);
}
