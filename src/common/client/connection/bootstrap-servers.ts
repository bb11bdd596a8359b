import { type HostAndPort, type Parsed, parseHostAndPort } from '../../config/listeners.ts';

/** The broker that the `odradek` commands ask unless they are given another. */
export const DEFAULT_BOOTSTRAP_SERVER = 'localhost:9092';

/** Parses a list of addresses as Kafka's clients do: they ignore a prefix such as `PLAINTEXT://`, and empty entries. */
export function parseBootstrapServers(text: string): Parsed<HostAndPort[]> {
  const parts = text
    .split(',')
    .map(part => part.trim())
    .filter(part => part !== '');
  const addresses: HostAndPort[] = [];
  for (const part of parts.length === 0 ? [text] : parts) {
    const parsed = parseHostAndPort(part.replace(/^[\w%.-]*:\/\//, ''));
    if (!parsed.ok) return parsed;
    addresses.push(parsed.value);
  }
  return { ok: true, value: addresses };
}
