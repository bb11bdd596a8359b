import { expect, test } from 'vitest';
import { Arena } from '../failover/arena.ts';
import type { BrokerLaunch } from '../support/broker-process.ts';
import { combinedNodes } from '../support/cluster-process.ts';
import { odradek } from '../support/odradek-process.ts';
import { GATE_RELEASES, releasedOdradek } from '../support/released-odradek.ts';

const TEST_MS = 420_000;

/** A node that is started as `first` until `replace` is called, and as `second` from its next start on. */
function replaceable(first: BrokerLaunch, second: BrokerLaunch): { launch: BrokerLaunch; replace(): void } {
  let current = first;
  const launch: BrokerLaunch = {
    name: 'replaceable',
    format: (...args) => first.format(...args),
    command: (...args) => current.command(...args),
  };
  return {
    launch,
    replace() {
      current = second;
    },
  };
}

test.each(GATE_RELEASES)(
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
