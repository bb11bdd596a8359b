import { expect, onTestFinished, test } from 'vitest';
import type { Offset } from '../../../src/common/base/int64.ts';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { endTopicRestore } from '../../../src/common/client/admin/configs.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { RecordBatch } from '../../../src/common/record/record-batch.ts';
import { restoredBatches } from '../../../src/programs/restore/topic/restored-batches.ts';
import { RestoreTarget } from '../../../src/programs/restore/topic/restore-target.ts';
import { NEWEST_JAVA_CLIENT, runJava } from '../../support/clients/client-tools.ts';
import { batchOf } from '../../support/schemas/schema-records.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';

test('a Java consumer gets past the unused offsets of a restored topic, at both isolation levels', async () => {
  const broker = await TestBroker.start();
  const client = new ClusterClient(
    broker.services.runtime,
    silentLogger,
    [{ host: broker.host, port: broker.port }],
    {},
  );
  onTestFinished(async () => {
    client.close();
    await broker.close();
  });
  await createTopics(client, [
    { name: 'orders', configs: new Map([['backup.restore.in.progress', 'mine']]) },
  ]);
  async function* backedUp() {
    for (const baseOffset of [3, 5, 5_000_000_000])
      yield new RecordBatch(batchOf([Buffer.from('v')], { baseOffset }));
  }
  const target = new RestoreTarget(client, 'orders', 'mine');
  const rules = { cut: undefined, producerMask: 1, timeMs: 0, isDelayed: false };
  let fromOffset: Offset = 0;
  for await (const { bytes } of restoredBatches(backedUp(), 0, 5_000_000_009, rules))
    fromOffset = (await target.send(0, { fromOffset, records: bytes })).endOffset;
  await endTopicRestore(client, 'orders', 'mine', true);

  const { stdout } = await runJava('read-to-end', NEWEST_JAVA_CLIENT, [broker.bootstrap, 'orders', '0,100']);
  expect(stdout).toBe('[3, 5, 5000000000] until 5000000009\n[5000000000] until 5000000009\n'.repeat(4));
});
