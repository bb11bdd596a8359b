import { expect, test } from 'vitest';
import { registration, TestCluster, TOPIC, TOPIC_ID } from '../../replication/replication-fixture.ts';

const PARTITIONS = 210;
const FILE = '/data/pending-deletions';

/** Returns in the turn in which the metadata has taken all replicas from the broker. */
async function beginRemoval(kind: 'deleted' | 'moved') {
  const cluster = new TestCluster([1]);
  await cluster.start(...Array.from({ length: PARTITIONS }, () => ({ partitionEpoch: 1 })));
  const broker = cluster.broker(1);
  const topic = {
    name: TOPIC,
    id: TOPIC_ID,
    partitions: cluster.partitions.map(() => registration({ replicas: [2] })),
  };
  broker.replicaManager.applyTopics(kind === 'moved' ? [topic] : [], kind === 'deleted' ? [topic] : []);
  return { cluster, broker };
}

/** Starts a broker on a copy of the files, and returns the number of replicas that it keeps as strays. */
async function straysAfterKill(kind: 'deleted' | 'moved', edit = (text: string) => text): Promise<number> {
  const { disk } = (await beginRemoval(kind)).broker;
  const cluster = new TestCluster([1]);
  const next = cluster.broker(1);
  for (const path of disk.paths().filter(each => each === FILE || each.endsWith('/partition.metadata'))) {
    const text = disk.contentOf(path).toString();
    next.disk.makeDirectorySync(path.slice(0, path.lastIndexOf('/')));
    next.disk.replaceFileSync(path, Buffer.from(path === FILE ? edit(text) : text));
  }
  await Promise.all([next.start(), cluster.run(200)]);
  expect([...next.logManager.allLogs]).toHaveLength(10);
  for (const log of [...next.logManager.allLogs])
    next.logManager.asyncDelete(log.topicPartition, { stray: 'held' });
  return next.disk.readDirectorySync('/data').filter(({ name }) => name.endsWith('-stray')).length;
}

test.each(['deleted', 'moved'] as const)(
  'a kill leaves no strays of a large topic that was %s',
  async kind => {
    expect(await straysAfterKill(kind)).toBe(0);
  },
);

test('a line that is incomplete or has another topic id deletes nothing', async () => {
  expect(await straysAfterKill('deleted', text => `B${text.slice(1, -1)}`)).toBe(2);
});

test('the file is removed after the deletions, so that a directory that is put back is kept', async () => {
  const { cluster, broker } = await beginRemoval('deleted');
  expect(broker.disk.paths()).toContain(FILE);
  await cluster.run(200);
  expect(broker.disk.paths()).not.toContain(FILE);
});
