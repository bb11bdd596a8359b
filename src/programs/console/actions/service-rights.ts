import { createAcls } from '../../../common/client/admin/acls.ts';
import { alterQuotas, describeQuotas } from '../../../common/client/admin/quotas.ts';
import { listUsers, type User } from '../../../common/client/admin/users.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { ClientQuotaKey, QuotaEntityType } from '../../../common/config/keys/quota-keys.ts';
import { scramMechanism } from '../../../common/security/sasl/scram-credential.ts';
import { LOGIN_MECHANISM, type LoginMechanism } from '../../nodes/security/secured-configuration.ts';
import type { ServiceRights } from '../api.ts';
import { counted } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { checkUnchanged, type Plan } from './plan.ts';
import { planAcls } from './service-acls.ts';
import { brokersForClients, serviceSettings } from './service-settings.ts';
import { type NamedStep, takeSteps } from './step.ts';
import { newPassword, passwordChanges, replacementWarnings } from './user-changes.ts';

/** Gives a service its user, ACLs and quotas. The plan has only what is missing, so it can be repeated. */
export async function planServiceRights(session: UserSession, rights: ServiceRights): Promise<Plan> {
  const { client, suggest } = session;
  const { user, replacePassword = false } = rights;
  const rates = ratesOf(rights);
  const before = await stateOf(client, user, rates);
  const acls = await planAcls(session, rights);
  const brokers = await brokersForClients(session);
  const quotas = new Map([...rates].filter(([key, rate]) => before.quotas[key] !== rate));
  const exists = before.user !== undefined;
  const setsPassword = !exists || replacePassword;
  const wanted = scramMechanism(rights.mechanism ?? LOGIN_MECHANISM)!;
  const present = before.user?.mechanisms ?? [];
  const mechanism = (setsPassword || present.includes(wanted) ? wanted : present[0]!).name as LoginMechanism;
  const after: User = { name: user, mechanisms: [...new Set([...present, wanted])] };
  const commands = [
    ...acls.commands,
    quotas.size > 0 &&
      suggest(
        'odradek quota set',
        Array.from(quotas, ([key, rate]) => `${key}=${rate}`),
        { user },
      ),
    setsPassword && passwordCommand(session, before.user, after),
  ].filter(each => each !== false);
  return {
    summary:
      commands.length === 0
        ? `User ${user} has all of this already. Nothing will change.`
        : `${exists ? 'Changes' : 'Creates'} user ${user}, with ${counted(acls.missing.length, 'new ACL')} and ${counted(quotas.size, 'new quota')}.`,
    warnings: [...(exists ? await passwordWarnings(session, user, replacePassword) : []), ...acls.warnings],
    changes: [
      ...(setsPassword ? passwordChanges(before.user, after) : []),
      ...acls.changes,
      ...Array.from(quotas, ([key, rate]) => ({
        subject: `Quota ${key}`,
        from: before.quotas[key]?.toString() ?? null,
        to: String(rate),
      })),
    ],
    command: commands.join('\n'),
    async apply(attempt) {
      checkUnchanged(
        `User ${user}`,
        JSON.stringify(before),
        JSON.stringify(await stateOf(client, user, rates)),
      );
      checkUnchanged(
        `The rights of ${user}`,
        JSON.stringify(acls.missing),
        JSON.stringify((await planAcls(session, rights)).missing),
      );
      const { password, step } = setsPassword ? newPassword(session, after) : {};
      const steps: NamedStep[] = [];
      if (acls.missing.length > 0) {
        steps.push({
          what: counted(acls.missing.length, 'ACL'),
          run: () => createAcls(client, acls.missing),
        });
      }
      if (quotas.size > 0) {
        const owner = new Map([[QuotaEntityType.USER, user]]);
        steps.push({ what: counted(quotas.size, 'quota'), run: () => alterQuotas(client, owner, quotas) });
      }
      // The password comes last, so that no failure of another step leaves a password that nobody has seen.
      if (step !== undefined) steps.push(step);
      await takeSteps(session, attempt, steps);
      await session.afterChange();
      const service = await serviceSettings(session, { brokers, user, password, mechanism });
      return { message: `User ${user} has its rights.`, service };
    },
  };
}

function ratesOf({ producerByteRate, consumerByteRate }: ServiceRights): Map<string, number> {
  const rates = new Map<string, number>();
  if (producerByteRate !== undefined) rates.set(ClientQuotaKey.PRODUCER_BYTE_RATE, producerByteRate);
  if (consumerByteRate !== undefined) rates.set(ClientQuotaKey.CONSUMER_BYTE_RATE, consumerByteRate);
  return rates;
}

/** The SCRAM user, and its present quotas for the keys of `rates`. Quotas need a right of their own. */
async function stateOf(client: ClusterClient, user: string, rates: ReadonlyMap<string, number>) {
  const [found] = await listUsers(client, [user]);
  const [own] =
    rates.size === 0 ? [] : await describeQuotas(client, [{ type: QuotaEntityType.USER, name: user }]);
  return {
    user: found,
    quotas: Object.fromEntries(Array.from(rates.keys(), key => [key, own?.values.get(key)])),
  };
}

async function passwordWarnings(session: UserSession, user: string, isReplaced: boolean): Promise<string[]> {
  return isReplaced
    ? await replacementWarnings(session, user)
    : [`User ${user} exists, and keeps its password. Everybody who knows that password gets these rights.`];
}

function passwordCommand({ suggest }: UserSession, before: User | undefined, after: User): string {
  const added = after.mechanisms.find(each => !before?.mechanisms.includes(each))?.name;
  if (before !== undefined)
    return suggest('odradek user password', [after.name], { mechanism: added, generate: true });
  const mechanism = added === LOGIN_MECHANISM ? undefined : added;
  return suggest('odradek user create', [after.name], { mechanism, generate: true });
}
