import { alterQuotas, describeQuotas, type QuotaEntity } from '../../../common/client/admin/quotas.ts';
import { QuotaEntityType } from '../../../common/config/keys/quota-keys.ts';
import { counted, ProblemError } from '../problem.ts';
import type { ChangeOf } from '../requests.ts';
import type { UserSession } from '../user-session.ts';
import { checkUnchanged, type Plan, type PlanPart, planOfParts } from './plan.ts';

/** The options of `odradek quota` for a name and for the default, by type of entity. */
const OPTIONS: Readonly<Record<string, readonly [string, string]>> = {
  [QuotaEntityType.USER]: ['user', 'other-users'],
  [QuotaEntityType.CLIENT_ID]: ['client', 'other-clients'],
  [QuotaEntityType.IP]: ['ip', 'other-ips'],
};

export async function planQuotaRemoval(
  session: UserSession,
  request: ChangeOf<'remove-quotas'>,
): Promise<Plan> {
  const entity = new Map(request.entity.map(({ type, name }) => [type, name]));
  const part = await quotaRemoval(session, entity, request.keys);
  if (part === undefined)
    throw new ProblemError(
      'not-found',
      `There is no such quota of ${entityText(entity)}.`,
      'It may have been removed.',
    );
  const quotas = `${counted(part.changes.length, 'quota')} of ${entityText(entity)}`;
  const warning = 'A more general quota applies instead, which may be lower. Without one, there is no limit.';
  return planOfParts(session, [{ ...part, warnings: [warning] }], {
    summary: `Removes ${quotas}.`,
    message: `Removed ${quotas}.`,
  });
}

/** The removal of the quotas `keys` of an entity, or of all; `undefined` if it has none of them. */
export async function quotaRemoval(
  { client, suggest }: UserSession,
  entity: QuotaEntity,
  keys?: readonly string[],
): Promise<PlanPart | undefined> {
  const read = async (): Promise<[string, number][]> => {
    const [own] = await describeQuotas(
      client,
      Array.from(entity, ([type, name]) => ({ type, name })),
    );
    return [...(own?.values ?? [])].filter(([key]) => keys?.includes(key) ?? true).sort();
  };
  const values = await read();
  if (values.length === 0) return undefined;
  const owner = entityText(entity);
  const options = Array.from(entity, ([type, name]) => [OPTIONS[type]![name === null ? 1 : 0], name ?? true]);
  const removed = new Map(values.map(([key]) => [key, null]));
  return {
    warnings: [],
    changes: values.map(([key, value]) => ({
      subject: `Quota ${key} of ${owner}`,
      from: String(value),
      to: null,
    })),
    commands: [suggest('odradek quota unset', [...removed.keys()], Object.fromEntries(options))],
    check: async () =>
      checkUnchanged(`The quota of ${owner}`, JSON.stringify(values), JSON.stringify(await read())),
    step: { what: counted(values.length, 'quota'), run: () => alterQuotas(client, entity, removed) },
  };
}

/** `user shop`, or `user shop with the default client-id`. */
function entityText(entity: QuotaEntity): string {
  return [...entity]
    .sort(([a], [b]) => (a < b ? 1 : -1))
    .map(([type, name]) => (name === null ? `the default ${type}` : `${type} ${name}`))
    .join(' with ');
}
