import { describe, expect, test } from 'vitest';
import { HandoverTrial } from './handover-trial.ts';
import type { ClusterNode } from './sim-node.ts';
import { brokersAndController } from './test-world.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const FOLDER = '/disk1/watched-0/';
/** Longer than all waits of an election. */
const LONG_MS = 45_000;

/**
 * Broker 1 leads, and a snapshot is taken of it. Its followers are killed one after the other while it goes on
 * committing records. Then it is paused.
 */
async function pausedOriginal(replicas: number[], properties: Record<string, string> = {}) {
  const own = {
    'min.insync.replicas': replicas.length > 2 ? '2' : '1',
    'healing.election.loss.wait.ms': '30000',
    'log.retention.ms': '-1',
    ...properties,
  };
  const layout = { nodes: brokersAndController(replicas.length), assignments: [replicas] };
  const trial = await HandoverTrial.start(SEED, own, layout);
  const { world } = trial;
  world.restartDelayMs = () => undefined;
  const original = world.node(1);
  const logOf = ({ server }: ClusterNode) => server!.services!.replicaManager.partition('watched', 0)!.log!;
  const copy = world.copyOf(original, { advertisesItself: false });
  await trial.run(7_000);
  for (const id of replicas.slice(1).reverse()) {
    world.kill(world.node(id));
    await trial.timeUntil(() => !trial.partitions[0]!.isr.includes(id));
    await trial.run(1_000);
  }
  const { highWatermark, latestEpoch } = logOf(original);
  original.process.pause();
  await trial.timeUntil(() => trial.partitions[0]!.leader < 0);
  const openOf = (node: ClusterNode) =>
    (node.server!.controllerServices ?? node.server!.services!).causes.healing.open();
  return {
    trial,
    world,
    original,
    copy,
    logOf,
    openOf,
    leader: () => trial.partitions[0]!.leader,
    setAside: () => original.disk.paths().filter(path => path.startsWith(FOLDER) && path.endsWith('.bytes')),
    /** Stops the copy and restarts the original, as the nodes advise, and starts the other brokers. */
    async followAdvice(): Promise<void> {
      original.process.resume();
      await trial.timeUntil(() => original.server!.status().text.includes('stop the copy and then restart'));
      copy.losePower();
      original.process.schedule(original.process.incarnation, 0, 'stop', () => original.stop());
      await trial.timeUntil(() => !original.process.isAlive);
      for (const node of world.nodes) if (!node.process.isAlive) world.start(node);
      await trial.timeUntil(() => trial.partitions[0]!.isr.length === replicas.length && original.isUp);
      await trial.timeUntil(() => trial.hasServedSince(world.nowMs - 500));
    },
    /** By replica, whether it has the records that the original had committed. */
    kept: () =>
      replicas.map(id => logOf(world.node(id)).endOffsetForEpoch(latestEpoch!)!.offset >= highWatermark),
  };
}

const WAITS = { state: 'blocked', advice: expect.stringContaining('restart the original broker 1') };

describe('a snapshot of the last leader that boots while the original is paused', {
  timeout: 300_000,
}, () => {
  test('loses nothing of three replicas, whose followers lead at once', async () => {
    const { trial, world, copy, leader, followAdvice, kept, setAside } = await pausedOriginal([1, 2, 3]);
    copy.start();
    for (const id of [2, 3]) world.start(world.node(id));
    await trial.timeUntil(() => leader() === 2);
    await followAdvice();
    expect([kept(), setAside()]).toEqual([[true, true, true], []]);
  });

  test('loses nothing of three replicas if the follower with the last records goes down again', async () => {
    const { trial, world, copy, leader, openOf, followAdvice, kept } = await pausedOriginal([1, 2, 3]);
    world.start(world.node(2));
    await trial.timeUntil(() => !trial.partitions[0]!.elr.includes(2));
    world.kill(world.node(2));
    copy.start();
    world.start(world.node(3));
    await trial.run(LONG_MS);
    const during = [leader(), openOf(world.activeController()!).filter(({ act }) => act === 'election')];
    await followAdvice();
    expect(kept()).toEqual([true, true, true]);
    expect(during).toMatchObject([-1, [WAITS]]);
  });

  test('loses nothing of two replicas, where the original has acknowledged alone', async () => {
    const { trial, world, copy, leader, openOf, followAdvice, kept } = await pausedOriginal([1, 2]);
    copy.start();
    world.start(world.node(2));
    await trial.run(LONG_MS);
    const elections = () => openOf(world.activeController()!).filter(({ act }) => act === 'election');
    const during = [leader(), elections()];
    await followAdvice();
    expect(kept()).toEqual([true, true]);
    expect([during, elections()]).toMatchObject([[-1, [WAITS]], []]);
  });

  test.each([
    ['false', 'lost', ['damage']],
    ['true', 'aside', []],
  ])(
    'lets the original set aside what an unclean election gives up (unclean.leader.election.enable=%s)',
    async (isEnabled, name, alerts) => {
      const scene = await pausedOriginal([1, 2], { 'unclean.leader.election.enable': isEnabled });
      const { trial, world, original, copy, leader, openOf, followAdvice, kept, setAside } = scene;
      const segment = `${FOLDER}00000000000000000000.log`;
      const before = Buffer.from(original.disk.contentOf(segment));
      copy.start();
      await trial.timeUntil(() => copy.isUp);
      world.start(world.node(2));
      await trial.timeUntil(() => world.node(2).isUp);
      const { controller } = trial;
      void controller.electLeaders({ electionType: 1, topicPartitions: null, timeoutMs: 10_000 });
      await trial.timeUntil(() => leader() >= 0);
      if (leader() === 2) expect(controller.activity.uncleanElections).toBe(1);
      await followAdvice();
      expect([kept(), setAside()]).toEqual([[false, false], [expect.stringContaining(`/${name}-`)]]);
      const bytes = original.disk.contentOf(setAside()[0]!);
      const at = before.indexOf(bytes.subarray(0, 61));
      expect(original.disk.contentOf(segment).subarray(0, at)).toEqual(before.subarray(0, at));
      expect(bytes.subarray(0, before.length - at)).toEqual(before.subarray(at));
      await trial.run(2_000);
      expect(openOf(original).map(({ act }) => act)).toEqual(alerts);
    },
  );
});
