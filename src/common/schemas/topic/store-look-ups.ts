/* How the registry and the console find settings, aliases and ids in a store. */
import type { JsonFields, SchemaMetadata } from './schema-content.ts';
import type { SchemaStore, StoredVersion } from './schema-store.ts';
import { contextOf, DEFAULT_CONTEXT, qualified } from './subject-names.ts';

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
  const inContext = (context: string): StoredVersion[] => {
    const [subject, versions] = [qualified(asked, context), store.withId(context, id)];
    const own = versions.filter(each => each.subject === subject);
    return own.length === 0 ? [] : [...own, ...versions.filter(each => each.subject !== subject)];
  };
  let found: readonly StoredVersion[] = inContext(contextOf(asked));
  if (asked !== '' && contextOf(asked) === DEFAULT_CONTEXT)
    for (const context of found.length > 0 ? [] : store.allContexts)
      if (found.length === 0) found = inContext(context);
  return found.length > 0 ? found : store.withId(contextOf(asked), id);
}

/** A subject. If it names no context, then also the subjects of that name in the other contexts. */
export function namesakes(store: SchemaStore, subject: string): string[] {
  return contextOf(subject) === DEFAULT_CONTEXT
    ? store.allContexts.map(context => qualified(subject, context))
    : [subject];
}
