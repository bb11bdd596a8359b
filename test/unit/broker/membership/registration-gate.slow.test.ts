import { expect, onTestFinished, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { LIST_OFFSETS } from '../../../../src/common/protocol/messages/02-list-offsets.ts';
import { METADATA } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { UNREGISTER_BROKER } from '../../../../src/common/protocol/messages/64-unregister-broker.ts';
import { BACKUP_KEY } from '../../../support/tier/restore-site.ts';
import { TieredCluster } from '../../../support/tier/tiered-cluster.ts';
import { until } from '../../../support/runner/until.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';

test('an unregistered broker serves no replica and writes no backup, but still answers, and joins at its next start', async () => {
  const cluster = await TieredCluster.start({ brokers: 3, properties: { 'backup.key': BACKUP_KEY } });
  onTestFinished(() => cluster.close());
  await cluster.create('orders', [3, 1, 2]);
  const [first, , third] = cluster.nodes.brokers;
  const brokerIds = async () =>
    (await sendOnce(third!.port, METADATA, 12, { topics: [] })).brokers.map(({ nodeId }) => nodeId).sort();

  expect((await sendOnce(first!.port, UNREGISTER_BROKER, 0, { brokerId: 3 })).errorCode).toBe(Errors.NONE);
  await until('it knows', brokerIds, { holds: ids => !ids.includes(3) });
  // This replica id reads any replica, also that of a follower.
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const answer = await sendOnce(third!.port, LIST_OFFSETS, 7, { replicaId: -2, topics });
  expect(answer.topics[0]!.partitions[0]!.errorCode).toBe(Errors.NOT_LEADER_OR_FOLLOWER);

  await third!.stop();
  expect(cluster.logger.messages('error')).toEqual([expect.stringContaining('broker 3 was unregistered')]);
  expect(cluster.logger.entries.filter(({ message }) => message.includes('last backup'))).toEqual([]);
  await third!.restart();
  expect(await brokerIds()).toEqual([1, 2, 3]);
});
