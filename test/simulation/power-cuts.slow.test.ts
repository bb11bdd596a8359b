import { expect, test } from 'vitest';
import { journalMutants } from '../support/faults/journal-mutants.ts';
import { SimRandom } from '../support/runtime/sim-random.ts';
import { createWorkload } from './clients/workload.ts';
import { alertingActs } from './routine/end-state.ts';
import { runSeed } from './run-seed.ts';
import type { World } from './world.ts';
import { drawOptions, type WorldOptions } from './world-options.ts';

const FIRST = Number(process.env['SEED'] ?? 7);
const SEEDS = Array.from({ length: Number(process.env['SEEDS'] ?? 6) }, (_, index) => FIRST + index);
/** A cut comes when the cluster has been whole for some time, or earlier, as soon as a topic has been created. */
const CALM_MS = 1_500;

function optionsOf(seed: number): WorldOptions {
  const random = new SimRandom(seed, 'power cuts');
  let drawn: WorldOptions;
  do drawn = drawOptions(random);
  while (drawn.durability !== 'fsync' || drawn.lossAllowed || drawn.nodes.length > 4);
  const properties = new Map([...drawn.properties].filter(([key]) => !key.startsWith('healing.')));
  return { ...drawn, properties, faults: new Set(), favourites: [], theme: undefined, safetyMs: 14_000 };
}

/** Cuts the power of all nodes at once, again and again, while the usual clients work. */
function cutPower(world: World, seen: { cuts: number; troubles: Set<string> }): void {
  const random = world.randomFor('power cuts');
  const topicIds = new Set<string>();
  let dueMs: number | undefined;
  const cut = (): void => {
    if (world.phase !== 'safety' || dueMs === undefined) return;
    dueMs = undefined;
    seen.cuts++;
    for (const node of world.nodes) {
      world.losePower(node);
      world.scheduler.after(random.between(50, 500), 'restart', () => world.start(node));
    }
  };
  world.onPeriod(20, () => {
    for (const node of world.nodes) {
      const activity = node.server?.controllerServices?.controller.activity;
      if ((activity?.uncleanElections ?? 0) > 0) seen.troubles.add('an election counts as unclean');
      for (const act of alertingActs(node)) seen.troubles.add(act);
    }
    if (world.phase !== 'safety' || world.lack() !== undefined) return;
    dueMs ??= world.nowMs + CALM_MS + random.next() * 1_000;
    if (world.nowMs >= dueMs) cut();
  });
  world.onTick(() => {
    const known = topicIds.size;
    for (const { id } of world.activeController()?.server?.metadata()?.topics.topics() ?? [])
      topicIds.add(id);
    if (topicIds.size > known && dueMs !== undefined) world.scheduler.after(0, 'power cut', cut);
  });
  world.onNodeChange((node, change) => {
    if (change !== 'powerLost') return;
    for (const path of node.disk.paths())
      if (path.endsWith('.bytes')) seen.troubles.add(`${path} is set aside`);
  });
}

async function outcomeOf(seed: number) {
  const seen = { cuts: 0, troubles: new Set<string>() };
  const { violations } = await runSeed(seed, {
    world: optionsOf(seed),
    workload(world) {
      cutPower(world, seen);
      return createWorkload(world);
    },
  });
  return { violations, cuts: seen.cuts, troubles: [...seen.troubles] };
}

test.each(SEEDS)(
  'power cuts of all nodes lose nothing, raise no alert and set nothing aside: seed %i',
  async seed => {
    const { violations, cuts, troubles } = await outcomeOf(seed);
    expect([violations, troubles]).toEqual([[], []]);
    expect(cuts).toBeGreaterThan(1);
  },
);

test.each(journalMutants.filter(({ name }) => /^(leader|follower)-/.test(name)))(
  'the mutant $name is caught',
  async mutant => {
    const undo = mutant.apply();
    try {
      let invariant: string | undefined;
      for (let seed = 1; seed <= 10 && invariant === undefined; seed++)
        invariant = (await outcomeOf(seed)).violations[0]?.invariant;
      expect(mutant.caughtBy).toContain(invariant);
    } finally {
      undo();
    }
  },
);
