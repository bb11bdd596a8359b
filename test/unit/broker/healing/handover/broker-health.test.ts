import { describe, expect, test } from 'vitest';
import { BrokerHealth } from '../../../../../src/broker/healing/handover/broker-health.ts';
import { HandoverControlManager } from '../../../../../src/broker/healing/handover/handover-control-manager.ts';
import { PartitionIndex } from '../../../../../src/broker/controller/partitions/partition-index.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { Condition } from '../../../../../src/common/protocol/broker-health.ts';
import { broker, partition, topic } from '../../server/handlers/cluster-image.ts';

const { FAILING, HEALTHY } = Condition;

/**
 * Each topic has one partition. `troubles`: `1>2` is a failing link from broker 1 to broker 2, and `2b` is the full
 * second directory of broker 2.
 */
function clusterWith(brokers: number, topics: Record<string, number[]>, troubles: string) {
  const ids = Array.from({ length: brokers }, (_, index) => index + 1);
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  delta.replay(metadataRecord('FeatureLevelRecord', { name: 'metadata.version', featureLevel: 21 }));
  for (const id of ids) delta.replay(broker(id, { logDirs: [`${id}a`, `${id}b`] }));
  for (const [name, replicas] of Object.entries(topics)) {
    delta.replay(topic(name, name));
    delta.replay(partition(name, 0, { replicas, directories: replicas.map(id => `${id}a`) }));
  }
  const image = delta.apply({ lastContainedOffset: 0, lastContainedEpoch: 0, lastContainedLogTimeMs: 0 });
  const index = new PartitionIndex();
  const health = new BrokerHealth(index);
  const has = (trouble: string) => troubles.split(' ').includes(trouble);
  for (const id of ids) {
    health.record(id, id, {
      sequence: 0,
      links: ids.filter(to => has(`${id}>${to}`)).map(brokerId => ({ brokerId, silence: FAILING })),
      directories: has(`${id}b`) ? [{ id: `${id}b`, fullness: FAILING, stall: HEALTHY }] : [],
      unfitReplicas: [],
    });
  }
  const configs = { minInsyncReplicas: () => 1, uncleanLeaderElection: () => false };
  const { response } = new HandoverControlManager(configs, index, health).handOver(image);
  return {
    moved: response.map(each => each.topic).sort(),
    adviceFor: (leader: number) => health.followersOf(image.cluster, leader),
  };
}

describe('a bad link', () => {
  const STATE = '__transaction_state';

  test.each(['3>1', '3>1 1>3', '3>1 4>1', '1>3 1>4'])('with empty brokers moves nothing: %s', links => {
    expect(clusterWith(4, { orders: [1, 2], [STATE]: [1, 2] }, links).moved).toEqual([]);
  });

  test.each(['3>1', '1>3 1>4'])('moves only the partitions with a replica at its other end: %s', links => {
    expect(clusterWith(4, { apart: [1, 2], shared: [1, 2, 3] }, links).moved).toEqual(['shared']);
  });

  test('does not keep a broker from taking over a partition that does not need the link', () => {
    expect(clusterWith(4, { orders: [1, 2], other: [3] }, '2>1 3>2').moved).toEqual(['orders']);
  });

  test('never stays between a transaction coordinator and a leader', () => {
    const topics = { orders: [1, 2], [STATE]: [3, 4] };
    expect(clusterWith(4, topics, '3>1').moved).toEqual(['orders']);
    expect(clusterWith(4, topics, '1>3').moved).toEqual([STATE]);
  });

  test('stands for the links that are not probed, if most probed ones are bad', () => {
    const links = Array.from({ length: 9 }, (_, index) => `${index + 2}>1`).join(' ');
    expect(clusterWith(30, { orders: [1, 15] }, links).moved).toEqual(['orders']);
  });
});

describe('the advice for a leader', () => {
  test('exempts the healthy directory of a follower', () => {
    expect(clusterWith(3, {}, '2b').adviceFor(1)).toEqual({ sickBrokers: [2], soundDirectories: ['2a'] });
  });

  test('counts only the links between this leader and the follower', () => {
    const { adviceFor } = clusterWith(4, {}, '3>2 4>3');
    expect(adviceFor(1).sickBrokers).toEqual([]);
    expect(adviceFor(3)).toEqual({ sickBrokers: [2], soundDirectories: [] });
    expect(clusterWith(4, {}, '3>2 2>3').adviceFor(3).sickBrokers).toEqual([]);
  });
});
