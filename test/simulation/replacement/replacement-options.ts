import type { Swarm } from '../clients/swarm.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { drawOptions, type FaultKind, type WorldOptions } from '../world-options.ts';

/** Faults that get a broker fenced. All but `kill` and `wipe` are false alarms: the broker runs, and has its data. */
const ABSENCES: readonly FaultKind[] = ['kill', 'wipe', 'isolate', 'oneWay', 'pause'];

/**
 * Draws the options of a seed with automatic replacement: a broker to spare, and a delay so short that ordinary faults
 * outlast it. So brokers return in the middle of moves, and the throttle keeps moves open for further faults.
 */
export function drawReplacementOptions(random: SimRandom): WorldOptions {
  const brokersOf = ({ nodes }: WorldOptions): number => nodes.filter(({ isBroker }) => isBroker).length;
  let drawn: WorldOptions;
  do drawn = drawOptions(random);
  while (
    drawn.nodes.length > 5 ||
    drawn.replicationFactor >= brokersOf(drawn) ||
    (drawn.replicationFactor === 1 && random.chance(0.8))
  );
  const sessionMs = random.between(800, 1_200);
  const own = {
    'healing.replacement.enable': true,
    'healing.replacement.delay.ms': Math.round(random.scaled(100, 1_500)),
    'healing.replacement.bytes.per.second': Math.round(random.scaled(2_000, 30_000)),
    'replication.quota.window.num': 2,
    'replica.fetch.wait.max.ms': 250,
    'replica.fetch.backoff.ms': 200,
    'replica.fetch.max.bytes': 2_000,
    'offsets.topic.num.partitions': 1,
    'log.cleaner.backoff.ms': 15_000,
    'log.retention.check.interval.ms': 300_000,
    'log.flush.offset.checkpoint.interval.ms': 5_000,
    'replica.high.watermark.checkpoint.interval.ms': 2_000,
    'metadata.max.idle.interval.ms': 2_000,
    'broker.session.timeout.ms': sessionMs,
    'broker.heartbeat.interval.ms': Math.floor(sessionMs / 4),
  };
  const properties = new Map(drawn.properties);
  for (const [key, value] of Object.entries(own)) properties.set(key, String(value));
  const favourites: FaultKind[] = ['kill', random.pick(ABSENCES), random.pick(ABSENCES)];
  return {
    ...drawn,
    isReplacing: true,
    properties,
    // The heartbeat interval is the controller's period too, so every file needs it.
    nodeProperties: undefined,
    faults: new Set([...drawn.faults, ...favourites].filter(kind => kind !== drawn.theme)),
    favourites,
    theme: undefined,
    safetyMs: random.between(8_000, 12_000),
  };
}

/** One slow producer and one consumer, so that a seed is cheap. An admin's reassignments come seldom enough to leave pauses. */
export function replacementSwarm(swarm: Swarm): Swarm {
  const dataTopics = [{ ...swarm.dataTopics[0]!, partitions: 4 }];
  const topics = [dataTopics[0]!.topic];
  const writing = {
    topics,
    thinkMs: 200,
    retryBackoffMs: 200,
    valueBytes: 400,
    maxBatchRecords: 3,
    maxBatches: 60,
  };
  return {
    ...swarm,
    dataTopics,
    producers: [{ ...swarm.producers[0]!, ...writing }],
    consumers: [{ ...swarm.consumers[0]!, topics, fetchMaxWaitMs: 500 }],
    shortLived: ['fleeting-1'],
    admins: 1,
    adminThinkMs: 1_000,
  };
}
