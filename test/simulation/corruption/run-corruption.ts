import { History } from '../checkers/history.ts';
import { Probe } from '../checkers/probe.ts';
import { ClusterClient } from '../clients/cluster-client.ts';
import { runSeed, type SeedResult } from '../run-seed.ts';
import type { Workload } from '../simulation-types.ts';
import { brokersAndController, testWorld } from '../test-world.ts';
import type { World } from '../world.ts';
import { CorruptionEpisodes } from './corruption-episodes.ts';
import { ReplicaReader } from './replica-reader.ts';
import { logOf, PLACE, WrittenLog } from './written-log.ts';

const LOOK_MS = 100;

/** Runs a seed whose only faults are those of {@link CorruptionEpisodes}. */
export function runCorruption(seed: number): Promise<SeedResult> {
  const sizes = { nodes: brokersAndController(3), replicationFactor: 3, minInsyncReplicas: 2 };
  const world = testWorld(
    {
      ...sizes,
      favourites: [],
      safetyMs: 20_000,
      latencyMaxMs: 2,
      partialReads: 0,
      systemBufferBytes: 64 * 1024,
    },
    {
      'broker.session.timeout.ms': '1000',
      'replica.lag.time.max.ms': '2000',
      'replica.fetch.wait.max.ms': '100',
      'replica.fetch.max.bytes': '100000',
      'replica.high.watermark.checkpoint.interval.ms': '100',
      'log.flush.offset.checkpoint.interval.ms': '500',
      'log.initial.task.delay.ms': '0',
      'log.retention.check.interval.ms': '100',
      'healing.scrub.interval.ms': '1500',
      'healing.scrub.bytes.per.second': '100000000',
      'transaction.partition.verification.enable': 'false',
    },
  );
  return runSeed(seed, { world, workload });
}

function workload(world: World): Workload {
  const history = new History(() => world.nowMs);
  const own = { name: 'reader', runtime: world.runtimeFor('reader'), random: world.randomFor('reader') };
  const onProtocolError = (message: string): void => world.violation({ invariant: 'protocol', message });
  const settings = { bootstrap: world.bootstrap(), requestTimeoutMs: 500, metadataMaxAgeMs: 1_000 };
  const client = new ClusterClient({ ...own, ...settings, onProtocolError }, [PLACE.topic]);
  new Probe(world, history);
  const written = new WrittenLog(world);
  const episodes = new CorruptionEpisodes(world, written);
  world.onPeriod(LOOK_MS, () => checkRetention(world, written));
  const reader = new ReplicaReader(client, { thinkMs: 40, world, written }, history);
  return { history, clients: [reader], checkers: [], lack: () => episodes.lack };
}

/** S9, by the timestamps that were written. Corruption can change those on a disk. */
function checkRetention(world: World, { firstUnexpired = Infinity }: WrittenLog): void {
  for (const node of world.nodes) {
    const start = logOf(node)?.logStartOffset ?? 0;
    if (start > 0) world.sometimes('retention deleted records');
    const message = `${node.process.name} starts at offset ${start}, and offset ${firstUnexpired} has not expired`;
    if (start > firstUnexpired) world.violation({ invariant: 'S9', message });
  }
}
