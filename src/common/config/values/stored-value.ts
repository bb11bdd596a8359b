import { type ParsedValue, parseConfigValue } from './config-value.ts';
import type { KeyDefinition } from '../keys/key-definition.ts';
import { atLeast } from '../keys/validators.ts';

/** The prefix of `documentation` in DescribeConfigs for a key with an unused stored value. The reason follows. */
export const NOT_APPLIED_NOTE = 'Not applied: ';

/** The lower limits of Apache Kafka 3.3, where later versions have raised them. */
const OLD_MINIMUMS: ReadonlyMap<string, number> = new Map([
  ['flush.messages', 0],
  ['log.segment.bytes', 14],
  ['segment.bytes', 14],
  ['segment.index.bytes', 0],
]);

/**
 * Parses a value from the cluster's metadata. Accepts all that Apache Kafka 3.3 to 4.4 may have stored, which is more
 * than a client may set here.
 */
export function parseStoredValue(key: KeyDefinition, text: string | null): ParsedValue {
  if (text === null) return parseConfigValue(key, text);
  const minimum = OLD_MINIMUMS.get(key.name);
  const limits = minimum === undefined ? key : { ...key, validator: atLeast(minimum) };
  return parseConfigValue(limits, normalized(key, text.trim()));
}

function normalized({ name, type }: KeyDefinition, text: string): string {
  // Java allows a type suffix, as in 0.5d.
  if (type === 'DOUBLE') return text.replace(/(?<=[\d.])[df]$/i, '');
  // Every negative value of this key means "no limit".
  if (name === 'log.retention.ms' && /^-0*[1-9]\d*$/.test(text)) return '-1';
  if (type !== 'LIST') return text;
  const elements = [...new Set(text.split(/\s*,\s*/))];
  if (!name.endsWith('.throttled.replicas')) return elements.join(',');
  return elements[0] === '*' ? '*' : elements.filter(element => element !== '').join(',');
}
