import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { endTopicRestore } from '../../../src/common/client/admin/configs.ts';
import { listReassignments, reassign } from '../../../src/common/client/admin/reassignments.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { RecordBatch } from '../../../src/common/record/record-batch.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { foreignMarker } from '../../../src/common/record/transaction-marker.ts';
import { checkBrokers, RestoreTarget } from '../../../src/programs/restore/topic/restore-target.ts';
import { launchOf, NEIGHBOURS, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { LAST_RELEASE, releasedOdradek } from '../../support/checkout/released-odradek.ts';
import { readCommitted } from '../../support/tier/restore-site.ts';
import { batchOf } from '../../support/schemas/schema-records.ts';

const START = 5_000_000_000;
const producer = { producerId: 2 ** 40, producerEpoch: 0 };

function end(offset: number, isCommit: boolean): Buffer {
  const batch = new RecordBatch(foreignMarker(producer, isCommit, Date.now()));
  batch.setBaseOffset(START + offset);
  return batch.bytes;
}

test('Apache Kafka and the last release follow a restored log, but the command refuses Apache Kafka', async () => {
  const [{ neighbour, release }] = NEIGHBOURS;
  const folder = temporaryFolder('restore-followers');
  onTestFinished(() => folder.remove());
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [
      { id: 1, roles: ['broker', 'controller'], launch: await launchOf('odradek', release) },
      { id: 2, roles: ['broker'], launch: await launchOf(neighbour, release) },
      { id: 3, roles: ['broker'], launch: await releasedOdradek(LAST_RELEASE) },
    ],
  });
  onTestFinished(() => cluster.dispose());
  await cluster.start();
  const address = { host: '127.0.0.1', port: cluster.node(1).process.port };
  const client = new ClusterClient(new NodeRuntime(), silentLogger, [address], {});
  onTestFinished(() => client.close());
  const followers = [2, 3];
  const configs = new Map([
    ['backup.restore.in.progress', 'mine'],
    ['min.insync.replicas', '3'],
  ]);
  await createTopics(client, [{ name: 'orders', assignment: followers.map(() => [1, 2, 3]), configs }]);
  const target = new RestoreTarget(client, 'orders', 'mine');
  const inTransaction = (offset: number, baseSequence: number) =>
    batchOf([null], { ...producer, baseOffset: START + offset, baseSequence, isTransactional: true });
  const batches = [
    batchOf([null, null], { baseOffset: START }),
    inTransaction(5, 0),
    end(6, false),
    inTransaction(9, 1),
    end(20, true),
  ];
  for (const partition of followers.keys()) {
    const request = { fromOffset: 0, logStartOffset: START + 1, records: Buffer.concat(batches) };
    expect(await target.send(partition, request)).toMatchObject({ endOffset: START + 21 });
    await expect.poll(async () => (await target.send(partition, {})).lowWatermark).toBe(START + 1);
  }
  await endTopicRestore(client, 'orders', 'mine', false);

  for (const id of followers) {
    await cluster.node(id).process.kill();
    await cluster.node(id).process.start();
  }
  await reassign(
    client,
    followers.map((id, partition) => ({ topic: 'orders', partition, replicas: [id] })),
  );
  await expect.poll(() => listReassignments(client), { timeout: 60_000 }).toEqual([]);
  const read = (await readCommitted(client, 'orders')).map(
    each => `${each.partition}:${Number(each.offset) - START}`,
  );
  expect(read.sort()).toEqual(['0:1', '0:9', '1:1', '1:9']);

  await expect(checkBrokers(client, 'orders')).rejects.toThrow(
    new RegExp(`:${cluster.node(2).process.port} runs Apache Kafka.*Migrate or stop that broker`),
  );
  await cluster.node(2).process.stop();
  await checkBrokers(client, 'orders');
});
