import { readSuperUsers } from '../../common/client/admin/broker-keys.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';

/** Says, for each of `names` that is vital, whom its deletion or a new password would lock out. */
export async function vitalUsers(
  client: ClusterClient,
  names: readonly string[],
): Promise<Map<string, string>> {
  const vital = await superUsersAmong(client, names);
  const own = client.security.sasl?.user;
  if (own !== undefined && names.includes(own))
    vital.set(own, `You are logged in as ${own}, and this login will stop working.`);
  return vital;
}

/** A warning for each of `names` that is a super user. Brokers hide their own login, but it usually is such a user. */
export async function superUsersAmong(
  client: ClusterClient,
  names: readonly string[],
): Promise<Map<string, string>> {
  const superUsers = names.length === 0 ? undefined : await readSuperUsers(client);
  return new Map(
    names
      .filter(name => superUsers?.has(`User:${name}`))
      .map(name => [
        name,
        `${name} is a super user. If the brokers log in to each other as ${name}, replication stops.`,
      ]),
  );
}
