import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { RefusedBatches } from '../../../../../src/broker/replication/partition/refused-batches.ts';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batch, TestCluster, TOPIC } from '../replication-fixture.ts';

/** A producer's connection to broker 1. `events` has the error code of each response, and the closing. */
function connect(cluster: TestCluster, isTransactional = false) {
  const events: (number | 'closed')[] = [];
  const refusedBatches = new RefusedBatches();
  const send = (baseSequence: number, partitions = [0], records?: Buffer) => {
    const header = { producerId: 5, producerEpoch: 0, baseSequence };
    const entries = partitions.map(partition => ({
      topicPartition: { topic: TOPIC, partition },
      records: records ?? batch(1, 10_000, { ...header, isTransactional }),
      batch: isTransactional ? header : undefined,
    }));
    const options = { transactionalId: 'pay', operation: 'defaultError', refusedBatches } as const;
    const append = isTransactional ? 'appendTransactional' : 'appendRecords';
    const onFailed = (index: number, errorCode: number) => {
      const { topicPartition, records } = entries[index]!;
      if (refusedBatches.onFailure(topicPartition, records, errorCode)) events.push('closed');
    };
    cluster
      .broker(1)
      .replicaManager[append](
        entries,
        -1,
        5_000,
        options,
        ([result]) => events.push(result!.errorCode),
        undefined,
        onFailed,
      );
    return cluster.run(200);
  };
  return { events, send };
}

describe("no batch overtakes a producer's first one", () => {
  const CLOSED = ['closed', Errors.NETWORK_EXCEPTION];

  it('whose write has found the disk full', async () => {
    const cluster = new TestCluster([1]);
    await cluster.start({});
    const leader = cluster.broker(1);
    leader.append(batch());
    await cluster.run(100);
    const first = connect(cluster);
    leader.disk.capacityBytes = leader.disk.usedBytes + 1_000;
    await first.send(0);
    leader.disk.capacityBytes = 2 ** 30;
    await cluster.run(2_000);
    await first.send(1);
    expect(first.events).toEqual([Errors.KAFKA_STORAGE_ERROR, ...CLOSED]);
    const second = connect(cluster);
    await second.send(0);
    await second.send(1);
    expect([second.events, leader.log.logEndOffset]).toEqual([[Errors.NONE, Errors.NONE], 3]);
  });

  it.each([
    ['after a change of the leader', 0, [0], [Errors.NOT_LEADER_OR_FOLLOWER]],
    ['after its timeout', 5_000, [0], [Errors.REQUEST_TIMED_OUT]],
    ['while its request still waits for another partition', 0, [0, 1], []],
  ])('that was truncated %s', async (_name, waitMs, partitions, responses) => {
    const cluster = new TestCluster([1, 2]);
    cluster.isLinked = from => from === 1;
    await cluster.start({ replicas: [1, 2] }, { replicas: [1, 2] });
    const { events, send } = connect(cluster);
    await send(0, partitions);
    await cluster.run(waitMs);
    await cluster.elect(2);
    await cluster.run(1_000);
    expect(cluster.broker(1).log.logEndOffset).toBe(0);
    await cluster.elect(1, [1]);
    await send(1);
    expect(events).toEqual([...responses, ...CLOSED]);
  });

  it('that is too large, and that its producer splits', async () => {
    const cluster = new TestCluster([1], { logConfig: { maxMessageBytes: 15_000 } });
    await cluster.start({});
    const { events, send } = connect(cluster);
    const builder = new RecordBatchBuilder({
      producerId: 5,
      producerEpoch: 0,
      baseSequence: 0,
      compression: CompressionType.GZIP,
    });
    for (const value of [randomBytes(10_000), randomBytes(10_000)])
      builder.append({ timestamp: 0, key: null, value });
    await send(0, [0], builder.build());
    for (const sequence of [2, 0, 1, 2]) await send(sequence);
    expect(events).toEqual([Errors.MESSAGE_TOO_LARGE, Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, 0, 0, 0]);
  });

  it('that was to begin a transaction on a follower', async () => {
    const cluster = new TestCluster([1, 2]);
    cluster.transactionVerifier = { verify: async () => [Errors.NONE] };
    await cluster.start({ replicas: [2, 1] });
    const { events, send } = connect(cluster, true);
    await send(0);
    await cluster.elect(1, [1]);
    await send(1);
    expect(events).toEqual([Errors.NOT_LEADER_OR_FOLLOWER, ...CLOSED]);
  });
});

it('a gap in the sequences that a change of the leader has caused closes the connection', async () => {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] });
  const first = connect(cluster);
  await first.send(0);
  await cluster.elect(2);
  await first.send(1);
  await cluster.elect(1, [1]);
  await first.send(2);
  expect(first.events.slice(0, 3)).toEqual([Errors.NONE, Errors.NOT_LEADER_OR_FOLLOWER, 'closed']);
  const second = connect(cluster);
  await second.send(2);
  await second.send(1);
  expect(second.events).toEqual([Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, Errors.NONE]);
});

it('a batch that a former leader has stored is recognized behind more than five later ones', async () => {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] });
  const { events, send } = connect(cluster);
  for (let sequence = 0; sequence < 18; sequence++) {
    await send(sequence);
    if (sequence !== 5 && sequence !== 11) continue;
    await cluster.elect(2);
    await cluster.elect(1);
    await cluster.run(2_000);
  }
  for (const sequence of [1, 5, 7, 11, 12]) await send(sequence);
  expect(events).toEqual([...Array(22).fill(Errors.NONE), Errors.OUT_OF_ORDER_SEQUENCE_NUMBER]);
  expect(cluster.broker(1).log.logEndOffset).toBe(18);
});
