import { listAcls } from '../../../src/common/client/admin/acls.ts';
import { ConfigType, describeConfigs, isOwn } from '../../../src/common/client/admin/configs.ts';
import { askApiVersions } from '../../../src/common/client/admin/features.ts';
import { describeQuorum } from '../../../src/common/client/admin/quorum.ts';
import { describeQuotas } from '../../../src/common/client/admin/quotas.ts';
import { describeScramUsers } from '../../../src/common/client/admin/scram-users.ts';
import { listTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { withClient } from '../../../src/programs/tools/frame/with-cluster.ts';
import { toolContext } from '../../support/commands/tool-runner.ts';
import type { Deployment } from './deployment.ts';

/** Asks each broker for all state that only an administrator changes. Returns sorted lines for each broker. */
export function statesOf(deployment: Deployment): Promise<string[][]> {
  const commandConfig = deployment.clientFile('admin');
  const addresses = [...deployment.addresses.values()];
  return Promise.all(
    addresses.map(bootstrapServer => withClient(toolContext(), { bootstrapServer, commandConfig }, stateOf)),
  );
}

async function stateOf(client: ClusterClient): Promise<string[]> {
  const lines: string[] = [];
  const add = (kind: string, ...values: unknown[]): void =>
    void lines.push(`${kind} ${JSON.stringify(values)}`);
  const topics = await listTopics(client);
  const names = topics.map(({ name }) => name);
  for (const { name, id, partitions } of topics)
    add('topic', name, id, ...partitions.map(each => each.replicas));
  for (const [type, resources] of [
    [ConfigType.topic, names],
    [ConfigType.broker, ['']],
  ] as const) {
    for (const [name, entries] of await describeConfigs(client, type, resources)) {
      for (const each of entries) if (isOwn(type, name, each)) add('config', name, each.name, each.value);
    }
  }
  for (const acl of await listAcls(client)) add('acl', acl);
  for (const user of await describeScramUsers(client)) add('user', user);
  for (const quota of await describeQuotas(client, [], { onlyThese: false })) {
    add('quota', ...quota.entity, ...quota.values);
  }
  for (const each of (await askApiVersions(client)).finalizedFeatures)
    add('feature', each.name, each.maxVersionLevel);
  for (const each of (await describeQuorum(client)).voters) add('voter', each.replicaId);
  // Each step makes a topic and a group with the same name.
  for (const group of names.filter(name => name.startsWith('step-'))) {
    for (const offset of (await committedOffsets(client, group)).values()) add('offset', group, offset);
  }
  return lines.sort();
}
