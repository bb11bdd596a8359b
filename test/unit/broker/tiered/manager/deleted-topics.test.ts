import { describe, expect, test } from 'vitest';
import { PersistentMap } from '../../../../../src/common/base/collections/persistent-map.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { InternalTopic } from '../../../../../src/broker/metadata/topic-name.ts';
import { TopicsImage } from '../../../../../src/broker/metadata/image/topics-image.ts';
import { PartitionDeletion } from '../../../../../src/broker/tiered/catalog/segment-catalog.ts';
import { SEEN_TOPICS_FILE } from '../../../../../src/broker/tiered/manager/seen-topics.ts';
import { TOPIC, TOPIC_ID } from '../../replication/replication-fixture.ts';
import { PARTITION, TieredCluster } from './manager-fixture.ts';

const CATALOG_ID = 'Y2F0YWxvZy1vZi10ZXN0cw';
/** Enough for the broker of the last rank to sweep twice. */
const ROUNDS = 14;

/** Gives a manager the metadata at `offset`, with or without the topic. */
function tell(
  cluster: TieredCluster,
  id: number,
  offset: number,
  hasTopic: boolean,
  catalogId = CATALOG_ID,
): void {
  const all = [
    { name: InternalTopic.REMOTE_LOG_METADATA, id: catalogId },
    { name: TOPIC, id: TOPIC_ID },
  ]
    .slice(0, hasTopic ? 2 : 1)
    .map(topic => ({ ...topic, partitions: [] }));
  const by = (key: 'id' | 'name') => PersistentMap.from(all.map(topic => [topic[key], topic] as const));
  const topics = new TopicsImage(by('id'), by('name'), PersistentMap.empty(), 0);
  const provenance = { lastContainedOffset: offset, lastContainedEpoch: 1, lastContainedLogTimeMs: 0 };
  const image = new MetadataImage(provenance, {
    ...MetadataImage.EMPTY,
    topics,
    cluster: cluster.image.cluster,
  });
  cluster.managers.get(id)!.onMetadataUpdate(new MetadataDelta(image), image);
}

/** Broker 1 has copied two segments and seen their topic. Broker 2 has no replica, and no metadata yet. */
async function copied(): Promise<TieredCluster> {
  const cluster = await TieredCluster.open([1, 2], {}, { partitions: [{ replicas: [1] }] });
  tell(cluster, 1, 100, true);
  await cluster.writeSegments(2);
  await cluster.rounds(2);
  expect(cluster.bucket.keys()).toHaveLength(6);
  cluster.broker(1).replicaManager.applyTopics([], [{ id: TOPIC_ID, name: TOPIC }]);
  return cluster;
}

function restartManager(cluster: TieredCluster): void {
  cluster.stopManager(1);
  cluster.startManager(1);
}

describe('the objects of a topic', () => {
  test('are removed after its deletion, also one that an upload stores after the first sweep', async () => {
    const cluster = await copied();
    const [late] = cluster.bucket.keys();
    tell(cluster, 1, 101, false);
    while (cluster.bucket.count('removeAll') === 0) await cluster.rounds(1);
    await cluster.bucket.put(late!, Buffer.from('late'));
    await cluster.rounds(6);
    expect(cluster.bucket.keys()).toEqual([]);
    expect(cluster.catalog.of(PARTITION)).toMatchObject({
      segments: [],
      deletion: PartitionDeletion.FINISHED,
    });
  });

  test('are removed only after a probation', async () => {
    const cluster = await copied();
    cluster.isOnProbation = true;
    tell(cluster, 1, 101, false);
    await cluster.rounds(ROUNDS);
    expect(cluster.bucket.keys()).toHaveLength(6);
    cluster.isOnProbation = false;
    await cluster.rounds(ROUNDS);
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('are removed if it was deleted while the broker was down, with any cluster id', async () => {
    const cluster = await copied();
    cluster.clusterId = 'kafka prod';
    restartManager(cluster);
    tell(cluster, 1, 100, true);
    await cluster.rounds(2);
    restartManager(cluster);
    tell(cluster, 1, 101, false);
    await cluster.rounds(ROUNDS);
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('are removed by a broker that has never seen it, once another has marked it', async () => {
    const cluster = await copied();
    cluster.bucket.fault = () => ({ fail: 'unavailable' });
    tell(cluster, 1, 101, false);
    await cluster.rounds(8);
    cluster.stopManager(1);
    cluster.bucket.fault = () => undefined;
    tell(cluster, 2, 101, false);
    await cluster.rounds(ROUNDS);
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('stay while the store is read-only', async () => {
    const cluster = await copied();
    cluster.isReadOnly = true;
    tell(cluster, 1, 101, false);
    await cluster.rounds(ROUNDS);
    expect(cluster.catalog.of(PARTITION)!.deletion).toBeUndefined();
    expect(cluster.bucket.keys()).toHaveLength(6);
  });

  test.each<[string, (cluster: TieredCluster) => unknown, number, string?]>([
    ['the cluster has a new id', cluster => (cluster.clusterId = 'cmVjb3ZlcmVkLWNsdXN0ZQ'), 101],
    ['the metadata is older than before', () => {}, 99],
    ['the metadata was formatted anew', () => {}, 101, 'YW5vdGhlci1jYXRhbG9nLQ'],
    [
      'the file of seen topics is lost',
      cluster => cluster.broker(1).disk.removeFileSync(`/data/${SEEN_TOPICS_FILE}`),
      101,
    ],
    [
      'the file of seen topics is corrupt',
      cluster => cluster.broker(1).disk.replaceFileSync(`/data/${SEEN_TOPICS_FILE}`, Buffer.from('0\n2\nx')),
      101,
    ],
  ])('stay and are reported once if it is missing and %s', async (_name, change, offset, catalogId) => {
    const cluster = await copied();
    change(cluster);
    restartManager(cluster);
    tell(cluster, 1, offset, false, catalogId);
    await cluster.rounds(2);
    // The next process must not take the old ids for its own.
    restartManager(cluster);
    tell(cluster, 1, 200, false, catalogId);
    const before = cluster.lines.entries.length;
    await cluster.rounds(ROUNDS);
    expect(cluster.bucket.keys()).toHaveLength(6);
    expect(cluster.managers.get(1)!.unknownTopics).toMatchObject([{ topic: TOPIC, remoteSegments: 2 }]);
    expect(cluster.lines.entries.slice(before).map(({ message }) => message)).toEqual([
      expect.stringContaining('they are kept'),
    ]);
    cluster.bucket.objects.clear();
    await cluster.rounds(22);
    expect(cluster.managers.get(1)!.unknownTopics).toEqual([]);
  });
});
