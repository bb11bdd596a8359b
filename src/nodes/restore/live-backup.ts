import { backupName } from '../../backup/backup-folder.ts';
import { listTopics } from '../../client/admin/topics.ts';
import type { ClusterClient } from '../../client/cluster/cluster-client.ts';
import { describeCluster } from '../../client/cluster/cluster-nodes.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';

/** The name under which a running cluster writes its backup. */
export async function backupNameOf(client: ClusterClient): Promise<string> {
  const catalog = (await listTopics(client)).find(({ name }) => name === InternalTopic.REMOTE_LOG_METADATA);
  return backupName((await describeCluster(client)).clusterId, catalog?.id ?? '');
}
