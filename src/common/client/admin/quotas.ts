import { DESCRIBE_CLIENT_QUOTAS } from '../../protocol/messages/48-describe-client-quotas.ts';
import { ALTER_CLIENT_QUOTAS } from '../../protocol/messages/49-alter-client-quotas.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';
import { type Refusals, refusalsOf, throwFirst } from './refusals.ts';

/** Entity names by entity type: `user`, `client-id` or `ip`. `null` names the default entity of a type. */
export type QuotaEntity = ReadonlyMap<string, string | null>;

export interface EntityQuotas {
  readonly entity: QuotaEntity;
  readonly values: ReadonlyMap<string, number>;
}

/** One component of a filter for quota entities. */
export interface QuotaMatch {
  readonly type: string;
  /** `null` matches the default entity, `undefined` matches any name. */
  readonly name: string | null | undefined;
}

const EXACT = 0;
const DEFAULT = 1;
const SPECIFIED = 2;

/**
 * The quotas of the entities that match all of `matches`. `onlyThese` leaves out entities that have further types,
 * unless `matches` is empty.
 */
export async function describeQuotas(
  client: ClusterClient,
  matches: readonly QuotaMatch[],
  { onlyThese = true } = {},
): Promise<EntityQuotas[]> {
  const { entries } = await client.ask(
    'describe quotas',
    DESCRIBE_CLIENT_QUOTAS,
    {
      components: matches.map(({ type, name }) => ({
        entityType: type,
        matchType: name === undefined ? SPECIFIED : name === null ? DEFAULT : EXACT,
        match: name ?? null,
      })),
      strict: onlyThese && matches.length > 0,
    },
    topLevel,
  );
  return (entries ?? []).map(({ entity, values }) => ({
    entity: entityOf(entity),
    values: new Map(values.map(({ key, value }) => [key, value])),
  }));
}

/** Sets the quotas of one entity. `null` removes a quota. */
export async function alterQuotas(
  client: ClusterClient,
  entity: QuotaEntity,
  changes: ReadonlyMap<string, number | null>,
): Promise<void> {
  throwFirst(await tryAlterQuotas(client, [{ entity, changes }]));
}

/** As {@link alterQuotas} for many entities in one request. Returns the errors by {@link entityKey}. */
export async function tryAlterQuotas(
  client: ClusterClient,
  quotas: readonly { readonly entity: QuotaEntity; readonly changes: ReadonlyMap<string, number | null> }[],
  { validateOnly = false } = {},
): Promise<Refusals> {
  const { entries } = await client.ask(
    'change quotas',
    ALTER_CLIENT_QUOTAS,
    {
      entries: quotas.map(({ entity, changes }) => ({
        entity: Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName })),
        ops: Array.from(changes, ([key, value]) => ({ key, value: value ?? 0, remove: value === null })),
      })),
      validateOnly,
    },
    () => undefined,
  );
  return refusalsOf(
    entries,
    ({ entity }) => entityKey(entityOf(entity)),
    () => 'change the quotas',
  );
}

/** A unique key for an entity, whatever the order of its types. */
export function entityKey(entity: QuotaEntity): string {
  return JSON.stringify([...entity].sort());
}

function entityOf(parts: readonly { entityType: string; entityName: string | null }[]): QuotaEntity {
  return new Map(parts.map(({ entityType, entityName }) => [entityType, entityName]));
}
