import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { setShareOffsets } from '../../../../../src/common/client/admin/share-groups.ts';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';

test('a reset of a share group fails if one of its partitions is refused', async () => {
  const cluster = await createCluster({ brokers: 1, topics: { jobs: 1 } });
  onTestFinished(() => cluster.close());
  const client = new ClusterClient(new NodeRuntime(), silentLogger, cluster.brokers);
  onTestFinished(() => client.close());
  const reset = (topic: string) => setShareOffsets(client, 'workers', [{ topic, partition: 0, offset: 0 }]);
  await reset('jobs');
  await expect(reset('deleted')).rejects.toThrow(/cannot set offsets of group workers/);
});
