import type { ApiVersionsResponse } from '../../../../common/protocol/messages/18-api-versions.ts';
import { MESSAGES } from '../../../../common/protocol/messages/index.ts';

type ApiRange = ApiVersionsResponse['apiKeys'][number];

/**
 * The APIs of a node as Apache Kafka's tools print them, each with the newest version that a client of Kafka 4.4 would
 * use.
 */
export function apiVersionsText(apis: readonly ApiRange[]): string {
  const ranges = new Map(apis.map(api => [api.apiKey, api]));
  const known = MESSAGES.filter(({ request }) => request.listeners.includes('broker'));
  const keys = new Set([...ranges.keys(), ...known.map(({ apiKey }) => apiKey)]);
  const lines = [...keys].sort((a, b) => a - b).map(key => `\t${apiText(key, ranges.get(key))}`);
  return `(\n${lines.join(',\n')}\n)`;
}

function apiText(apiKey: number, range: ApiRange | undefined): string {
  const message = MESSAGES.find(each => each.apiKey === apiKey);
  const name = `${message?.name ?? 'UNKNOWN'}(${apiKey})`;
  if (range === undefined) return `${name}: UNSUPPORTED`;
  const { minVersion: min, maxVersion: max } = range;
  const versions = `${name}: ${min === max ? min : `${min} to ${max}`}`;
  if (message === undefined) return versions;
  const { minVersion, maxVersion } = message.request;
  const usable = Math.min(max, maxVersion);
  if (usable < Math.max(min, minVersion)) {
    return `${versions} [unusable: node too ${max < minVersion ? 'old' : 'new'}]`;
  }
  return `${versions} [usable: ${usable}]`;
}
