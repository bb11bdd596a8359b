import { describe, expect, it } from 'vitest';
import { checkpointEntries } from '../../../../support/logs/log-directory-files.ts';
import type { Offset } from '../../../../../src/common/base/int64.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import type { DeleteRecordsResult } from '../../../../../src/broker/replication/partition/delayed-delete-records.ts';
import { sleep } from '../../../../../src/common/runtime/waits.ts';
import { SEED } from '../../../../support/runner/seed.ts';
import { SimRandom } from '../../../../support/runtime/sim-random.ts';
import { batch, type TestBroker, TestCluster, TOPIC } from '../replication-fixture.ts';

const RACK_SELECTOR = 'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector';
const START_OFFSETS = '/data/log-start-offset-checkpoint';
/** A follower that saves its new start sends a fetch that waits this long, and reports the start with the next. */
const SAVING_WAIT_MS = 10;

/** Sends it; `result` is there when it is answered. */
function deleteRecords(
  broker: TestBroker,
  offset: Offset,
  { timeoutMs = 30_000, topic = TOPIC, partition = 0 } = {},
): { result?: DeleteRecordsResult } {
  const outcome: { result?: DeleteRecordsResult } = {};
  const entries = [{ topicPartition: { topic, partition }, offset }];
  broker.replicaManager.deleteRecords(entries, timeoutMs, ([result]) => {
    outcome.result = result!;
  });
  return outcome;
}

async function clusterOf(
  replicas: number[],
  records: number,
  ...options: ConstructorParameters<typeof TestCluster>[1][]
) {
  const cluster = new TestCluster(replicas, ...options);
  await cluster.start({ replicas });
  for (let i = 0; i < records; i++) cluster.broker(1).append(batch(1));
  await cluster.clock.pass(1_000);
  return cluster;
}

function delayCheckpoints(cluster: TestCluster, brokerId: number, delayMs: () => number): void {
  const { environment } = cluster.broker(brokerId).logManager;
  const checkpoint = environment.writeLogStartOffsets!;
  const writeLogStartOffsets: typeof checkpoint = async logDir => {
    await sleep(cluster.clock.timers, delayMs());
    return checkpoint(logDir);
  };
  Object.assign(environment, { writeLogStartOffsets });
}

describe('DeleteRecords', () => {
  it('is answered when every replica starts at the offset, and says so', async () => {
    const cluster = await clusterOf([1, 2, 3], 10);
    const outcome = deleteRecords(cluster.broker(1), 4);
    expect(outcome.result).toBeUndefined();
    expect(cluster.broker(1).log.logStartOffset).toBe(4);
    await cluster.clock.pass(SAVING_WAIT_MS);
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 4 });
    for (const id of [2, 3]) expect(cluster.broker(id).log.logStartOffset).toBe(4);
  });

  it.each([50, 2_000])(
    "waits for a follower's checkpoint that takes %i ms, and producers do not",
    async ms => {
      const cluster = await clusterOf([1, 2], 10);
      delayCheckpoints(cluster, 2, () => ms);
      const outcome = deleteRecords(cluster.broker(1), 4);
      await cluster.clock.settle();
      const { fetches } = cluster;
      const write = cluster.broker(1).append(batch(1));
      await cluster.clock.settle();
      expect(write.result?.errorCode).toBe(Errors.NONE);
      for (let passed = 10; passed < ms; passed += 10) await cluster.clock.pass(10);
      expect(outcome.result).toBeUndefined();
      expect(cluster.fetches - fetches).toBeLessThan(20);
      for (const step of [10, ms < 100 ? SAVING_WAIT_MS : 500]) await cluster.clock.pass(step);
      expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 4 });
    },
  );

  it("is answered on an idle partition if a follower's own retention has passed the offset", async () => {
    const cluster = await clusterOf([1, 2], 10);
    cluster.broker(2).log.maybeIncrementLogStartOffset(6, 'DeleteRecords');
    await cluster.clock.pass(1_000);
    const outcome = deleteRecords(cluster.broker(1), 4);
    await cluster.clock.pass(2_000);
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 4 });
  });

  it.each([0, -1])(
    'with a timeout of %i waits for its own disk, and for no other replica',
    async timeoutMs => {
      for (const [replicas, result] of [
        [[1], { errorCode: Errors.NONE, lowWatermark: 4 }],
        [[1, 2], { errorCode: Errors.REQUEST_TIMED_OUT, lowWatermark: 0 }],
      ] as const) {
        const cluster = await clusterOf([...replicas], 10);
        delayCheckpoints(cluster, 1, () => 20);
        cluster.isLinked = () => false;
        const outcome = deleteRecords(cluster.broker(1), 4, { timeoutMs });
        await cluster.clock.pass(10);
        expect(outcome.result).toBeUndefined();
        await cluster.clock.pass(20);
        expect(outcome.result).toEqual(result);
      }
    },
  );

  it('deletes all that is committed for -1, and nothing for an offset that is gone already', async () => {
    const cluster = await clusterOf([1], 10);
    for (const offset of [-1, 3]) {
      const outcome = deleteRecords(cluster.broker(1), offset);
      await cluster.clock.settle();
      expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 10 });
    }
    expect(cluster.broker(1).ends).toEqual([10, 10]);
    cluster.broker(1).append(batch(1));
    await cluster.clock.settle();
    expect(cluster.broker(1).ends).toEqual([11, 11]);
  });

  it('refuses what is above the high watermark or no offset, and moves nothing (S9)', async () => {
    const cluster = await clusterOf([1], 10);
    const refused = { errorCode: Errors.OFFSET_OUT_OF_RANGE, lowWatermark: -1 };
    for (const offset of [11, -2, 2n ** 62n]) {
      expect(deleteRecords(cluster.broker(1), offset).result).toEqual(refused);
    }
    expect(cluster.broker(1).log.logStartOffset).toBe(0);
  });

  it('is refused where the topic is only compacted, and served where it is compacted and deleted', async () => {
    const compacted = await clusterOf([1], 0, { logConfig: { cleanupPolicy: new Set(['compact']) } });
    expect(deleteRecords(compacted.broker(1), 0).result).toEqual({
      errorCode: Errors.POLICY_VIOLATION,
      lowWatermark: -1,
    });
    const both = await clusterOf([1], 0, { logConfig: { cleanupPolicy: new Set(['compact', 'delete']) } });
    const outcome = deleteRecords(both.broker(1), 0);
    await both.clock.settle();
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 0 });
  });

  it('answers with the code that sends the client elsewhere, or home', async () => {
    const cluster = await clusterOf([1, 2], 4);
    const codeOf = (outcome: { result?: DeleteRecordsResult }) => outcome.result?.errorCode;
    expect(codeOf(deleteRecords(cluster.broker(2), 2))).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
    expect(codeOf(deleteRecords(cluster.broker(1), 2, { partition: 9 }))).toBe(
      Errors.UNKNOWN_TOPIC_OR_PARTITION,
    );
    expect(codeOf(deleteRecords(cluster.broker(1), 2, { topic: '__proto__' }))).toBe(
      Errors.UNKNOWN_TOPIC_OR_PARTITION,
    );
    expect(codeOf(deleteRecords(cluster.broker(1), 2, { topic: '__consumer_offsets' }))).toBe(
      Errors.INVALID_TOPIC_EXCEPTION,
    );
    cluster.broker(1).disk.fault = () => ({ code: 'EIO' });
    const outcome = deleteRecords(cluster.broker(1), 2);
    await cluster.clock.settle();
    expect(codeOf(outcome)).toBe(Errors.KAFKA_STORAGE_ERROR);
    cluster.broker(1).disk.fault = undefined;
    expect(codeOf(deleteRecords(cluster.broker(1), 3))).toBe(Errors.KAFKA_STORAGE_ERROR);
  });

  it('times out with the low watermark as it was while a live follower does not fetch', async () => {
    const cluster = await clusterOf([1, 2], 4);
    cluster.isLinked = () => false;
    const outcome = deleteRecords(cluster.broker(1), 3, { timeoutMs: 2_000 });
    await cluster.run(1_900);
    expect(outcome.result).toBeUndefined();
    await cluster.run(200);
    expect(outcome.result).toEqual({ errorCode: Errors.REQUEST_TIMED_OUT, lowWatermark: 0 });
    expect(cluster.broker(1).log.logStartOffset).toBe(3);
    // Whoever asks again is answered when the follower is there.
    const again = deleteRecords(cluster.broker(1), 3);
    cluster.isLinked = () => true;
    await cluster.run(5_000);
    expect(again.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 3 });
  });

  /** Cuts all followers off, fences their brokers during a request, and then takes them out of the ISR. */
  async function deleteWithoutFollowers(minInsyncReplicas: number) {
    const cluster = await clusterOf([1, 2, 3], 4, { logConfig: { minInsyncReplicas } });
    cluster.isLinked = () => false;
    const outcome = deleteRecords(cluster.broker(1), 3);
    for (const id of [2, 3]) cluster.broker(id).fields = { fenced: true };
    await cluster.run(200);
    await cluster.publish();
    expect(outcome.result).toBeUndefined();
    await cluster.elect(1, [1]);
    await cluster.run(200);
    return { cluster, outcome };
  }

  it('does not wait for a follower whose broker is fenced, once that cannot lead any more', async () => {
    const { outcome } = await deleteWithoutFollowers(1);
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 3 });
  });

  it('does not succeed below min.insync.replicas, where a follower that is down may lead next', async () => {
    const { cluster, outcome } = await deleteWithoutFollowers(2);
    expect(outcome.result).toBeUndefined();
    cluster.broker(2).fields = { fenced: false };
    cluster.isLinked = from => from === 2;
    await cluster.publish();
    await cluster.run(5_000);
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 3 });
    expect(cluster.broker(2).log.logStartOffset).toBe(3);
  });

  it('goes on through a new epoch of the leader, and ends with NOT_LEADER_OR_FOLLOWER under another one', async () => {
    const cluster = await clusterOf([1, 2], 4);
    cluster.isLinked = () => false;
    const outcome = deleteRecords(cluster.broker(1), 3);
    await cluster.elect(1);
    expect(outcome.result).toBeUndefined();
    await cluster.elect(2);
    expect(outcome.result).toEqual({ errorCode: Errors.NOT_LEADER_OR_FOLLOWER, lowWatermark: -1 });
  });

  it('is not undone by kill -9 of all replicas once it is answered (S6)', async () => {
    const cluster = await clusterOf([1, 2], 6);
    const outcome = deleteRecords(cluster.broker(1), 5);
    await cluster.clock.pass(SAVING_WAIT_MS);
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 5 });
    for (const id of [1, 2]) {
      expect(checkpointEntries(cluster.broker(id).disk.contentOf(START_OFFSETS))).toEqual([`${TOPIC} 0 5`]);
      await cluster.broker(id).crash('lose');
    }
    for (const id of [1, 2]) await cluster.broker(id).start();
    await cluster.elect(2);
    await cluster.run(1_000);
    for (const id of [1, 2]) expect(cluster.broker(id).log.logStartOffset).toBe(5);
  });

  it('is not undone by kill -9 of a follower that was away, and has started again inside a batch (S6)', async () => {
    const cluster = await clusterOf([1, 2], 0);
    cluster.isLinked = () => false;
    await cluster.elect(1, [1]);
    for (let i = 0; i < 3; i++) cluster.broker(1).append(batch(10));
    await cluster.clock.pass(1_000);
    deleteRecords(cluster.broker(1), 15);
    cluster.isLinked = () => true;
    await cluster.run(5_000);
    expect(cluster.broker(2).ends).toEqual([30, 30]);
    expect(cluster.broker(2).disk.contentOf(START_OFFSETS).toString()).toContain(`${TOPIC} 0 15\n`);
  });

  it('keeps a follower that was away out of the ISR until the new start is in its checkpoint', async () => {
    const cluster = await clusterOf([1, 2], 6);
    cluster.isLinked = () => false;
    await cluster.elect(1, [1]);
    deleteRecords(cluster.broker(1), 4);
    delayCheckpoints(cluster, 2, () => 3_000);
    cluster.isLinked = () => true;
    await cluster.run(2_500);
    expect([cluster.broker(2).log.logStartOffset, cluster.partitions[0]!.isr]).toEqual([4, [1]]);
    await cluster.run(2_500);
    expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
    expect(checkpointEntries(cluster.broker(2).disk.contentOf(START_OFFSETS))).toEqual([`${TOPIC} 0 4`]);
  });

  it('does not wait for an unhealthy follower, such as one without space, once that is out of the ISR', async () => {
    const cluster = await clusterOf([1, 2], 6);
    const advise = (...sickBrokers: number[]): void =>
      cluster
        .broker(1)
        .replicaManager.onAdvice({ timeoutMs: 5_000, recoveryMs: 0, sickBrokers, soundDirectories: [] });
    cluster.isLinked = () => false;
    advise(2);
    const first = deleteRecords(cluster.broker(1), 3);
    await cluster.run(200);
    expect(first.result).toBeUndefined();
    await cluster.elect(1, [1]);
    expect(first.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 3 });
    advise();
    const second = deleteRecords(cluster.broker(1), 5);
    await cluster.run(200);
    expect(second.result).toBeUndefined();
    advise(2);
    await cluster.clock.settle();
    expect(second.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 5 });
  });

  it("is answered if a follower's own retention moves the start during its checkpoint", async () => {
    const cluster = await clusterOf([1, 2], 10);
    delayCheckpoints(cluster, 2, () => 50);
    deleteRecords(cluster.broker(1), 4);
    await cluster.clock.settle();
    expect(cluster.broker(2).log.logStartOffset).toBe(4);
    cluster.broker(2).log.maybeIncrementLogStartOffset(8, 'segment deletion');
    await cluster.run(200);
    const outcome = deleteRecords(cluster.broker(1), 8);
    await cluster.run(1_500);
    expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 8 });
  });

  it.each(['', RACK_SELECTOR])(
    'leaves followers idle after many overlapping deletions, with "%s"',
    async lines => {
      const cluster = await clusterOf([1, 2, 3], 0, { lines });
      const random = new SimRandom(SEED);
      let checkpoints = 0;
      for (const id of [2, 3])
        delayCheckpoints(cluster, id, () => {
          checkpoints++;
          return random.below(30);
        });
      for (let round = 0; round < 60; round++) {
        cluster.broker(1).append(batch(1));
        const { log } = cluster.broker(1 + random.below(3));
        log.maybeIncrementLogStartOffset(log.highWatermark, 'segment deletion');
        await cluster.clock.pass(random.below(20));
      }
      const outcome = deleteRecords(cluster.broker(1), -1);
      await cluster.run(1_500);
      expect(outcome.result?.errorCode).toBe(Errors.NONE);
      const before = { checkpoints, fetches: cluster.fetches };
      await cluster.run(1_000);
      expect(checkpoints).toBe(before.checkpoints);
      expect(cluster.fetches - before.fetches).toBeLessThanOrEqual(6);
    },
  );

  it('lets a fetch that has begun see the records as they were, and the next one none of them (S9)', async () => {
    const cluster = await clusterOf([1], 6, { logConfig: { segmentBytes: 200 } });
    const { log } = cluster.broker(1);
    const begun = log.read(0, 1_000_000, 'highWatermark', true);
    const outcome = deleteRecords(cluster.broker(1), 6);
    await cluster.clock.settle();
    expect(outcome.result).toMatchObject({ errorCode: Errors.NONE });
    log.deleteOldSegments();
    const bytes = Buffer.concat(await Promise.all(begun.slices.map(slice => slice.load())));
    expect(bytes.length).toBe(begun.sizeInBytes);
    expect(() => log.read(5, 1_000_000, 'highWatermark', true)).toThrow('not within 6 to 6');
  });
});

describe('DeleteRecords on a full disk', () => {
  const MIB = 1024 * 1024;

  /** Each segment has three records. */
  async function filled(replicas: number[], full: number[]) {
    const cluster = await clusterOf(replicas, 0, { logConfig: { segmentBytes: 2 * MIB } });
    for (let i = 0; i < 8; i++) cluster.broker(1).append(batch(1, 0.6 * MIB));
    await cluster.run(1_000);
    for (const { disk } of full.map(id => cluster.broker(id))) disk.capacityBytes = disk.usedBytes;
    return cluster;
  }

  const PLACES = [
    { replicas: [1], full: [1] },
    { replicas: [1, 2], full: [1] },
    { replicas: [1, 2], full: [2] },
    { replicas: [1, 2], full: [1, 2] },
  ];

  it.each(PLACES.flatMap(place => [4, 6, 8].map(offset => ({ ...place, offset }))))(
    'frees segments, and survives a power failure (S6): replicas $replicas, full $full, offset $offset',
    async ({ replicas, full, offset }) => {
      const cluster = await filled(replicas, full);
      const outcome = deleteRecords(cluster.broker(1), offset);
      for (let ms = 0; outcome.result === undefined && ms < 20_000; ms += 100) await cluster.clock.pass(100);
      expect(outcome.result).toEqual({ errorCode: Errors.NONE, lowWatermark: offset });
      for (const id of full) expect(cluster.broker(id).log.segments.first!.baseOffset).toBeGreaterThan(0);
      for (const id of replicas) await cluster.broker(id).crash('lose');
      for (const id of replicas) {
        await cluster.broker(id).start();
        expect(cluster.broker(id).logManager.getLog({ topic: TOPIC, partition: 0 })!.logStartOffset).toBe(
          offset,
        );
      }
    },
  );

  it.each(PLACES)(
    'fails while no segment can go, and succeeds when there is room: replicas $replicas, full $full',
    async ({ replicas, full }) => {
      const cluster = await filled(replicas, full);
      const outcome = deleteRecords(cluster.broker(1), 2, { timeoutMs: 10_000 });
      await cluster.run(11_000);
      expect(outcome.result).toEqual(
        full.includes(1)
          ? { errorCode: Errors.KAFKA_STORAGE_ERROR, lowWatermark: -1 }
          : { errorCode: Errors.REQUEST_TIMED_OUT, lowWatermark: 0 },
      );
      const again = deleteRecords(cluster.broker(1), 2);
      await cluster.run(2_000);
      expect(again.result).toBeUndefined();
      for (const id of full) cluster.broker(id).disk.capacityBytes = Number.POSITIVE_INFINITY;
      await cluster.run(3_000);
      expect(again.result).toEqual({ errorCode: Errors.NONE, lowWatermark: 2 });
      for (const id of replicas)
        expect(checkpointEntries(cluster.broker(id).disk.contentOf(START_OFFSETS))).toEqual([`${TOPIC} 0 2`]);
    },
  );

  it('needs no checkpoint for a start that the first segment shows', async () => {
    const cluster = await filled([1, 2], []);
    let checkpoints = 0;
    for (const id of [2, 1]) {
      delayCheckpoints(cluster, id, () => checkpoints++);
      const { log } = cluster.broker(id);
      log.updateConfig({ ...log.config, retentionBytes: MIB });
      expect(log.deleteOldSegments()).toBe(2);
    }
    const outcome = deleteRecords(cluster.broker(1), 6);
    await cluster.run(1_000);
    expect([outcome.result, checkpoints]).toEqual([{ errorCode: Errors.NONE, lowWatermark: 6 }, 0]);
  });
});
