import { Errors } from '../../protocol/errors.ts';
import { DESCRIBE_USER_SCRAM_CREDENTIALS } from '../../protocol/messages/50-describe-user-scram-credentials.ts';
import {
  ALTER_USER_SCRAM_CREDENTIALS,
  type AlterUserScramCredentialsRequest,
} from '../../protocol/messages/51-alter-user-scram-credentials.ts';
import {
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  saltedPassword,
  scramSalt,
} from '../../security/sasl/scram-credential.ts';
import { type ClusterClient, failOn, topLevel } from '../cluster/cluster-client.ts';

export interface ScramUserDescription {
  readonly user: string;
  readonly credentials: readonly { readonly mechanism: number; readonly iterations: number }[];
}

/** The SCRAM credentials of the named users, or of all users. Users without credentials are left out. */
export async function describeScramUsers(
  client: ClusterClient,
  names?: readonly string[],
): Promise<ScramUserDescription[]> {
  const { results } = await client.ask(
    'describe the SCRAM credentials of users',
    DESCRIBE_USER_SCRAM_CREDENTIALS,
    // An empty list and null both mean all users. Apache Kafka sends no answer when it denies a request with null.
    { users: (names ?? []).map(name => ({ name })) },
    topLevel,
  );
  return results.flatMap(({ user, errorCode, errorMessage, credentialInfos }) => {
    if (errorCode === Errors.RESOURCE_NOT_FOUND) return [];
    failOn(`describe the SCRAM credentials of ${user}`, { errorCode, errorMessage });
    return [{ user, credentials: credentialInfos }];
  });
}

export type ScramUpsertion = AlterUserScramCredentialsRequest['upsertions'][number];

/** The credential for a password, with a new salt. */
export function scramUpsertion(
  { user: name, password }: { readonly user: string; readonly password: string },
  mechanism: ScramMechanism,
  randomBytes: (size: number) => Buffer,
): ScramUpsertion {
  const salt = scramSalt(randomBytes);
  const iterations = SCRAM_ITERATIONS_MIN;
  const salted = saltedPassword(mechanism, password, salt, iterations);
  return { name, mechanism: mechanism.type, iterations, salt, saltedPassword: salted };
}

/** Creates, replaces or deletes SCRAM credentials. With `ignoresMissing`, deleting an absent one is no error. */
export async function alterScramCredentials(
  client: ClusterClient,
  upsertions: AlterUserScramCredentialsRequest['upsertions'],
  deletions: AlterUserScramCredentialsRequest['deletions'] = [],
  { ignoresMissing = false } = {},
): Promise<void> {
  const { results } = await client.ask(
    'change the SCRAM credentials of users',
    ALTER_USER_SCRAM_CREDENTIALS,
    { deletions, upsertions },
    () => undefined,
  );
  for (const { user, ...result } of results) {
    if (ignoresMissing && result.errorCode === Errors.RESOURCE_NOT_FOUND) continue;
    failOn(`change the SCRAM credentials of ${user}`, result);
  }
}
