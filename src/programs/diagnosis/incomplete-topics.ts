import { restoreMarks } from '../../common/client/admin/configs.ts';
import { topicsAllowing } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { AclOperationCode } from '../../common/security/acl/acl.ts';
import { ifGiven } from './refusals.ts';

export const FINISH_RESTORE =
  "If 'odradek topic restore' is not running any more, run it again. To give the restore up, delete the topic.";

/** Returns the topics whose restore has not finished. It omits topics whose configuration the user may not describe. */
export async function incompleteTopics(
  client: ClusterClient,
  topics: readonly string[],
): Promise<Set<string>> {
  if (topics.length === 0) return new Set();
  const allowed = await ifGiven(topicsAllowing(client, AclOperationCode.DESCRIBE_CONFIGS));
  const names = [...new Set(topics)].filter(name => allowed?.has(name));
  return new Set((await ifGiven(restoreMarks(client, names)))?.keys());
}
