import { describe, expect, test } from 'vitest';
import { AppendTimes } from '../../src/broker/delay/append-times.ts';
import { patch } from '../support/faults/patch.ts';
import { History } from './checkers/history.ts';
import { Probe } from './checkers/probe.ts';
import { ClusterClient } from './clients/cluster-client.ts';
import { DELAYED_TOPIC, SimDelayReader, SimDelayWriter } from './clients/sim-delay-clients.ts';
import { leads } from './move-leader.ts';
import { runSeed, type SeedResult } from './run-seed.ts';
import type { Workload } from './simulation-types.ts';
import { brokersAndController, testWorld } from './test-world.ts';
import type { World } from './world.ts';
import type { FaultKind } from './world-options.ts';

const OPTIONS = { timeout: 120_000 };
const PROCESS_FAULTS: FaultKind[] = ['kill', 'restart', 'pause', 'isolate', 'reset', 'slowDisk'];
const KILL_PERIOD_MS = 4_000;

/** The random faults of a seed may never meet the leader. */
function killLeader(world: World): void {
  const leader = world.nodes.find(node => leads(node, { topic: DELAYED_TOPIC, partition: 0 }));
  if (world.phase === 'safety' && leader?.isUp === true) world.kill(leader);
}

function workload(world: World): Workload {
  const history = new History(() => world.nowMs);
  const client = (name: string): ClusterClient => {
    const own = { name, runtime: world.runtimeFor(name), random: world.randomFor(name) };
    const onProtocolError = (message: string): void => world.violation({ invariant: 'protocol', message });
    const settings = { bootstrap: world.bootstrap(), requestTimeoutMs: 500, metadataMaxAgeMs: 1_000 };
    return new ClusterClient({ ...own, ...settings, onProtocolError }, [DELAYED_TOPIC]);
  };
  new Probe(world, history);
  if (world.options.faults.has('kill')) world.onPeriod(KILL_PERIOD_MS, () => killLeader(world));
  const writer = new SimDelayWriter(client('writer'), { thinkMs: 30, world }, history);
  const reader = new SimDelayReader(client('reader'), { thinkMs: 15, world, writer }, history);
  return { history, clients: [writer, reader], checkers: [] };
}

/** The wall clocks of the brokers are `skewMs` apart. */
function run(seed: number, faults: readonly FaultKind[], skewMs = 0): Promise<SeedResult> {
  const nodes = brokersAndController(3).map(node => ({ ...node, wallOffsetMs: node.id * skewMs }));
  const pace = { favourites: [], faultIntervalMs: 700, faultsMax: 1, safetyMs: 15_000, latencyMaxMs: 5 };
  const world = testWorld(
    { nodes, replicationFactor: 3, minInsyncReplicas: 2, faults: new Set(faults), ...pace },
    {
      'broker.session.timeout.ms': '1000',
      'replica.lag.time.max.ms': '2000',
      'replica.fetch.wait.max.ms': '100',
    },
  );
  return runSeed(seed, { world, workload });
}

describe('a topic with a delay', () => {
  test.each([1, 2])(
    'gives every record, and none early, while brokers fail (seed %i)',
    OPTIONS,
    async seed => {
      const { violations, reached } = await run(seed, PROCESS_FAULTS);
      expect(violations).toEqual([]);
      expect([...reached.keys()]).toEqual(
        expect.arrayContaining(['a delayed record came in time', 'a delayed record outlasted its leader']),
      );
    },
  );

  test('gives no record early while clocks differ and jump', OPTIONS, async () => {
    const { violations, reached } = await run(3, ['clockJump'], 20_000);
    expect(violations).toEqual([]);
    expect([...reached.keys()]).toEqual(
      expect.arrayContaining(['a delayed record came in time', 'fault clockJump']),
    );
  });

  test(
    'is found early by the reader if brokers trust their wall clocks',
    OPTIONS,
    async ({ onTestFinished }) => {
      onTestFinished(patch(AppendTimes, 'add', () => () => {}));
      expect((await run(3, ['clockJump'], 20_000)).violations).toMatchObject([{ invariant: 'R15' }]);
    },
  );
});
