import { DESCRIBE_CONFIGS } from '../../protocol/messages/32-describe-configs.ts';
import { type ClusterClient, failOn } from '../cluster/cluster-client.ts';
import type { BrokerDescription } from '../cluster/cluster-nodes.ts';
import { ConfigType } from './configs.ts';

/** A value of a broker's key, and its source. `start` is the configuration that the broker was started with. */
export interface BrokerConfigLayer {
  readonly source: 'this broker' | 'cluster default' | 'start' | 'default';
  /** `null` for a secret. */
  readonly value: string | null;
}

/** A key of a running broker. */
export interface BrokerConfigEntry {
  readonly name: string;
  readonly isSensitive: boolean;
  /** Only a restart changes the key. */
  readonly readOnly: boolean;
  /** The value in effect comes first. Empty if the key has no value. */
  readonly layers: readonly BrokerConfigLayer[];
}

/** The sources by their number in DescribeConfigs. */
const LAYER_SOURCES: ReadonlyMap<number, BrokerConfigLayer['source']> = new Map([
  [2, 'this broker'],
  [3, 'cluster default'],
  [4, 'start'],
  [5, 'default'],
]);

/** Asks a running broker for all its keys. */
export async function describeBrokerConfig(
  client: ClusterClient,
  { id, host, port }: BrokerDescription,
): Promise<BrokerConfigEntry[]> {
  const what = `ask broker ${id} for its configuration`;
  const { results } = await client.send(what, { host, port }, DESCRIBE_CONFIGS, {
    resources: [{ resourceType: ConfigType.broker, resourceName: String(id), configurationKeys: null }],
    includeSynonyms: true,
    includeDocumentation: false,
  });
  for (const result of results) failOn(what, result);
  return results.flatMap(({ configs }) =>
    configs.map(({ name, isSensitive, readOnly, synonyms }) => ({
      name,
      isSensitive,
      readOnly,
      // Synonyms with another name are keys with entries of their own.
      layers: synonyms
        .filter(synonym => synonym.name === name)
        .map(({ source, value }) => ({ source: LAYER_SOURCES.get(source) ?? 'default', value })),
    })),
  );
}
