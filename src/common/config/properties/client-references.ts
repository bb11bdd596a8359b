import type { Parsed } from '../listeners.ts';
import { type ConfigMachine, ConfigReferences } from './config-references.ts';

/** The keys that say where a client connects, how, and as whom. */
const OF_CONNECTIONS =
  /^(bootstrap\.servers$|security\.protocol$|(group|transactional)\.id$|(.*\.)?ssl\.|sasl\.)/;

/**
 * Resolves the references to variables and files in the properties of a client. Relative paths start at `directory`.
 *
 * Kafka's clients keep a reference that they cannot resolve. That is a problem only in a key for which `isNeeded` holds,
 * because a file that an application shares has keys that only the application can resolve.
 */
export function resolveClientReferences(
  properties: ReadonlyMap<string, string>,
  machine: Omit<ConfigMachine, 'has'>,
  directory: string,
  isNeeded = (key: string): boolean => OF_CONNECTIONS.test(key),
): Parsed<Map<string, string>> {
  const references = new ConfigReferences(machine, directory, key => properties.get(key));
  const value = new Map<string, string>();
  for (const [key, text] of properties) {
    if (/^config\.providers(\.|$)/.test(key)) continue;
    const resolved = references.resolve(text);
    if (!resolved.ok && isNeeded(key)) return { ok: false, problem: `${key}: ${resolved.problem}` };
    value.set(key, resolved.ok ? resolved.text.trim() : text);
  }
  return { ok: true, value };
}
