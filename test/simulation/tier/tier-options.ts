import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { drawOptions, type FaultKind, withScatteredRot, type WorldOptions } from '../world-options.ts';

/** Faults that end a process or cut it off. They interrupt copies, and make followers fall behind. */
const INTERRUPTIONS: readonly FaultKind[] = [
  'kill',
  'crashPoint',
  'powerLoss',
  'restart',
  'isolate',
  'wipe',
  'diskFull',
];

/** A broker sets about so many descriptors aside for its tier. */
const TIER_DESCRIPTORS = 80;

/**
 * Draws the options of a tiered seed: a small cluster, a short run, and rounds of copying and deleting that take a
 * fraction of a second. Only tiered topics allow unclean elections, since the tier relies on its catalog topic.
 */
export function drawTieredOptions(random: SimRandom): WorldOptions {
  let drawn: WorldOptions;
  // A run with more nodes costs more, and shows nothing more of the tier.
  const nodesMax = random.pick([3, 3, 4]);
  do drawn = drawOptions(random);
  while (drawn.nodes.length > nodesMax || (drawn.replicationFactor === 1 && random.chance(0.7)));
  const ms = (low: number, high: number): number => Math.round(random.scaled(low, high));
  const own = {
    'remote.log.storage.system.enable': true,
    'remote.log.storage.url': '/bucket',
    'rlmm.config.remote.log.metadata.topic.num.partitions': random.between(1, 2),
    'rlmm.config.remote.log.metadata.topic.replication.factor': drawn.replicationFactor,
    'rlmm.config.remote.log.metadata.topic.min.isr': drawn.minInsyncReplicas,
    'remote.log.manager.task.interval.ms': ms(100, 500),
    'remote.log.manager.task.retry.backoff.ms': ms(20, 200),
    'remote.log.manager.task.retry.backoff.max.ms': 500,
    'remote.fetch.max.wait.ms': ms(20, 500),
    'follower.fetch.last.tiered.offset.enable': random.chance(0.3),
    'log.retention.check.interval.ms': ms(200, 2_000),
    'log.flush.start.offset.checkpoint.interval.ms': random.pick([500, 60_000]),
    'log.cleaner.backoff.ms': 15_000,
    'metadata.max.idle.interval.ms': 2_000,
    'request.timeout.ms': 3_000,
    'replica.fetch.wait.max.ms': ms(150, 250),
    'replica.fetch.backoff.ms': ms(150, 500),
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
    'metadata.log.max.record.bytes.between.snapshots': 20_000,
    'metadata.log.max.snapshot.interval.ms': 10_000,
    'replica.fetch.max.bytes': ms(1_000, 100_000),
    'unclean.leader.election.enable': false,
  };
  const properties = new Map(drawn.properties);
  for (const [key, value] of Object.entries(own)) properties.set(key, String(value));
  // Only scattered rot spares the segments that are being uploaded.
  const favourites = ['crashPoint' as const, random.pick(INTERRUPTIONS), random.pick(INTERRUPTIONS)];
  const faults = new Set<FaultKind>([...drawn.faults, ...favourites].filter(kind => kind !== 'rot'));
  const options = {
    ...drawn,
    isTiered: true,
    lossAllowed: false,
    segmentBytes: ms(2_048, 8_192),
    safetyMs: random.between(3_500, 5_500),
    latencyMaxMs: Math.min(drawn.latencyMaxMs, 10),
    faults,
    favourites,
    theme: undefined,
    descriptorLimit: drawn.descriptorLimit && drawn.descriptorLimit + TIER_DESCRIPTORS,
    faultIntervalMs: random.scaled(150, 600),
    properties,
  };
  const rotting = drawn.uncleanElection ? options : withScatteredRot(options, random, 0.7);
  // Corruption strikes only while all brokers are up.
  return rotting === options ? options : { ...rotting, faultIntervalMs: 2_000, safetyMs: 7_000 };
}
