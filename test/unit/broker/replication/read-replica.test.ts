import { describe, expect, it } from 'vitest';
import { fromFetchResponse } from '../../../../src/broker/healing/repair/read-replica-as-fetch.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import type { ReadReplicaRequest } from '../../../../src/common/protocol/messages/30006-read-replica.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import { batch, type TestBroker, TestCluster, TOPIC_ID } from './replication-fixture.ts';

const REQUEST = { topicId: TOPIC_ID, partition: 0, offset: 0, maxBytes: 10_000 };

/** Both replicas have offset 0, and only the leader has offset 1. */
async function started() {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] });
  const [leader, follower] = [cluster.broker(1), cluster.broker(2)];
  leader.append(batch());
  await cluster.run(1_000);
  cluster.isLinked = () => false;
  leader.append(batch(), 1);
  await cluster.run(100);
  return { leader, follower };
}

describe('ReadReplica', () => {
  async function read(broker: TestBroker, more: Partial<ReadReplicaRequest> = {}) {
    const { records, ...answer } = await broker.readReplica({ ...REQUEST, ...more });
    return { ...answer, offsets: Array.from(batchesOf(records ?? Buffer.alloc(0)), each => each.baseOffset) };
  }

  it('reads a leader and a follower up to the log end', async () => {
    const { leader, follower } = await started();
    expect(await read(leader)).toEqual({
      throttleTimeMs: 0,
      errorCode: Errors.NONE,
      highWatermark: 1,
      startOffset: 0,
      removals: { endOffset: 0, cleanOffset: 0, count: 0 },
      offsets: [0, 1],
    });
    expect(await read(follower)).toMatchObject({ offsets: [0] });
  });

  it.each([1, 0, -1])('gives the first batch whole with a limit of %i bytes', async maxBytes => {
    const { leader } = await started();
    expect(await read(leader, { maxBytes })).toMatchObject({ offsets: [0] });
  });

  it("counts as replicated bytes, but not as a follower's progress", async () => {
    const { leader } = await started();
    const { traffic } = leader.replicaManager;
    const before = traffic.replicationBytesOut;
    await read(leader, { offset: 1 });
    expect([traffic.replicationBytesOut - before, traffic.bytesOut]).toEqual([batch().length, 0]);
    expect(await read(leader, { offset: 2 })).toMatchObject({ errorCode: Errors.NONE, offsets: [] });
    expect(leader.ends).toEqual([2, 1]);
  });

  it('tells the log start for an offset outside the log', async () => {
    const { leader } = await started();
    leader.partition().deleteRecordsOnLeader(1);
    for (const offset of [-1, 0, 3]) {
      const refusal = { errorCode: Errors.OFFSET_OUT_OF_RANGE, startOffset: 1 };
      expect(await read(leader, { offset })).toMatchObject(refusal);
    }
  });

  it('refuses another topic id and an unknown partition', async () => {
    const { leader } = await started();
    const topicId = 'AAAAAAAAAAAAAAAAAAAAFw';
    expect(await read(leader, { topicId })).toMatchObject({ errorCode: Errors.UNKNOWN_TOPIC_ID });
    expect(await read(leader, { partition: -1 })).toMatchObject({
      errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION,
    });
  });
});

describe('a repair in the form of a Fetch', () => {
  it('does not take a throttled response for the end of the log', async () => {
    const response = { throttleTimeMs: 500, errorCode: 0, sessionId: 0, responses: [], nodeEndpoints: [] };
    expect(fromFetchResponse(response).highWatermark).toBeGreaterThan(Number.MAX_SAFE_INTEGER);
  });
});
