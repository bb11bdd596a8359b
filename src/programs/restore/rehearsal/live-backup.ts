import { backupName } from '../../../broker/backup/format/backup-folder.ts';
import { listTopics } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';

/** The name under which a running cluster writes its backup. */
export async function backupNameOf(client: ClusterClient): Promise<string> {
  const catalog = (await listTopics(client)).find(({ name }) => name === InternalTopic.REMOTE_LOG_METADATA);
  return backupName((await describeCluster(client)).clusterId, catalog?.id ?? '');
}
