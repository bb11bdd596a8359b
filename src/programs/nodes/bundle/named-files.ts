import { ConfigReferences, hasReference } from '../../../common/config/properties/config-references.ts';
import type { PropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { hasKeyMaterial } from '../../../common/config/values/secret-text.ts';
import { brokerKeyNamed } from '../plain-settings.ts';

/* Finds the files that a configuration names: in keys, in the options of logins, in URLs and in references. */

export const CREDENTIALS_KEY = 'rsm.config.storage.aws.credentials.file';
export const MODULE_KEY = /\.module$|^(create\.topic|alter\.config)\.policy$/;
const PATH_KEY = /\.(location|file)$/;
const LOGIN_OPTION = /(\b(?:keyTab|[\w.]+\.location)\s*=\s*(["']?)(?:file:)?)([^"';]+?)(?=\2(?:[\s;]|$))/gi;
const FILE_URL = /^(file:(?:\/\/)?)(\/.*)$/;
const NO_MACHINE = { environment: {}, readFile: () => new Uint8Array(), has: () => false };

export interface NamedFile {
  readonly key: string;
  readonly path: string;
}

/** The value that counts for each key of a file. */
export function valuesOf({ entries }: PropertiesFile): Map<string, string> {
  return new Map(entries.map(({ key, value }) => [key, value.trim()]));
}

/** Returns the values that change if each named file gets the path that `move` returns for it. */
export function movedValues(file: PropertiesFile, move: (named: NamedFile) => string): Map<string, string> {
  const values = valuesOf(file);
  const references = new ConfigReferences(NO_MACHINE, '/', key => values.get(key));
  const moved = new Map<string, string>();
  const referenced = new Set<string>();
  for (const [key, value] of values) {
    if (brokerKeyNamed(key) === undefined) continue;
    const movePath = (path: string): string =>
      path === '' || hasReference(path) || hasKeyMaterial(path) ? path : move({ key, path });
    let text = references.withMovedFiles(value, path => {
      const next = movePath(path);
      if (next !== path) referenced.add(next);
      return next;
    });
    if (PATH_KEY.test(key) || MODULE_KEY.test(key)) text = movePath(text);
    else if (key.endsWith('.endpoint.url'))
      text = text.replace(FILE_URL, (_, scheme, path) => scheme + movePath(path));
    else if (key.endsWith('sasl.jaas.config'))
      text = text.replace(LOGIN_OPTION, (_, option, _quote, path) => option + movePath(path));
    if (text !== value) moved.set(key, text);
  }
  // A provider that is limited to some paths must reach its files at their new place.
  for (const [key, value] of values)
    if (key.endsWith('.param.allowed.paths') && referenced.size > 0)
      moved.set(key, [value, ...referenced].join());
  return moved;
}

export function namedFilesOf(file: PropertiesFile): NamedFile[] {
  const named: NamedFile[] = [];
  movedValues(file, each => {
    named.push(each);
    return each.path;
  });
  return named;
}

/** Whether a key configures the TLS of listeners. */
export function isTlsKey(key: string): boolean {
  return /^(listener\.name\.[^.]+\.)?ssl\./.test(key);
}
