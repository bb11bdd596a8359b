import { join, resolve } from 'node:path';
import type { ConfigMessage } from '../config-message.ts';
import type { ConfigMachine } from '../properties/config-references.ts';
import type { ConfigEntry } from '../kafka-config.ts';
import { DIRECTORY_KEYS } from './value-habits.ts';

/**
 * Finds directories that Apache Kafka created under a garbled name. Kafka reads a properties file as Latin-1, so its
 * data is in `BÃ¼cher` where a UTF-8 file says `Bücher`. Puts the garbled name into `entries` if it has data and the
 * correct name does not. Returns a warning for each.
 */
export function useMisreadDirectories(
  entries: Map<string, ConfigEntry>,
  workingDirectory: string,
  machine: ConfigMachine,
): ConfigMessage[] {
  const warnings: ConfigMessage[] = [];
  const hasData = (directory: string): boolean =>
    machine.has(join(resolve(workingDirectory, directory), 'meta.properties'));
  const has = (directory: string): boolean => machine.has(resolve(workingDirectory, directory));
  const chosen = (directory: string): string => {
    const misread = Buffer.from(directory).toString('latin1');
    if (misread === directory || !has(misread)) return directory;
    return hasData(misread)
      ? hasData(directory)
        ? directory
        : misread
      : has(directory)
        ? directory
        : misread;
  };
  for (const key of DIRECTORY_KEYS) {
    const entry = entries.get(key);
    if (entry === undefined || entry.value === null) continue;
    const directories = Array.isArray(entry.value) ? (entry.value as string[]) : [entry.value as string];
    const found = directories.map(chosen);
    if (found.every((directory, index) => directory === directories[index])) continue;
    const text = found.join(',');
    entries.set(key, { ...entry, text, value: Array.isArray(entry.value) ? found : text });
    for (const [index, directory] of found.entries()) {
      if (directory === directories[index]) continue;
      const message =
        `the data is in '${directory}', which is how Apache Kafka reads '${directories[index]}'; that directory is ` +
        'used. To be rid of this warning, stop the node and rename the directory';
      warnings.push({ key, source: entry.source, message });
    }
  }
  return warnings;
}
