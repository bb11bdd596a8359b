import { checkCompaction } from './checkers/compaction.ts';
import { History } from './checkers/history.ts';
import { Probe } from './checkers/probe.ts';
import { readFinalState } from './checkers/read-final-state.ts';
import { watchReplacements } from './checkers/replacement-probe.ts';
import { checkSameAnswers } from './checkers/same-answers.ts';
import { absenceClients, drawAbsence } from './clients/absence-plan.ts';
import { ClusterClient } from './clients/cluster-client.ts';
import { SimAdmin } from './clients/sim-admin.ts';
import { SimKeyedWriter } from './clients/sim-keyed-writer.ts';
import { type RunOptions, runSeed, type SeedResult } from './run-seed.ts';
import { SimRandom } from '../support/runtime/sim-random.ts';
import type { Workload } from './simulation-types.ts';
import { brokersAndController, testWorld } from './test-world.ts';
import type { World } from './world.ts';

const STRICT = { lossAllowed: false, uncleanElections: false, atRest: true, lateBytes: true };

/** Runs a seed with the theme `longAbsence` in a small cluster, without the clients and faults of other themes. */
export function runAbsence(seed: number, more: Pick<RunOptions, 'onTrace'> = {}): Promise<SeedResult> {
  const random = new SimRandom(seed, 'absence');
  const logDirs = random.chance(0.3) ? ['/disk1', '/disk2'] : ['/disk1'];
  const brokers = random.between(2, 3);
  const world = testWorld(
    {
      nodes: brokersAndController(brokers).map(node => ({ ...node, logDirs })),
      replicationFactor: brokers,
      minInsyncReplicas: brokers - 1,
      theme: 'longAbsence',
      faults: new Set(['longAbsence', 'falseRemoval'] as const),
      favourites: [],
      faultIntervalMs: 200,
      faultsMax: 1,
      safetyMs: 7_000,
      latencyMaxMs: 5,
      systemBufferBytes: 64 * 1024,
      partialReads: 0,
    },
    {
      'broker.session.timeout.ms': '1000',
      'replica.lag.time.max.ms': '600',
      'replica.fetch.wait.max.ms': '300',
      'replica.fetch.max.bytes': String(random.pick([200, 2_000])),
      'log.cleaner.backoff.ms': '300',
      'transaction.state.log.num.partitions': '1',
      'healing.resync.wait.ms': String(random.pick([0, 300])),
    },
  );
  return runSeed(seed, { ...more, world, workload });
}

function workload(world: World): Workload {
  const history = new History(() => world.nowMs);
  const plan = drawAbsence(world.randomFor('absence'), world.options)!;
  const client = (name: string, topics: readonly string[]): ClusterClient => {
    const options = {
      name,
      runtime: world.runtimeFor(name),
      random: world.randomFor(name),
      bootstrap: world.bootstrap(),
    };
    const onProtocolError = (message: string): void => world.violation({ invariant: 'protocol', message });
    return new ClusterClient(
      { ...options, requestTimeoutMs: 500, metadataMaxAgeMs: 3_000, onProtocolError },
      topics,
    );
  };
  const admin = {
    dataTopics: [plan.keyed.plan, plan.changelog],
    otherTopics: [],
    shortLived: ['fleeting'],
    replicationFactor: world.options.replicationFactor,
    thinkMs: 5_000,
    reassigns: false,
    elects: false,
    altersConfigs: false,
  };
  new Probe(world, history);
  watchReplacements(world);
  const clients = [
    new SimAdmin(client('admin', []), admin, history, true),
    new SimKeyedWriter(client('keyed', [plan.keyed.plan.topic]), plan.keyed, history),
    ...absenceClients(world, plan, client),
  ];
  const check = () =>
    [checkSameAnswers, checkCompaction].flatMap(each => each(history, readFinalState(world), STRICT));
  return { history, clients, checkers: [check] };
}
