import type { JsonFields } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore } from '../../../common/schemas/topic/schema-store.ts';
import { type Config, DEFAULT_CONFIG, scopesOf } from '../../../common/schemas/topic/store-look-ups.ts';
import { contextOf, withoutContext } from '../../../common/schemas/topic/subject-names.ts';
import { subjectKey, subjectRecord } from '../../../common/schemas/topic/topic-records.ts';
import { Codes, noSubject, RegistryError } from '../registry-error.ts';
import type { Plan } from '../topic/schemas-topic.ts';
import { checkUnreferenced, tombstonesOf } from './references.ts';

/* The configuration and the mode of a scope: a subject, a context, or all contexts. */

export const LEVELS: readonly string[] = [
  'NONE',
  ...['BACKWARD', 'FORWARD', 'FULL'].flatMap(level => [level, `${level}_TRANSITIVE`]),
];
export const MODES: readonly string[] = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'];

export function ownConfig(store: SchemaStore, scope: string): Config | undefined {
  const own = store.configs.get(scope) ?? (scope === '' ? {} : undefined);
  return own && { ...DEFAULT_CONFIG, ...own };
}

export function modeIn(store: SchemaStore, scope: string): string {
  const modes = scopesOf(scope).flatMap(each => store.modes.get(each) ?? []);
  const isOverridden = [...modes, store.modes.get('')].includes('READONLY_OVERRIDE');
  return isOverridden ? 'READONLY_OVERRIDE' : (modes[0] ?? 'READWRITE');
}

export function checkWritable(store: SchemaStore, scope: string): void {
  const mode = modeIn(store, scope);
  if (mode === 'READWRITE' || mode === 'IMPORT') return;
  throw new RegistryError(
    Codes.NOT_PERMITTED,
    `${nameOf(scope)} is in the mode ${mode}. PUT /mode changes that.`,
  );
}

function nameOf(scope: string): string {
  return withoutContext(scope) === '' ? `The context '${contextOf(scope)}'` : `The subject '${scope}'`;
}

/** A change of `null` removes its setting. The answer has all settings of the scope. */
export function planConfig(store: SchemaStore, scope: string, changes: JsonFields): Plan<JsonFields> {
  checkWritable(store, scope);
  const settings = Object.entries({ ...store.configs.get(scope), ...changes });
  const config = Object.fromEntries(settings.filter(([, value]) => value !== null));
  return { records: [subjectRecord('CONFIG', scope, config)], addsState: true, answer: () => config };
}

export function planConfigDeletion(store: SchemaStore, scope: string): Plan<Config> {
  const old = ownConfig(store, scope);
  if (old === undefined) throw noSubject(scope);
  checkWritable(store, scope);
  return { records: store.tombstonesOf(subjectKey('CONFIG', scope)), answer: () => old };
}

/** An import begins on an empty scope, unless it is forced. Soft-deleted versions are removed for it. */
export function planMode(store: SchemaStore, scope: string, mode: string, isForced: boolean): Plan<void> {
  const beginsImport = mode === 'IMPORT' && modeIn(store, scope) !== 'IMPORT' && !isForced;
  const versions = beginsImport ? store.versionsIn(scope) : [];
  if (versions.some(({ deleted }) => !deleted)) {
    const message = `${nameOf(scope)} has schemas, which an import could replace. To import all the same, add ?force=true.`;
    throw new RegistryError(Codes.NOT_PERMITTED, message);
  }
  checkUnreferenced(store, versions, true);
  const records = [...tombstonesOf(store, versions), subjectRecord('MODE', scope, { mode })];
  return { records, addsState: !store.modes.has(scope), answer() {} };
}

export function planModeDeletion(store: SchemaStore, scope: string): Plan<{ mode: string }> {
  const old = store.modes.get(scope) ?? (scope === '' ? 'READWRITE' : undefined);
  if (old === undefined) throw noSubject(scope);
  return { records: store.tombstonesOf(subjectKey('MODE', scope)), answer: () => ({ mode: old }) };
}
