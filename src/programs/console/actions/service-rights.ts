import { createAcls } from '../../../common/client/admin/acls.ts';
import { alterQuotas, describeQuotas } from '../../../common/client/admin/quotas.ts';
import {
  alterScramCredentials,
  describeScramUsers,
  scramUpsertion,
} from '../../../common/client/admin/scram-users.ts';
import { randomPassword } from '../../../common/client/admin/users.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { ClientQuotaKey, QuotaEntityType } from '../../../common/config/keys/quota-keys.ts';
import { isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import { scramMechanism } from '../../../common/security/sasl/scram-credential.ts';
import { LOGIN_MECHANISM, type LoginMechanism } from '../../nodes/security/secured-configuration.ts';
import type { ServiceRights } from '../api.ts';
import { counted, orRefusal, ProblemError, problemOf } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { checkUnchanged, type Plan } from './plan.ts';
import { planAcls } from './service-acls.ts';
import { brokersForClients, serviceSettings } from './service-settings.ts';

interface Step {
  /** Completes "Done:". */
  readonly what: string;
  run(): Promise<void>;
}

/** Gives a service its user, ACLs and quotas. The plan has only what is missing, so it can be repeated. */
export async function planServiceRights(session: UserSession, rights: ServiceRights): Promise<Plan> {
  const { client, suggest } = session;
  const { user, replacePassword = false } = rights;
  const rates = ratesOf(rights);
  const before = await stateOf(client, user, rates);
  const acls = await planAcls(session, rights);
  const brokers = await brokersForClients(session);
  const quotas = new Map([...rates].filter(([key, rate]) => before.quotas[key] !== rate));
  const exists = before.mechanisms.length > 0;
  const setsPassword = !exists || replacePassword;
  const wanted = rights.mechanism ?? LOGIN_MECHANISM;
  const mechanism = setsPassword || before.mechanisms.includes(wanted) ? wanted : before.mechanisms[0]!;
  const entity = { alter: true, 'entity-type': 'users', 'entity-name': user } as const;
  const commands = [
    ...acls.commands,
    quotas.size > 0 &&
      suggest(
        'odradek quota set',
        Array.from(quotas, ([key, rate]) => `${key}=${rate}`),
        { user },
      ),
    setsPassword &&
      `${suggest('kafka-configs.sh', [], entity)} --add-config "${mechanism}=[password=\${PASSWORD:?}]"`,
  ].filter(each => each !== false);
  return {
    summary:
      commands.length === 0
        ? `User ${user} has all of this already. Nothing will change.`
        : `${exists ? 'Changes' : 'Creates'} user ${user}, with ${counted(acls.missing.length, 'new ACL')} and ${counted(quotas.size, 'new quota')}.`,
    warnings: [...passwordWarnings(user, before.mechanisms, setsPassword && mechanism), ...acls.warnings],
    changes: [
      ...(setsPassword
        ? [
            {
              subject: `Password for ${mechanism}`,
              from: before.mechanisms.includes(mechanism) ? 'Set' : null,
              to: 'New, random',
            },
          ]
        : []),
      ...acls.changes,
      ...Array.from(quotas, ([key, rate]) => ({
        subject: `Quota ${key}`,
        from: before.quotas[key]?.toString() ?? null,
        to: String(rate),
      })),
    ],
    command: commands.join('\n'),
    async apply() {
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
      const { random } = session.settings.runtime;
      const password = setsPassword ? randomPassword(size => random.bytes(size)) : undefined;
      const steps: Step[] = [];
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
      if (password !== undefined) {
        const credential = scramUpsertion({ user, password }, scramMechanism(mechanism)!, size =>
          random.bytes(size),
        );
        steps.push({ what: 'the password', run: () => alterScramCredentials(client, [credential]) });
      }
      await runSteps(steps);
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

/** The user's SCRAM mechanisms, and its present quotas for the keys of `rates`. Quotas need a right of their own. */
async function stateOf(client: ClusterClient, user: string, rates: ReadonlyMap<string, number>) {
  const [found] = await describeScramUsers(client, [user]);
  const [own] =
    rates.size === 0 ? [] : await describeQuotas(client, [{ type: QuotaEntityType.USER, name: user }]);
  return {
    mechanisms: (found?.credentials ?? [])
      .map(each => scramMechanism(each.mechanism)?.name as LoginMechanism)
      .sort(),
    quotas: Object.fromEntries(Array.from(rates.keys(), key => [key, own?.values.get(key)])),
  };
}

/** `replaced` is the mechanism that gets a new password, or `false`. */
function passwordWarnings(user: string, present: readonly string[], replaced: string | false): string[] {
  if (present.length === 0) return [];
  if (replaced === false) {
    return [
      `User ${user} exists, and keeps its password. Everybody who knows that password gets these rights.`,
    ];
  }
  return present.map(each =>
    each === replaced
      ? `The password of ${user} will be replaced. Its clients fail at their next login, until they have the new one.`
      : `The old password of ${user} for ${each} stays valid.`,
  );
}

/** The cluster has no transaction across these steps, so a failure says how far they have come. */
async function runSteps(steps: readonly Step[]): Promise<void> {
  for (const [index, step] of steps.entries()) {
    const error = await orRefusal(step.run());
    if (!(error instanceof KafkaError)) continue;
    const { code, message, advice } = problemOf(error);
    const named = (label: string, some: readonly Step[]): string[] =>
      some.length === 0 ? [] : [`${label}: ${some.map(({ what }) => what).join(' and ')}.`];
    // Only a denial is sure to have changed nothing: the cluster takes each ACL alone, and an answer can be lost.
    const failed =
      code === 'denied'
        ? 'Refused'
        : `${isRetriable(error.code) ? 'Unanswered' : 'Failed'}, and perhaps done in part`;
    const sentences = [
      message,
      ...named('Done', steps.slice(0, index)),
      ...named(failed, [step]),
      ...named('Not begun', steps.slice(index + 1)),
    ];
    const again = 'A new preview shows what is still missing.';
    throw new ProblemError(code, sentences.join(' '), advice === null ? again : `${advice} ${again}`);
  }
}
