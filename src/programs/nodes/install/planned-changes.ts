import { inspectKafkaConfig } from '../../../common/config/loader/config-loader.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { HIDDEN } from '../../../common/config/values/secret-text.ts';
import { CREDENTIALS_KEY, isTlsKey, namedFilesOf } from '../bundle/named-files.ts';
import { CONFIGURATION_PATH, isWithin, KEY_DIRECTORY, STATE_DIRECTORY } from '../layout.ts';
import { brokerKeyNamed, isPlainValue } from '../plain-settings.ts';

/** `null` stands for a key that is not set. A value that may be a secret is hidden. */
export interface KeyChange {
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
}

export interface FileChange {
  readonly path: string;
  readonly kind: 'new' | 'changed' | 'removed';
  /** Whether a running node uses the new content only after its next start. */
  readonly needsRestart: boolean;
}

export interface PlannedChanges {
  /** Empty at the first installation. */
  readonly keys: readonly KeyChange[];
  readonly files: readonly FileChange[];
}

/**
 * Compares the files that a machine is to have with those that it has, both by path. `lastConfiguration` stands in for
 * a configuration that was moved away.
 */
export function plannedChanges(
  wanted: ReadonlyMap<string, Buffer | undefined>,
  present: (path: string) => Buffer | undefined,
  lastConfiguration?: Buffer,
): PlannedChanges {
  const configuration = wanted.get(CONFIGURATION_PATH)!;
  const old = present(CONFIGURATION_PATH) ?? lastConfiguration;
  const keys = old === undefined ? [] : keyChanges(settingsIn(old), settingsIn(configuration));
  const readOnce = namedFilesOf(parsePropertiesFile(CONFIGURATION_PATH, configuration))
    .filter(({ key }) => !isTlsKey(key) && key !== CREDENTIALS_KEY)
    .map(({ path }) => path);
  const files = [...wanted].flatMap(([path, bytes]): FileChange[] => {
    const before = present(path);
    if (bytes === undefined) return before ? [{ path, kind: 'removed', needsRestart: true }] : [];
    if (before?.equals(bytes)) return [];
    const kind = before === undefined ? 'new' : 'changed';
    if (path === CONFIGURATION_PATH) return [{ path, kind, needsRestart: kind === 'new' || keys.length > 0 }];
    if (isWithin(path, KEY_DIRECTORY)) return [{ path, kind, needsRestart: readOnce.includes(path) }];
    return [{ path, kind, needsRestart: unitLinesIn(before) !== unitLinesIn(bytes) }];
  });
  return { keys, files };
}

/** The loader leaves out stray lines, which may be parts of a secret. Without a machine it resolves no reference. */
function settingsIn(bytes: Buffer): Map<string, string> {
  const file = parsePropertiesFile(CONFIGURATION_PATH, bytes);
  const { entries } = inspectKafkaConfig({
    file,
    overrides: [],
    workingDirectory: STATE_DIRECTORY,
    hostName: 'localhost',
  });
  return new Map(
    [...entries].flatMap(([key, { source, text }]) => (source.kind === 'file' ? [[key, text ?? '']] : [])),
  );
}

function keyChanges(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): KeyChange[] {
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    key => before.get(key) !== after.get(key),
  );
  return changed.sort().map(key => {
    const definition = brokerKeyNamed(key);
    const shown = (value: string | undefined): string | null => {
      if (value === undefined) return null;
      return definition !== undefined && isPlainValue(definition, value) ? value : HIDDEN;
    };
    return { key, before: shown(before.get(key)), after: shown(after.get(key)) };
  });
}

function unitLinesIn(bytes: Buffer | undefined): string {
  return `${bytes?.toString().match(/^[^#\s].*/gm)}`;
}

export function changeLines({ keys, files }: PlannedChanges): string[] {
  return [
    ...keys.map(({ key, before, after }) => `  ${key}: ${before ?? '(not set)'} -> ${after ?? '(not set)'}`),
    ...files.map(({ path, kind }) => `  ${path}: ${kind}`),
  ];
}
