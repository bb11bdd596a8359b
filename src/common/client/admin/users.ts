import { type ScramMechanism, scramMechanism } from '../../security/sasl/scram-credential.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { alterScramCredentials, describeScramUsers, scramUpsertion } from './scram-users.ts';

/** A SCRAM user. The cluster stores one credential for each of its mechanisms. */
export interface User {
  readonly name: string;
  readonly mechanisms: readonly ScramMechanism[];
}

export interface NewPassword {
  readonly user: string;
  readonly password: string;
  /** Pass all mechanisms that the user has, or its old password stays valid for the others. */
  readonly mechanisms: readonly ScramMechanism[];
}

type RandomBytes = (size: number) => Buffer;

const PASSWORD_BYTES = 20;

/** A password that needs no quotes in a shell, a properties file or a URL. */
export function randomPassword(randomBytes: RandomBytes): string {
  return randomBytes(PASSWORD_BYTES).toString('hex');
}

/** The named users that exist, or all users, sorted by name. */
export async function listUsers(client: ClusterClient, names?: readonly string[]): Promise<User[]> {
  if (names?.length === 0) return [];
  const described = await describeScramUsers(client, names);
  return described
    .map(({ user, credentials }) => ({
      name: user,
      mechanisms: credentials
        .flatMap(({ mechanism }) => scramMechanism(mechanism) ?? [])
        .sort((a, b) => b.type - a.type),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Creates users or replaces their passwords, in at most two requests. A repeat does no harm. */
export async function setPasswords(
  client: ClusterClient,
  passwords: readonly NewPassword[],
  randomBytes: RandomBytes,
): Promise<void> {
  for (const round of rounds(passwords)) {
    await alterScramCredentials(
      client,
      round.map(([user, mechanism]) => scramUpsertion(user, mechanism, randomBytes)),
    );
  }
}

/** Deletes the given credentials, in at most two requests. ACLs and quotas stay. A repeat does no harm. */
export async function deleteUsers(client: ClusterClient, users: readonly User[]): Promise<void> {
  for (const round of rounds(users)) {
    const deletions = round.map(([{ name }, { type }]) => ({ name, mechanism: type }));
    await alterScramCredentials(client, [], deletions, { ignoresMissing: true });
  }
}

/** A request may name a user only once, so each further mechanism of a user needs a further request. */
function rounds<T extends Pick<User, 'mechanisms'>>(users: readonly T[]): [T, ScramMechanism][][] {
  const all: [T, ScramMechanism][][] = [];
  for (const user of users) {
    for (const [index, mechanism] of user.mechanisms.entries()) {
      all[index] ??= [];
      all[index].push([user, mechanism]);
    }
  }
  return all;
}
