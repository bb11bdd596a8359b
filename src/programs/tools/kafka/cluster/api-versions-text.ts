import type { ApiVersionsResponse } from '../../../../common/protocol/messages/18-api-versions.ts';
import { apiKeyOf, apiNameOf } from '../../../../common/protocol/api.ts';
import { KAFKA_APIS } from '../../../../common/protocol/kafka-apis.ts';

type ApiRange = ApiVersionsResponse['apiKeys'][number];

/**
 * The APIs of a node as Apache Kafka's tools print them, each with the newest version that a client of Kafka 4.4 would
 * use.
 */
export function apiVersionsText(apis: readonly ApiRange[]): string {
  const ranges = new Map(apis.map(api => [api.apiKey, api]));
  const known = KAFKA_APIS.filter(({ request }) => request.listeners.includes('broker'));
  const keys = new Set([...ranges.keys(), ...known.map(apiKeyOf)]);
  const lines = [...keys].sort((a, b) => a - b).map(key => `\t${apiText(key, ranges.get(key))}`);
  return `(\n${lines.join(',\n')}\n)`;
}

function apiText(apiKey: number, range: ApiRange | undefined): string {
  const api = KAFKA_APIS.find(each => apiKeyOf(each) === apiKey);
  const name = `${api === undefined ? 'UNKNOWN' : apiNameOf(api)}(${apiKey})`;
  if (range === undefined) return `${name}: UNSUPPORTED`;
  const { minVersion: min, maxVersion: max } = range;
  const versions = `${name}: ${min === max ? min : `${min} to ${max}`}`;
  if (api === undefined) return versions;
  const { minVersion, maxVersion } = api.request;
  const usable = Math.min(max, maxVersion);
  if (usable < Math.max(min, minVersion)) {
    return `${versions} [unusable: node too ${max < minVersion ? 'old' : 'new'}]`;
  }
  return `${versions} [usable: ${usable}]`;
}
