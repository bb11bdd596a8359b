/* How the registry, the brokers and the console find settings, aliases and ids in a store. */
import type { JsonFields, SchemaMetadata } from './schema-content.ts';
import type { SchemaStore, StoredVersion } from './schema-store.ts';
import { contextOf, DEFAULT_CONTEXT, qualified, withoutContext } from './subject-names.ts';
import { firstContextRecord, type TopicRecord } from './topic-records.ts';

export const ALL_CONTEXTS = ':.__GLOBAL:';
export const DEFAULT_CONFIG = { compatibilityLevel: 'BACKWARD' };

export interface Config extends JsonFields {
  readonly compatibilityLevel: string;
  readonly compatibilityGroup?: string;
  readonly normalize?: boolean;
  readonly defaultMetadata?: SchemaMetadata;
  readonly overrideMetadata?: SchemaMetadata;
  readonly defaultRuleSet?: JsonFields;
  readonly overrideRuleSet?: JsonFields;
}

/** A scope and those above it, the narrowest first. */
export function scopesOf(scope: string): string[] {
  return [scope, qualified('', contextOf(scope)), ALL_CONTEXTS];
}

/** Each setting comes from the narrowest scope that has it. */
export function configIn(store: SchemaStore, scope: string): Config {
  const settings = scopesOf(scope).flatMap(each => Object.entries(store.configs.get(each) ?? {}));
  return {
    ...DEFAULT_CONFIG,
    ...Object.fromEntries(settings.filter(([, value]) => value !== null).reverse()),
  };
}

/** The subject for which this one is an alias, or else itself. */
export function aliasedSubject(store: SchemaStore, subject: string): string {
  const alias = store.configs.get(subject)?.['alias'];
  return typeof alias === 'string' && alias !== '' ? qualified(alias, contextOf(subject)) : subject;
}

/**
 * The versions with an id, those of the `asked` subject first. A subject without a context also finds the id in a subject
 * of that name in another context.
 */
export function versionsWithId(store: SchemaStore, id: number, asked: string): readonly StoredVersion[] {
  const inSubject = (subject: string): StoredVersion[] | undefined => {
    const versions = store.withId(contextOf(subject), id);
    const own = versions.filter(each => each.subject === subject);
    return own.length === 0 ? undefined : [...own, ...versions.filter(each => each.subject !== subject)];
  };
  if (asked === '') return store.withId(DEFAULT_CONTEXT, id);
  return (
    inSubject(asked) ??
    namesakes(store, asked).map(inSubject).find(Boolean) ??
    store.withId(contextOf(asked), id)
  );
}

/**
 * The subjects for which a name can stand. A name without a context stands for the subject or alias of that name in
 * each context: in the default context first, and then in the order in which the contexts got it.
 */
export function namesakes(store: SchemaStore, name: string): string[] {
  if (contextOf(name) !== DEFAULT_CONTEXT) return [name];
  const rank = (subject: string): number => {
    if (subject === name) return -3;
    if (contextOf(subject) === store.firstContexts.get(name)) return -2;
    return store.versionsOf(subject).reduce((ms, each) => Math.min(ms, each.timestampMs), Number.MAX_VALUE);
  };
  return store.allContexts
    .map(context => qualified(name, context))
    .filter(subject => store.versionsOf(subject).length > 0 || aliasedSubject(store, subject) !== subject)
    .sort((a, b) => rank(a) - rank(b));
}

/** The context of a topic that has the subject `name` and names no context itself. */
export function homeOf(store: SchemaStore, name: string): string {
  return contextOf(namesakes(store, name)[0] ?? name);
}

/** The records that keep {@link homeOf} as it is through a change of `subject`, which may remove its oldest version. */
export function homeRecords(store: SchemaStore, subject: string): TopicRecord[] {
  const name = withoutContext(subject);
  const [first, second] = [...new Set([...namesakes(store, name), subject])]
    .filter(each => each !== name)
    .map(contextOf);
  return second === undefined || first === store.firstContexts.get(name)
    ? []
    : [firstContextRecord(name, first!)];
}
