import { describe, expect, it } from 'vitest';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { SMALL_RESPONSE_BYTES } from '../../../../../src/common/runtime/response-budget.ts';
import { batch, TestCluster, TOPIC, TOPIC_ID } from '../replication-fixture.ts';

const MIB = 1024 * 1024;

async function start(
  partitions: number,
  { replicas = [1], hasTailCache = false, segmentBytes = 100 * MIB } = {},
) {
  const cluster = new TestCluster(replicas, { logConfig: { segmentBytes }, logDirs: ['/a', '/b'] });
  cluster.hasTailCache = hasTailCache;
  await cluster.start(...Array.from({ length: partitions }, () => ({ replicas })));
  const broker = cluster.broker(1);
  const fill = async (batches: number, bytes: number) => {
    for (let count = 0; count < batches; count++) {
      for (let index = 0; index < partitions; index++) broker.append(batch(1, bytes), 1, index);
      await cluster.run(10);
    }
  };
  /** Starts a fetch of all partitions. `bytes` is set when it is answered. */
  const fetch = (fields = {}, wanted = {}, version?: number) => {
    const outcome: {
      bytes?: number;
      listed?: number;
      served?: number[];
      sessionId?: number;
      close?: () => void;
    } = {};
    const all = cluster.partitions.map((_, partition) => ({
      partition,
      fetchOffset: 0,
      partitionMaxBytes: MIB,
      ...wanted,
    }));
    const topics = [{ topic: TOPIC, topicId: TOPIC_ID, partitions: all }];
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * MIB, topics, ...fields };
    void broker
      .fetch(request, version, close => Object.assign(outcome, { close }))
      .then(answer => {
        const listed = answer?.responses[0]?.partitions ?? [];
        const bytes = listed.reduce((sum, { records }) => sum + (records?.length ?? 0), 0);
        const served = listed.filter(({ records }) => records?.length).map(each => each.partitionIndex);
        Object.assign(outcome, { bytes, listed: listed.length, served, sessionId: answer?.sessionId });
      });
    return outcome;
  };
  return { cluster, broker, fill, fetch, budget: cluster.clock.memory.responses };
}

it('answers followers at once, whatever the timestamps of the records and the load of the cores', async () => {
  const { cluster, broker } = await start(1, { replicas: [1, 2, 3], hasTailCache: true });
  const { clock } = cluster.clock;
  clock.coreWaitMs = () => clock.monotonicMs() / 2;
  await cluster.run(2_000);
  for (let ms = 0; ms < 300; ms++) {
    const builder = new RecordBatchBuilder();
    for (const timestamp of [ms, ms + 5]) builder.append({ timestamp, key: null, value: Buffer.alloc(10) });
    const write = broker.append(builder.build());
    await cluster.clock.settle();
    expect(write.result).toMatchObject({ errorCode: 0 });
    await cluster.clock.pass(1);
  }
});

describe('fetch.min.bytes', () => {
  it('is waited for only in the newest segment', async () => {
    const { cluster, fill, fetch } = await start(1, { segmentBytes: 2_500 });
    await fill(3, 1_000);
    const [older, newest] = [0, 2].map(fetchOffset => fetch({ minBytes: 2 * MIB }, { fetchOffset }));
    await cluster.run(100);
    expect(older!.bytes).toBeGreaterThan(2_000);
    expect(newest!.bytes).toBeUndefined();
  });

  it('counts a partition up to its limit, also if whole batches do not fill it', async () => {
    const { cluster, fill, fetch } = await start(1, { hasTailCache: true });
    await fill(3, 1_000);
    const [full, short] = [2_500, 5_000].map(minBytes =>
      fetch({ minBytes }, { partitionMaxBytes: minBytes }),
    );
    await cluster.run(100);
    expect(full!.bytes).toBeGreaterThan(2_000);
    expect(short!.bytes).toBeUndefined();
  });
});

describe('the budget of responses', () => {
  it.each([3, 17])('makes a response of v%i smaller, which then does not wait', async version => {
    const { cluster, fill, fetch, budget } = await start(2);
    await fill(10, 10_000);
    budget.take(budget.limitBytes - 1);
    const shrunk = fetch({ minBytes: MIB }, {}, version);
    await cluster.run(100);
    expect(shrunk.bytes).toBeGreaterThan(50_000);
    expect(shrunk.bytes).toBeLessThanOrEqual(SMALL_RESPONSE_BYTES);
    expect(budget.usedBytes()).toBe(budget.limitBytes - 1);
  });

  it.each([2, 4])(
    'serves all partitions of a client of v%i that never changes their order',
    async version => {
      const { cluster, fill, fetch, budget } = await start(3);
      await fill(10, 10_000);
      budget.take(budget.limitBytes - 1);
      const served = new Set<number>();
      for (let count = 0; count < 20; count++) {
        const shrunk = fetch({}, {}, version);
        await cluster.run(10);
        for (const partition of shrunk.served!) served.add(partition);
      }
      expect(served.size).toBe(3);
    },
  );

  it('holds back consumers but not followers while it is full, and lets a larger batch through', async () => {
    const { cluster, broker, fill, fetch, budget } = await start(1, { replicas: [1, 2] });
    budget.take(budget.limitBytes);
    await fill(1, 200_000);
    const [impatient, patient] = [fetch(), fetch({ maxWaitMs: 5_000 })];
    await cluster.run(1_000);
    expect(broker.ends).toEqual([1, 1]);
    expect([impatient.bytes, patient.bytes]).toEqual([0, undefined]);
    budget.release(1);
    await cluster.run(10);
    expect(patient.bytes).toBeGreaterThan(200_000);
  });

  it('counts a first batch with its real size, and reads no more of them at once than fit', async () => {
    const { cluster, fill, fetch, budget } = await start(1);
    budget.part.capBytes = 500_000;
    await fill(1, 400_000);
    let peakBytes = 0;
    const take = budget.take.bind(budget);
    budget.take = bytes => {
      take(bytes);
      peakBytes = Math.max(peakBytes, budget.usedBytes());
    };
    const readers = Array.from({ length: 10 }, () =>
      fetch({ maxWaitMs: 5_000 }, { partitionMaxBytes: 1_000 }),
    );
    await cluster.run(1_000);
    expect(readers.filter(({ bytes = 0 }) => bytes > 400_000)).toHaveLength(10);
    expect(peakBytes).toBeGreaterThan(400_000);
    expect(peakBytes).toBeLessThan(500_000 + 400_000);
    expect([budget.usedBytes(), budget.batchBytes]).toEqual([0, 0]);
  });

  it('gives a session its late batch, although that batch alone fills the budget', async () => {
    const { cluster, broker, fill, fetch, budget } = await start(1);
    budget.part.capBytes = 100_000;
    const wanted = { partitionMaxBytes: 1_000 };
    const first = fetch({ sessionEpoch: 0, maxWaitMs: 0 }, wanted);
    await fill(1, 400_000);
    broker.disk.hangs = () => true;
    const next = fetch({ sessionId: first.sessionId, sessionEpoch: 1, maxWaitMs: 5_000 }, wanted);
    await cluster.run(300);
    broker.disk.release();
    await cluster.run(100);
    expect(next.bytes).toBeGreaterThan(400_000);
    expect(budget.usedBytes()).toBe(0);
  });

  it('counts a read from disk until it ends, also if its client has left', async () => {
    const { cluster, broker, fill, fetch, budget } = await start(1);
    await fill(1, 100_000);
    broker.disk.hangs = () => true;
    fetch().close!();
    await cluster.run(100);
    expect(budget.usedBytes()).toBeGreaterThan(100_000);
    broker.disk.release();
    await cluster.run(10);
    expect(budget.usedBytes()).toBe(0);
  });

  it('is not filled by consumers without a session that retry on a disk that hangs', async () => {
    const { cluster, broker, fill, fetch, budget } = await start(2);
    budget.part.capBytes = MIB;
    await fill(1, 40_000);
    broker.disk.hangs = path => path.includes(`${TOPIC}-0`);
    for (let attempt = 0; attempt < 40; attempt++) {
      fetch({}, { partition: 0 }).close!();
      await cluster.run(50);
    }
    const other = fetch({}, { partition: 1 });
    await cluster.run(50);
    expect(other.bytes).toBeGreaterThan(40_000);
  });

  it('is not filled by the late reads of a session on a disk that hangs', async () => {
    const { cluster, broker, fill, fetch, budget } = await start(10);
    const first = fetch({ sessionEpoch: 0, maxWaitMs: 0 });
    await fill(1, 40_000);
    broker.disk.hangs = path => path.startsWith('/a');
    for (let sessionEpoch = 1; sessionEpoch < 5; sessionEpoch++) {
      const next = fetch({ sessionId: first.sessionId, sessionEpoch, maxBytes: 50_000 });
      await cluster.run(300);
      expect(next.bytes).toBeGreaterThan(40_000);
    }
    expect(budget.usedBytes()).toBeGreaterThan(0);
    expect(budget.usedBytes()).toBeLessThan(100_000);
    broker.disk.release();
    await cluster.run(11_000);
    expect(budget.usedBytes()).toBe(0);
  });
});

it('wide fetches that wake together leave time for a later, narrow one', async () => {
  const { cluster, broker, fetch } = await start(65, { hasTailCache: true });
  const wide = Array.from({ length: 200 }, () => fetch());
  const topics = [
    { topicId: TOPIC_ID, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MIB }] },
  ];
  const answeredBefore = broker
    .fetch({ maxWaitMs: 500, minBytes: 1, maxBytes: MIB, topics })
    .then(() => wide.filter(({ bytes }) => bytes !== undefined).length);
  broker.append(batch(), 1);
  await cluster.run(100);
  expect(await answeredBefore).toBeLessThan(150);
  expect(wide.map(({ listed }) => listed)).toEqual(wide.map(() => 65));
});
