import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { principalsIn } from '../../common/config/keys/validators.ts';
import { ifGiven } from './refusals.ts';

/**
 * Says, for each of `names` that is vital, what its deletion or a new password would break. The brokers hide their own
 * login, but it is usually that of a super user.
 */
export async function vitalUsers(
  client: ClusterClient,
  names: readonly string[],
): Promise<Map<string, string>> {
  const superUsers = (await ifGiven(superUsersOf(client))) ?? [];
  const vital = new Map<string, string>();
  for (const name of names) {
    if (name === client.user)
      vital.set(name, `You are logged in as ${name}, and this login will stop working.`);
    else if (superUsers.includes(`User:${name}`))
      vital.set(
        name,
        `${name} is a super user. If the brokers log in to each other as ${name}, replication stops.`,
      );
  }
  return vital;
}

async function superUsersOf(client: ClusterClient): Promise<string[]> {
  const [id, from] = [...(await client.brokers())][0] ?? [];
  if (id === undefined) return [];
  const configs = await describeConfigs(client, ConfigType.broker, [`${id}`], {
    from,
    keys: ['super.users'],
  });
  return principalsIn(configs.get(`${id}`)?.[0]?.value ?? '');
}
