import { describe, expect, test } from 'vitest';
import { invariant } from '../../src/common/base/assert.ts';
import { Errors } from '../../src/common/protocol/errors.ts';
import { localLogOf } from '../support/logs/local-log-of.ts';
import { HandoverTrial, THREE_NODES } from './handover-trial.ts';
import { mutants } from './mutants/index.ts';
import { SICKNESSES, type SicknessKind } from './sick-broker.ts';
import type { ClusterNode } from './sim-node.ts';
import { brokersAndController } from './test-world.ts';
import type { NodeOptions } from './world-options.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const LIMIT_MS = 10_000;
const SICK_MS = 16_000;
const RECOVERY_MS = 8_000;
const RECOVERY = { 'healing.handover.recovery.ms': `${RECOVERY_MS}` };
const SHORT_TIMEOUT = { 'healing.handover.timeout.ms': '1000' };
const LONG_SESSION = { 'broker.session.timeout.ms': '30000' };

function victimOf({ world }: HandoverTrial, role: 'controller' | 'follower'): ClusterNode {
  return world.nodes.find(node => (node === world.activeController()) === (role === 'controller'))!;
}

/** The broker is sick twice, with a short break. Returns the number of elections. */
async function flap(): Promise<number> {
  const trial = await HandoverTrial.start(SEED, RECOVERY);
  const victim = victimOf(trial, 'follower');
  for (let round = 0; round < 2; round++) {
    const cure = SICKNESSES.incoming(trial.world, victim);
    await trial.run(7_000);
    cure();
    await trial.run(6_000);
  }
  return trial.leaderChanges.length;
}

describe('a sick leader', { timeout: 120_000 }, () => {
  test.each<[SicknessKind, 'controller' | 'follower']>([
    ['outgoing', 'controller'],
    ['outgoing', 'follower'],
    ['incoming', 'controller'],
    ['fullDataDisk', 'follower'],
    ['fullMetadataDisk', 'controller'],
    ['stallingDisk', 'controller'],
  ])(
    'with %s, as %s, is replaced within 10 s, and leads again after a time of health',
    async (kind, role) => {
      const trial = await HandoverTrial.start(SEED, RECOVERY);
      const { world } = trial;
      const victim = victimOf(trial, role);
      const { incarnation } = victim.process;
      const struckMs = world.nowMs;
      const cure = SICKNESSES[kind](world, victim, SICK_MS);
      expect(await trial.timeUntil(() => !trial.leads(victim))).toBeLessThan(LIMIT_MS);
      const movedMs = world.nowMs;
      expect(await trial.timeUntil(() => trial.hasServedSince(movedMs))).toBeLessThan(4_000);
      await trial.run(struckMs + SICK_MS - world.nowMs);
      expect(trial.hasServedSince(world.nowMs - 500)).toBe(true);
      cure();
      expect(await trial.timeUntil(() => trial.leads(victim))).toBeGreaterThan(RECOVERY_MS);
      await trial.timeUntil(() => world.lack() === undefined && trial.leaderChanges.length >= 2);
      expect(trial.leaderChanges).toHaveLength(2);
      expect(trial.smallestIsr).toBeGreaterThan(1);
      expect(victim.process.incarnation).toBe(incarnation);
    },
  );

  test('keeps its followers in sync for the election, also if they may lag for only a second', async () => {
    const trial = await HandoverTrial.start(SEED, { 'replica.lag.time.max.ms': '1000' });
    const victim = victimOf(trial, 'follower');
    SICKNESSES.incoming(trial.world, victim);
    expect(await trial.timeUntil(() => !trial.leads(victim))).toBeLessThan(LIMIT_MS);
    expect(trial.smallestIsr).toBe(3);
  });

  test('is replaced sooner with a timeout below the interval of heartbeats', async () => {
    const trial = await HandoverTrial.start(SEED, SHORT_TIMEOUT);
    const victim = victimOf(trial, 'follower');
    SICKNESSES.incoming(trial.world, victim);
    expect(await trial.timeUntil(() => !trial.leads(victim))).toBeLessThan(1_500);
  });

  test('at each end of a link that loses packets goes on serving', async () => {
    const trial = await HandoverTrial.start(SEED);
    const { world } = trial;
    SICKNESSES.lossyLink(world, world.node((world.activeController()!.id % 3) + 1));
    for (let period = 0; period < 4; period++) {
      const sinceMs = world.nowMs;
      expect(await trial.timeUntil(() => trial.hasServedSince(sinceMs))).toBeLessThan(30_000);
      await trial.run(LIMIT_MS);
    }
  });

  test('whose trouble comes and goes does not get its partition back in between', async () => {
    expect(await flap()).toBe(1);
    const undo = mutants.get('no-time-of-health')!.apply();
    expect(await flap().finally(undo)).toBeGreaterThan(1);
  });

  test('stays if all brokers are sick alike, also when their disks fill up one after the other', async () => {
    const trial = await HandoverTrial.start(SEED);
    for (const node of trial.world.nodes) {
      SICKNESSES.fullDataDisk(trial.world, node);
      await trial.run(500);
    }
    await trial.run(LIMIT_MS);
    expect(trial.hasServedSince(trial.world.nowMs - 5_000)).toBe(false);
    expect(trial.leaderChanges).toEqual([]);
  });

  test('stays if handovers are switched off', async () => {
    const trial = await HandoverTrial.start(SEED, { 'healing.handover.enable': 'false' });
    SICKNESSES.fullDataDisk(trial.world, victimOf(trial, 'follower'));
    await trial.run(LIMIT_MS);
    expect(trial.leaderChanges).toEqual([]);
  });
});

describe('a machine with 16 brokers', { timeout: 300_000 }, () => {
  const SICK = 16;
  const machineOf = (id: number): string => (id <= SICK ? 'big' : id <= SICK + 3 ? 'second' : 'third');
  const nodes = brokersAndController(SICK + 6).map(node =>
    node.isBroker ? { ...node, machine: machineOf(node.id) } : node,
  );
  // The first, a middle and the last broker of the machine lead, and so does a broker of each other machine.
  const assignments = [
    [1, 17, 20],
    [8, 18, 21],
    [16, 19, 22],
    [17, 9, 21],
    [22, 2, 18],
  ];

  test.each(['incoming', 'outgoing'])(
    'whose %s connections fail hands over within 10 s, and no other machine does',
    async direction => {
      const trial = await HandoverTrial.start(SEED, {}, { nodes, assignments });
      const { world } = trial;
      const brokers = world.nodes.filter(({ isBroker }) => isBroker);
      for (const sick of brokers.slice(0, SICK)) {
        for (const other of brokers.slice(SICK)) {
          const [from, to] = direction === 'incoming' ? [other, sick] : [sick, other];
          world.network.dropCalls(from.host, to.host, true);
        }
      }
      await trial.run(LIMIT_MS);
      expect(trial.partitions.map(({ leader }) => leader)).toEqual([17, 18, 19, 17, 22]);
      expect(trial.leaderChanges).toHaveLength(3);
      expect(trial.hasServedSince(world.nowMs - 1_000)).toBe(true);
    },
  );
});

describe('a leader that is not sick', { timeout: 120_000 }, () => {
  test('stays if its event loop is held up most of the time', async () => {
    const trial = await HandoverTrial.start(SEED);
    const { process } = victimOf(trial, 'follower');
    for (let round = 0; round < 30; round++) {
      process.pause();
      await trial.run(400);
      process.resume();
      await trial.run(30);
    }
    expect(trial.leaderChanges).toEqual([]);
  });

  test.each<[string, readonly NodeOptions[], number[], number, Record<string, string>]>([
    ['a broker', brokersAndController(3), [1], 6_800, {}],
    ['a broker, in spite of a short timeout,', brokersAndController(3), [1], 3_000, SHORT_TIMEOUT],
    ['all other brokers', brokersAndController(3), [2, 3], 6_800, {}],
    ['a broker together with the only controller', brokersAndController(3), [1, 4], 8_000, {}],
    ['a broker with a long session', brokersAndController(3), [1], 25_000, LONG_SESSION],
  ])('stays during repeated pauses of %s within the session', async (_, nodes, ids, ms, properties) => {
    const trial = await HandoverTrial.start(SEED, properties, { ...THREE_NODES, nodes });
    const paused = ids.map(id => trial.world.node(id).process);
    for (const runsMs of [300, 2_000, 6_000]) {
      for (const process of paused) process.pause();
      await trial.run(ms);
      for (const process of paused) process.resume();
      await trial.run(runsMs);
    }
    expect([trial.leaderChanges, trial.hasServedSince(trial.world.nowMs - 500)]).toEqual([[], true]);
  });

  test('stays during a pause of the active controller in its process', async () => {
    const trial = await HandoverTrial.start(SEED);
    const { process } = victimOf(trial, 'controller');
    process.pause();
    await trial.run(8_000);
    process.resume();
    await trial.run(6_000);
    expect([trial.leaderChanges, trial.hasServedSince(trial.world.nowMs - 500)]).toEqual([[], true]);
  });

  test('hands over an unfit replica, which stays in sync and leads again when it is fit', async () => {
    const trial = await HandoverTrial.start(SEED);
    const { world } = trial;
    const victim = victimOf(trial, 'follower');
    const { unfit } = victim.server!.services!.replicaManager;
    const topicId = world.metadata()!.topics.topic('watched')!.id;
    const partition = victim.id - 1;
    unfit.declare(topicId, partition, 'it is corrupt');
    expect(await trial.timeUntil(() => !trial.leads(victim))).toBeLessThan(2_000);
    const election = trial.controller.electLeaders({
      electionType: 0,
      topicPartitions: [{ topic: 'watched', partitions: [partition] }],
      timeoutMs: 1_000,
    });
    await trial.run(3_000);
    expect((await election).replicaElectionResults).toMatchObject([
      { partitionResult: [{ errorCode: Errors.PREFERRED_LEADER_NOT_AVAILABLE }] },
    ]);
    expect([trial.leads(victim), trial.smallestIsr]).toEqual([false, 3]);
    unfit.withdraw(topicId, partition);
    expect(await trial.timeUntil(() => trial.leads(victim))).toBeLessThan(3_000);
  });
});

describe('a replica with a broken invariant', { timeout: 120_000 }, () => {
  test.each(['leader', 'follower'])('leaves the ISR as %s, and returns after a restart', async role => {
    const trial = await HandoverTrial.start(SEED, { 'healing.handover.enable': 'false' });
    const { world } = trial;
    const victim = victimOf(trial, 'follower');
    const index = role === 'leader' ? victim.id - 1 : victim.id % 3;
    const { log } = victim.server!.services!.replicaManager.partition('watched', index)!;
    localLogOf(log!).assignEpochStartOffset = () => invariant(false, 'TEST', 'broken in an append');
    const lacking = () => [0, 1, 2].filter(each => !trial.partitions[each]!.isr.includes(victim.id));
    // The simulator stops at every logged violation, and this one is intended.
    await expect(trial.run(2_000)).rejects.toThrow('broken in an append');
    world.failure = undefined;
    await trial.run(2_000);
    expect([lacking(), trial.hasServedSince(world.nowMs - 500)]).toEqual([[index], true]);
    world.kill(victim);
    world.start(victim);
    await trial.timeUntil(() => victim.isUp && lacking().length === 0 && trial.leads(victim));
  });
});

describe('a voter with a full metadata disk', { timeout: 120_000 }, () => {
  /** The other follower is paused. Returns whether the leader has committed a record with the full voter alone. */
  async function commitsWithIt(trial: HandoverTrial, full: ClusterNode): Promise<boolean> {
    const leader = trial.world.activeController()!;
    const third = trial.world.nodes.find(node => node !== leader && node !== full)!;
    third.process.pause();
    await trial.run(100);
    const before = leader.server!.metadata()!.highestOffset;
    await trial.run(1_500);
    third.process.resume();
    return leader.server!.metadata()!.highestOffset > before;
  }

  async function filled() {
    const trial = await HandoverTrial.start(SEED);
    const full = victimOf(trial, 'follower');
    const cure = SICKNESSES.fullMetadataDisk(trial.world, full);
    await trial.run(2_000);
    return { trial, full, cure };
  }

  test('reads new metadata, acknowledges it only when it has room again, and then has it on disk', async () => {
    const { trial, full, cure } = await filled();
    const read = full.server!.metadata()!.highestOffset;
    await trial.timeUntil(() => full.server!.metadata()!.highestOffset > read);
    expect(await commitsWithIt(trial, full)).toBe(false);
    cure();
    await trial.run(2_000);
    expect(await commitsWithIt(trial, full)).toBe(true);
    const { highestOffset } = full.server!.metadata()!;
    trial.world.losePower(full);
    for (const node of trial.world.nodes) node.process.pause();
    trial.world.start(full);
    full.process.resume();
    await trial.run(500);
    expect(full.server!.sharedServer!.raft.logEndOffset()).toBeGreaterThanOrEqual(highestOffset);
  });

  test('would be seen if it acknowledged', async () => {
    const undo = mutants.get('full-voter-acknowledges')!.apply();
    const commits = filled().then(({ trial, full }) => commitsWithIt(trial, full));
    expect(await commits.finally(undo)).toBe(true);
  });

  test('does not vote until it has room again, also if its vote is the write that finds the disk full', async () => {
    const trial = await HandoverTrial.start(SEED);
    const { world } = trial;
    const full = victimOf(trial, 'follower');
    world.kill(world.activeController()!);
    await trial.run(5);
    const cure = SICKNESSES.fullMetadataDisk(world, full);
    await trial.run(8_000);
    expect([world.activeController(), full.isUp]).toEqual([undefined, true]);
    cure();
    await trial.timeUntil(() => world.activeController() !== undefined);
  });
});
