import { Errors, type KafkaError } from '../../protocol/errors.ts';
import { API_VERSIONS, type ApiVersionsResponse } from '../../protocol/messages/18-api-versions.ts';
import { UPDATE_FEATURES } from '../../protocol/messages/57-update-features.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import {
  CLIENT_ID,
  type ClusterClient,
  RefusedError,
  REQUEST_TIMEOUT_MS,
  topLevel,
} from '../cluster/cluster-client.ts';

export interface FeatureDescription {
  readonly name: string;
  /** The range of levels that the node supports. */
  readonly min: number;
  readonly max: number;
  /** The level of the cluster; 0 if the feature is off. */
  readonly level: number;
}

export interface FeaturesDescription {
  /** The last offset of the metadata log that the node has applied; -1 if that is not known. */
  readonly epoch: number | bigint;
  /** Sorted by name. */
  readonly features: readonly FeatureDescription[];
}

/** Asks a node for its API versions and features. */
export function askApiVersions(client: ClusterClient, from?: HostAndPort): Promise<ApiVersionsResponse> {
  return client.askAt(
    from,
    'ask for the versions of APIs and features',
    API_VERSIONS,
    { clientSoftwareName: CLIENT_ID, clientSoftwareVersion: '1' },
    topLevel,
  );
}

export async function describeFeatures(
  client: ClusterClient,
  from?: HostAndPort,
): Promise<FeaturesDescription> {
  const { supportedFeatures, finalizedFeatures, finalizedFeaturesEpoch } = await askApiVersions(client, from);
  const levels = new Map(finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]));
  const features = supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
    name,
    min: minVersion,
    max: maxVersion,
    level: levels.get(name) ?? 0,
  }));
  return { epoch: finalizedFeaturesEpoch, features: features.sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

/** The upgrade types of UpdateFeatures. An unsafe downgrade may lose metadata. */
export const FeatureChange = { UPGRADE: 1, SAFE_DOWNGRADE: 2, UNSAFE_DOWNGRADE: 3 } as const;
export type FeatureChange = (typeof FeatureChange)[keyof typeof FeatureChange];

/** Changes feature levels. Resolves to each feature's error, or `undefined` if it was changed. */
export async function updateFeatures(
  client: ClusterClient,
  levels: ReadonlyMap<string, number>,
  change: FeatureChange,
  { validateOnly = false } = {},
): Promise<Map<string, KafkaError | undefined>> {
  const answered = new Map<string, KafkaError | undefined>();
  try {
    const { results } = await client.ask(
      'change features',
      UPDATE_FEATURES,
      {
        timeoutMs: REQUEST_TIMEOUT_MS,
        featureUpdates: Array.from(levels, ([feature, maxVersionLevel]) => ({
          feature,
          maxVersionLevel,
          upgradeType: change,
        })),
        validateOnly,
      },
      topLevel,
    );
    for (const { feature, errorCode, errorMessage } of results) {
      if (errorCode === Errors.NONE) continue;
      answered.set(feature, new RefusedError(errorCode, `change ${feature}`, errorMessage ?? undefined));
    }
  } catch (error) {
    // From version 2 on, one error code covers all features: either all were changed, or none.
    if (!(error instanceof RefusedError)) throw error;
    for (const name of levels.keys()) answered.set(name, error);
  }
  return new Map([...levels.keys()].sort().map(name => [name, answered.get(name)]));
}
