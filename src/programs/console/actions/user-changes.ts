import { describeQuotas } from '../../../common/client/admin/quotas.ts';
import {
  deleteUsers,
  listUsers,
  randomPassword,
  setPasswords,
  type User,
} from '../../../common/client/admin/users.ts';
import { QuotaEntityType } from '../../../common/config/keys/quota-keys.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { superUsersAmong } from '../../diagnosis/vital-users.ts';
import type { LoginMechanism } from '../../nodes/security/secured-configuration.ts';
import { counted, orRefusal, ProblemError, problemOf } from '../problem.ts';
import type { ChangeOf } from '../requests.ts';
import type { UserSession } from '../user-session.ts';
import { aclRemoval } from './acl-removal.ts';
import { checkUnchanged, type Plan, type PlanPart, planOfParts } from './plan.ts';
import { quotaRemoval } from './quota-removal.ts';
import { brokersForClients, serviceSettings } from './service-settings.ts';
import { type NamedStep, takeStep } from './step.ts';

export async function planNewPassword(session: UserSession, name: string): Promise<Plan> {
  const user = await userNamed(session, name);
  const brokers = await brokersForClients(session);
  return {
    summary: `Gives user ${name} a new, random password.`,
    warnings: await replacementWarnings(session, name),
    changes: passwordChanges(user, user),
    command: session.suggest('odradek user password', [name], { generate: true }),
    async apply(attempt) {
      await checkSameUser(session, user);
      const { password, step } = newPassword(session, user);
      await takeStep(session, attempt, step);
      await session.afterChange();
      const mechanism = user.mechanisms[0]!.name as LoginMechanism;
      const service = await serviceSettings(session, { brokers, user: name, password, mechanism });
      return { message: `User ${name} has a new password.`, service };
    },
  };
}

export async function planUserDeletion(
  session: UserSession,
  request: ChangeOf<'delete-user'>,
): Promise<Plan> {
  const { user: name, withRights = false } = request;
  const user = await userNamed(session, name);
  const rights = withRights ? await rightsOf(session, name) : [];
  const credentials: PlanPart = {
    warnings: [
      ...(isCaller(session, name) ? [`This locks you out: the console is logged in as ${name}.`] : []),
      ...(await superUsersAmong(session.client, [name])).values(),
      'Its clients can no longer log in. Odradek also closes their open connections, but Apache Kafka does not.',
      ...(withRights ? [] : await keptRightsWarnings(session, name)),
    ],
    changes: user.mechanisms.map(each => ({ subject: `Password for ${each.name}`, from: 'Set', to: null })),
    commands: [session.suggest('odradek user delete', [name])],
    check: () => checkSameUser(session, user),
    step: { what: 'the user', run: () => deleteUsers(session.client, [user]) },
  };
  const subject = `user ${name}${rights.length > 0 ? ' with its rights' : ''}`;
  // The user goes last, so that it is still listed after a failure. The caller needs its own ACLs to the end.
  const parts = isCaller(session, name) ? [credentials, ...rights] : [...rights, credentials];
  return planOfParts(session, parts, {
    summary: `Deletes ${subject}.`,
    message: `Deleted ${subject}.`,
  });
}

/** A random password, and the step that sets it for all mechanisms of `user`. */
export function newPassword(
  session: UserSession,
  { name, mechanisms }: User,
): { password: string; step: NamedStep } {
  const randomBytes = (size: number): Buffer => session.settings.runtime.random.bytes(size);
  const password = randomPassword(randomBytes);
  const set = () => setPasswords(session.client, [{ user: name, password, mechanisms }], randomBytes);
  const run = name === session.user ? () => session.replacePassword(password, set) : set;
  return { password, step: { what: 'the password', run } };
}

export function passwordChanges(before: User | undefined, after: User): Plan['changes'] {
  return after.mechanisms.map(mechanism => ({
    subject: `Password for ${mechanism.name}`,
    from: before?.mechanisms.includes(mechanism) ? 'Set' : null,
    to: 'New, random',
  }));
}

export async function replacementWarnings(session: UserSession, name: string): Promise<string[]> {
  const own =
    session.user === null
      ? `This locks the console out: it is logged in as ${name}. Put the new password into its --command-config, and restart it.`
      : 'This is your own login. This session goes on, but you need the new password to log in again.';
  return [
    `The password of ${name} will be replaced. Its clients fail at their next login, until they have the new one.`,
    ...(isCaller(session, name) ? [own] : []),
    ...(await superUsersAmong(session.client, [name])).values(),
  ];
}

function isCaller({ principal }: UserSession, name: string): boolean {
  return principal === `User:${name}`;
}

async function userNamed({ client }: UserSession, name: string): Promise<User> {
  const [user] = await listUsers(client, [name]);
  if (user !== undefined) return user;
  throw new ProblemError('not-found', `There is no SCRAM user ${name}.`, 'It may have been deleted.');
}

async function checkSameUser({ client }: UserSession, user: User): Promise<void> {
  const textOf = (each: User | undefined): string => each?.mechanisms.map(({ name }) => name).join() ?? '';
  checkUnchanged(`User ${user.name}`, textOf(user), textOf((await listUsers(client, [user.name]))[0]));
}

/** The removal of the user's quotas, also of those for one client id, and of its ACLs. */
async function rightsOf(session: UserSession, name: string): Promise<PlanPart[]> {
  const owner = [{ type: QuotaEntityType.USER, name }];
  const quotas = await describeQuotas(session.client, owner, { onlyThese: false });
  const acls = await orRefusal(aclRemoval(session, { principal: `User:${name}` }));
  // A cluster without an authorizer has no ACLs.
  if (acls instanceof KafkaError && problemOf(acls).code !== 'unsupported') throw acls;
  const parts = await Promise.all(quotas.map(({ entity }) => quotaRemoval(session, entity)));
  return [...parts, acls instanceof KafkaError ? undefined : acls].filter(each => each !== undefined);
}

async function keptRightsWarnings(session: UserSession, name: string): Promise<string[]> {
  const rights = await orRefusal(rightsOf(session, name));
  const later = 'A later user of this name gets them.';
  if (rights instanceof KafkaError) return [`Any ACLs and quotas of the user stay. ${later}`];
  const count = rights.reduce((sum, { changes }) => sum + changes.length, 0);
  return count === 0 ? [] : [`The user's ACLs and quotas stay, ${counted(count, 'rule')} in all. ${later}`];
}
