import { describe, expect, onTestFinished, test } from 'vitest';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { ClusterClient } from '../clients/cluster-client.ts';
import { SimKeyedWriter } from '../clients/sim-keyed-writer.ts';
import { mutants } from '../mutants/index.ts';
import { runSeed } from '../run-seed.ts';
import type { Workload } from '../simulation-types.ts';
import { brokersAndController, testWorld } from '../test-world.ts';
import type { World } from '../world.ts';
import { History } from './history.ts';
import { RETAINED_TOPIC } from './kept-records.ts';
import { RetentionProbe } from './retention-probe.ts';

const ONE_BROKER = testWorld(
  { nodes: brokersAndController(1), replicationFactor: 1, minInsyncReplicas: 1, safetyMs: 15_000 },
  { 'log.retention.check.interval.ms': '100', 'metadata.log.max.record.bytes.between.snapshots': '1' },
);
const CONFIGS = [{ name: 'retention.ms', value: '4000' }];

/** The retention is raised while the broker is down. The broker then starts while the controller is down. */
function raiseRetentionMeanwhile(world: World): void {
  const [broker, controllerNode] = [world.node(1), world.node(2)];
  const controller = () => controllerNode.server!.controllerServices!.controller;
  const log = () => broker.server?.services?.logManager.getLog({ topic: RETAINED_TOPIC, partition: 0 });
  const topic = {
    name: RETAINED_TOPIC,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: CONFIGS,
  };
  const raised = {
    resourceType: ConfigResourceType.TOPIC,
    resourceName: RETAINED_TOPIC,
    configs: [{ name: 'retention.ms', configOperation: 0, value: '-1' }],
  };
  let sinceMs = 0;
  const steps: [isDue: () => boolean, run: () => unknown][] = [
    [
      () => broker.isUp,
      () => controller().createTopics({ topics: [topic], timeoutMs: 1_000, validateOnly: false }),
    ],
    [
      () => (log()?.highWatermark ?? 0) > 0 && world.nowMs > sinceMs + 1_500,
      () => {
        world.restartDelayMs = () => undefined;
        broker.stop();
      },
    ],
    [
      () => !broker.process.isAlive,
      () => controller().incrementalAlterConfigs({ resources: [raised], validateOnly: false }),
    ],
    [
      () => world.metadata()?.configs.topic(RETAINED_TOPIC).get('retention.ms') === '-1',
      () => world.kill(controllerNode),
    ],
    [() => true, () => world.start(broker)],
    [() => world.nowMs > sinceMs + 5_000, () => world.start(controllerNode)],
    [() => broker.isUp && log()?.logStartOffset === 0, () => world.sometimes('the records are still there')],
  ];
  world.onPeriod(50, () => {
    if (steps[0]?.[0]() !== true) return;
    sinceMs = world.nowMs;
    steps.shift()![1]();
  });
}

function workload(world: World): Workload {
  const history = new History(() => world.nowMs);
  const name = 'writer';
  const options = {
    name,
    runtime: world.runtimeFor(name),
    random: world.randomFor(name),
    bootstrap: world.bootstrap(),
    requestTimeoutMs: 500,
    metadataMaxAgeMs: 100,
    onProtocolError: (message: string) => world.violation({ invariant: 'protocol', message }),
  };
  const plan = { topic: RETAINED_TOPIC, partitions: 1, configs: CONFIGS };
  const settings = { plan, keys: 5, tombstones: 0, thinkMs: 100, valueBytes: 50, maxBatches: 50 };
  new RetentionProbe(world, 1);
  raiseRetentionMeanwhile(world);
  const writer = new SimKeyedWriter(new ClusterClient(options, [RETAINED_TOPIC]), settings, history);
  return { history, clients: [writer], checkers: [] };
}

describe('a broker that starts without its quorum, with a snapshot that has a shorter retention', {
  timeout: 120_000,
}, () => {
  test('keeps the records', async () => {
    const { violations, reached } = await runSeed(1, { world: ONE_BROKER, workload });
    expect(violations).toEqual([]);
    expect(reached.get('the records are still there')).toBe(1);
  });

  test('is caught if it deletes them', async () => {
    onTestFinished(mutants.get('cleanup-before-registration')!.apply());
    const { violations } = await runSeed(1, { world: ONE_BROKER, workload });
    expect(violations.map(({ invariant }) => invariant)).toEqual(['S9']);
  });
});
