import { describe, expect, test } from 'vitest';
import { drainRecords } from '../../../../../src/broker/metadata/drain-marks.ts';
import { encodeMetadataRecord } from '../../../../../src/broker/metadata/records/metadata-record-serde.ts';
import { DELAY_MS, ReplacedCluster } from './replaced-cluster.ts';

/** `count` partitions with `factor` replicas each, in stripes over the brokers 1 to `brokers`. */
function striped(count: number, brokers: number, factor: number): number[][] {
  return Array.from({ length: count }, (_, first) =>
    Array.from({ length: factor }, (_, at) => 1 + ((first + at) % brokers)),
  );
}

/** Broker 1 is away, and its replica of the only partition is being copied to broker 4. */
async function inMidMove(configs: Record<string, string> = {}): Promise<ReplacedCluster> {
  const cluster = await ReplacedCluster.start(4, [[1, 2, 3]], configs);
  await cluster.lose(1);
  await cluster.passDelay();
  expect(cluster.partition()).toMatchObject({
    replicas: [4, 2, 3, 1],
    addingReplicas: [4],
    removingReplicas: [1],
  });
  return cluster;
}

const saying = (pattern: RegExp) => [expect.stringMatching(pattern)];

describe('the replicas of a broker that is away', () => {
  test('stay for the delay, and leave only when their copies are in sync', async () => {
    const cluster = await ReplacedCluster.start(4, [[1, 2, 3]]);
    await cluster.lose(1);
    await cluster.pass(DELAY_MS - 2_000);
    expect(cluster.replicas).toEqual([[1, 2, 3]]);
    expect(cluster.open).toEqual(saying(/^working: .*unless it returns/));
    await cluster.pass(20_000);
    expect(cluster.replicas).toEqual([[4, 2, 3, 1]]);
    await cluster.runToRest();
    expect(cluster.partition()).toMatchObject({ replicas: [4, 2, 3], isr: [4, 2, 3] });
    expect([cluster.open, cluster.marks]).toEqual([[], ['1 healing.replacement.fill']]);
    expect(cluster.journal.healing.acts().map(({ details }) => Object.fromEntries(details))).toMatchObject([
      { partition: '0', from: '1', to: '4', awaySeconds: '60' },
      { partition: '0', replicas: '4, 2, 3' },
    ]);
  });

  test('move a few at a time, the most endangered first, and end evenly spread', async () => {
    const cluster = await ReplacedCluster.start(5, [...striped(50, 5, 3), [1, 2]]);
    await cluster.lose(1);
    await cluster.passDelay();
    expect(cluster.replicas.filter((_, id) => cluster.partition(id).addingReplicas.length > 0)).toHaveLength(
      10,
    );
    expect(cluster.partition(50).removingReplicas).toEqual([1]);
    await cluster.runToRest();
    const counts = [2, 3, 4, 5].map(id => cluster.countOn(id));
    expect([cluster.countOn(1), counts.reduce((a, b) => a + b)]).toEqual([0, 152]);
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(3);
  });

  test('go to the rack, and then to the host, with the fewest other replicas', async () => {
    const [a, b] = [{ rack: 'a' }, { rack: 'b' }];
    const places = [a, { ...a, host: 'x' }, b, { ...a, host: 'x' }, a, b];
    const cluster = await ReplacedCluster.start(places, [[1, 2], [1, 2, 3], [5], [5], [3], [6], [6], [6]]);
    await cluster.lose(1);
    await cluster.runToRest();
    expect(cluster.replicas.slice(0, 2)).toEqual([
      [3, 2],
      [5, 2, 3],
    ]);
  });

  test('are replaced also if the broker was unregistered', async () => {
    const cluster = await ReplacedCluster.start(3, [[1, 2]]);
    await cluster.lose(1);
    await cluster.harness.controller.unregisterBroker(1);
    await cluster.runToRest();
    expect([cluster.replicas, cluster.marks]).toEqual([[[3, 2]], []]);
  });

  test('stay while several brokers are away, and for a whole delay after the others have returned', async () => {
    const cluster = await ReplacedCluster.start(5, [[1, 2, 3]]);
    await cluster.lose(1, 2);
    await cluster.runToRest();
    expect([cluster.replicas, cluster.open]).toEqual([
      [[1, 2, 3]],
      saying(/^blocked: several brokers are down/),
    ]);
    await cluster.join(2);
    await cluster.pass(DELAY_MS - 2_000);
    expect(cluster.replicas).toEqual([[1, 2, 3]]);
    await cluster.runToRest();
    expect(cluster.replicas).toEqual([[4, 2, 3]]);
  });

  test('stay if the broker shows itself now and then', async () => {
    const cluster = await ReplacedCluster.start(4, [[1, 2, 3]]);
    for (let round = 0; round < 3; round++) {
      await cluster.lose(1);
      await cluster.pass(DELAY_MS - 4_000);
      await cluster.join(1);
    }
    expect(cluster.journal.healing.acts()).toEqual([]);
  });

  test('stay where they may be the only complete copy', async () => {
    const cluster = await ReplacedCluster.start(3, [[1], [1, 2], [3, 1]]);
    await cluster.lose(2, 1);
    await cluster.join(2);
    expect(cluster.partition(1)).toMatchObject({ leader: -1, elr: [1] });
    await cluster.runToRest();
    expect(cluster.replicas).toEqual([[1], [1, 2], [3, 2]]);
    expect(cluster.open).toEqual(saying(/^blocked: .*only complete copy/));
  });

  test.each([
    ['is cordoned', (cluster: ReplacedCluster) => cluster.cordoned.add(4)],
    ['is short of space', (cluster: ReplacedCluster) => cluster.freePercent.set(4, 19)],
  ])('do not go to a broker that %s, until that is mended', async (_, spoil) => {
    const cluster = await ReplacedCluster.start(4, [[1, 2, 3]]);
    spoil(cluster);
    await cluster.lose(1);
    await cluster.runToRest();
    expect([cluster.replicas, cluster.open]).toEqual([
      [[1, 2, 3]],
      saying(/^blocked: no other broker can take/),
    ]);
    cluster.cordoned.clear();
    cluster.freePercent.clear();
    await cluster.pass(4_000);
    expect(cluster.replicas).toEqual([[4, 2, 3, 1]]);
  });

  test('do not go to a drained broker', async () => {
    const cluster = await ReplacedCluster.start(5, [
      [1, 2, 3],
      [1, 2, 3],
    ]);
    const { quorum, controller } = cluster.harness;
    quorum.elect(2);
    quorum.append(...drainRecords(controller.image().configs, [4], 0).map(encodeMetadataRecord));
    quorum.elect(1);
    await cluster.lose(1);
    await cluster.runToRest();
    expect(cluster.replicas).toEqual([
      [5, 2, 3],
      [5, 2, 3],
    ]);
  });

  test('wait for the other broker of their rack rather than share a rack with another replica', async () => {
    const cluster = await ReplacedCluster.start(
      ['a', 'a', 'b', 'b'].map(rack => ({ rack })),
      [[1, 3]],
    );
    cluster.freePercent.set(2, 19);
    await cluster.lose(1);
    await cluster.runToRest();
    expect([cluster.replicas, cluster.open]).toEqual([
      [[1, 3]],
      saying(/^blocked: no other broker can take/),
    ]);
    cluster.freePercent.clear();
    await cluster.pass(4_000);
    expect(cluster.replicas).toEqual([[2, 3, 1]]);
  });

  test('do not go to a broker that tells no free space, as Apache Kafka does', async () => {
    const cluster = await ReplacedCluster.start(3, [[1, 2, 3]]);
    cluster.freePercent.set(4, -1);
    await cluster.join(4);
    await cluster.lose(1);
    await cluster.runToRest();
    expect(cluster.replicas).toEqual([[1, 2, 3]]);
  });
});

describe('a move in progress', () => {
  test('is cancelled when the old replica is in sync again, and the order of the replicas is restored', async () => {
    const cluster = await inMidMove();
    await cluster.join(1);
    await cluster.pass(4_000);
    expect(cluster.replicas).toEqual([[4, 2, 3, 1]]);
    await cluster.catchUp([1]);
    await cluster.pass(2_000);
    await cluster.runToRest();
    expect([cluster.replicas, cluster.marks, cluster.open]).toEqual([[[1, 2, 3]], [], []]);
  });

  test('is cancelled by the switch', async () => {
    const cluster = await inMidMove();
    await cluster.configure('', 'healing.replacement.enable', 'false');
    await cluster.pass(2_000);
    expect([cluster.replicas, cluster.marks, cluster.open]).toEqual([[[1, 2, 3]], [], []]);
  });

  test('is cancelled when it fills the disk, and starts again only with more room than before', async () => {
    const cluster = await inMidMove();
    cluster.freePercent.set(4, 9);
    await cluster.pass(2_000);
    cluster.freePercent.set(4, 30);
    await cluster.passDelay();
    expect(cluster.replicas).toEqual([[1, 2, 3]]);
    cluster.freePercent.set(4, 40);
    await cluster.pass(2_000);
    expect(cluster.replicas).toEqual([[4, 2, 3, 1]]);
  });

  test('is cancelled when the new broker has been away for the delay', async () => {
    const cluster = await inMidMove();
    await cluster.lose(4);
    await cluster.pass(DELAY_MS - 2_000);
    expect(cluster.replicas).toEqual([[4, 2, 3, 1]]);
    await cluster.pass(6_000);
    expect([cluster.replicas, cluster.marks]).toEqual([[[1, 2, 3]], []]);
  });

  test('never gives the unfinished copy to an unclean election', async () => {
    const cluster = await inMidMove({ 'unclean.leader.election.enable': 'true' });
    await cluster.lose(2, 3);
    expect(cluster.partition().leader).toBe(-1);
    await cluster.join(3);
    expect(cluster.partition().leader).toBe(3);
  });

  test('is known to a new controller, which waits a whole delay before it starts another', async () => {
    const cluster = await ReplacedCluster.start(
      4,
      Array.from({ length: 11 }, () => [1, 2, 3]),
    );
    await cluster.lose(1);
    await cluster.passDelay();
    cluster.harness.restartController();
    await cluster.catchUp();
    await cluster.pass(DELAY_MS - 2_000);
    expect([cluster.countOn(1), cluster.countOn(4), cluster.marks]).toEqual([
      1,
      10,
      ['1 healing.replacement.fill'],
    ]);
    await cluster.runToRest();
    expect(cluster.countOn(1)).toBe(0);
  });

  test('that an operator cancels starts again only after the delay', async () => {
    const cluster = await inMidMove();
    await cluster.reassign(0, null);
    await cluster.pass(DELAY_MS - 2_000);
    expect([cluster.countOn(4), cluster.marks]).toEqual([0, []]);
    await cluster.pass(4_000);
    expect(cluster.countOn(4)).toBe(1);
  });
});

describe("an operator's reassignment", () => {
  test('holds replacement back, and is not cancelled by the switch', async () => {
    const cluster = await ReplacedCluster.start(4, [
      [1, 2],
      [2, 3],
    ]);
    await cluster.lose(1);
    await cluster.reassign(1, [2, 4]);
    await cluster.passDelay();
    expect(cluster.open).toEqual(saying(/^blocked: .*operator's reassignment/));
    await cluster.configure('', 'healing.replacement.enable', 'false');
    await cluster.pass(4_000);
    expect(cluster.replicas).toEqual([
      [1, 2],
      [2, 4, 3],
    ]);
  });

  test('takes over a move whose partition it changes', async () => {
    const cluster = await inMidMove();
    await cluster.reassign(0, [2, 3, 4]);
    await cluster.configure('', 'healing.replacement.enable', 'false');
    await cluster.pass(4_000);
    expect([cluster.replicas, cluster.marks]).toEqual([[[2, 3, 4, 1]], []]);
  });
});

describe('filling', () => {
  test('gives a new broker its share of replicas and leaders, and then rests', async () => {
    const cluster = await ReplacedCluster.start(3, striped(24, 3, 2));
    await cluster.join(4);
    await cluster.pass(DELAY_MS - 2_000);
    expect(cluster.countOn(4)).toBe(0);
    await cluster.runToRest();
    expect([1, 2, 3, 4].map(id => cluster.countOn(id))).toEqual([12, 12, 12, 12]);
    expect(cluster.replicas.filter(([first]) => first === 4).length).toBeGreaterThanOrEqual(5);
    expect([cluster.marks, cluster.open, cluster.journal.healing.counts.get('replacement')]).toEqual([
      [],
      [],
      { routine: 25, faults: 0 },
    ]);
  });

  test('gives a returning broker every partition that lacks its rack', async () => {
    const racks = ['a', 'b', 'b', 'b'].map(rack => ({ rack }));
    const cluster = await ReplacedCluster.start(
      racks,
      Array.from({ length: 12 }, (_, id) => [1, 2 + (id % 3)]),
    );
    await cluster.lose(1);
    await cluster.runToRest();
    expect(cluster.countOn(1)).toBe(0);
    await cluster.join(1, { rack: 'a' });
    await cluster.runToRest();
    expect([cluster.countOn(1), cluster.marks]).toEqual([12, []]);
  });

  test('leaves a partition with one replica where it is', async () => {
    const cluster = await ReplacedCluster.start(1, [[1], [1], [1], [1]]);
    await cluster.join(2);
    await cluster.runToRest();
    expect([cluster.countOn(2), cluster.marks]).toEqual([0, []]);
  });

  test('leaves an empty broker empty, even after its restart, unless an operator marks it', async () => {
    const cluster = await ReplacedCluster.start(3, striped(6, 2, 2));
    await cluster.lose(3);
    await cluster.join(3);
    await cluster.runToRest();
    expect(cluster.countOn(3)).toBe(0);
    await cluster.configure('3', 'healing.replacement.fill', 'true');
    await cluster.runToRest();
    expect(cluster.countOn(3)).toBe(4);
  });

  test('ends when an operator moves a replica off the broker', async () => {
    const cluster = await ReplacedCluster.start(3, [...striped(6, 2, 2), [1, 3]]);
    await cluster.configure('3', 'healing.replacement.fill', 'true');
    await cluster.reassign(6, [1, 2]);
    await cluster.runToRest();
    expect(cluster.countOn(3)).toBe(0);
  });
});
