import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import { SOFTWARE_NAME } from '../../../common/client/connection/client-connection.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { FeatureName, OWN_NODE_FEATURE } from '../../../broker/metadata/features.ts';
import { METADATA_VERSION_LATEST, metadataVersionOf } from '../../../broker/metadata/metadata-version.ts';
import { API_VERSIONS } from '../../../common/protocol/messages/18-api-versions.ts';

export type Product = 'odradek' | 'apache-kafka';

export const PRODUCT_NAMES: Readonly<Record<Product, string>> = {
  odradek: 'Odradek',
  'apache-kafka': 'Apache Kafka',
};

/** The program that a node runs. */
export interface NodeSoftware {
  readonly product: Product;
  /** `null` if the node does not tell. */
  readonly version: string | null;
}

/**
 * Asks a broker or a controller which program it runs. Apache Kafka does not report its version, so its release is
 * inferred from the highest `metadata.version` that it supports. Needs no right.
 */
export async function softwareAt(client: ClusterClient, address: HostAndPort): Promise<NodeSoftware> {
  const { supportedFeatures } = await client.askAt(
    address,
    'ask which program a node runs',
    API_VERSIONS,
    { clientSoftwareName: SOFTWARE_NAME, clientSoftwareVersion: '1' },
    topLevel,
  );
  if (supportedFeatures.some(({ name }) => name === OWN_NODE_FEATURE))
    return { product: 'odradek', version: null };
  const level = supportedFeatures.find(({ name }) => name === FeatureName.METADATA_VERSION)?.maxVersion ?? 0;
  const version =
    level > METADATA_VERSION_LATEST ? `after ${releaseOf(METADATA_VERSION_LATEST)}` : releaseOf(level);
  return { product: 'apache-kafka', version };
}

/** The release of Apache Kafka that introduced a level of `metadata.version`, such as `3.9`. */
export function releaseOf(level: number): string | null {
  return metadataVersionOf(level)?.name.split('-')[0] ?? null;
}

/** `Apache Kafka 3.9` */
export function softwareText({ product, version }: NodeSoftware): string {
  return version === null ? PRODUCT_NAMES[product] : `${PRODUCT_NAMES[product]} ${version}`;
}
