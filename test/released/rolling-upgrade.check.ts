import { expect, test } from 'vitest';
import { Arena } from '../failover/arena.ts';
import { replaceable } from '../support/broker-process.ts';
import { combinedNodes } from '../support/cluster-process.ts';
import { odradek } from '../support/odradek-process.ts';
import { EARLY_RELEASES, RELEASES, releasedOdradek } from '../support/released-odradek.ts';

const TEST_MS = 420_000;

test.each([...EARLY_RELEASES, RELEASES.at(-1)!])(
  'three nodes of release $commit are replaced by this version, one after another, under load',
  async ({ commit }) => {
    const program = replaceable(await releasedOdradek(commit), odradek());
    const arena = await Arena.start({
      clients: ['java', 'kafkajs'],
      strictCommits: true,
      nodes: combinedNodes(program.launch),
    });
    try {
      program.replace();
      for (const { process } of arena.cluster.nodes) {
        await process.stop();
        await process.start();
        await arena.waitUntilHealthy();
        await arena.waitForProgress(performance.now());
      }
      expect(await arena.verify()).toEqual([]);
    } finally {
      await arena.dispose();
    }
  },
  TEST_MS,
);
