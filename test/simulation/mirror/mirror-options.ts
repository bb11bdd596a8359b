import type { TopicDraft } from '../backup/backup-options.ts';
import { INPUT_TOPIC } from '../backup/ledger.ts';
import type { ClientOptions } from '../backup/ledger-clients.ts';
import { COMPACTED_TOPIC } from '../checkers/compaction.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { drawTieredOptions } from '../tier/tier-options.ts';
import type { FaultKind, WorldOptions } from '../world-options.ts';

/** Loses old records to DeleteRecords, and gets more partitions. */
export const EVENTS_TOPIC = 'events';
/** Is created while the mirror runs. */
export const LATE_TOPIC = 'late';

/** The choices of a mirror seed. */
export interface MirrorOptions extends ClientOptions {
  readonly source: WorldOptions;
  readonly target: WorldOptions;
  /** The versions of the protocol of transactions that the writer and the processor speak. */
  readonly transactions: readonly [1 | 2, 1 | 2];
  /** The settings of the copies that do not follow the source. */
  readonly localSettings: Readonly<Record<string, string | number>>;
  readonly promotion: 'planned' | 'forced';
  /** The time with faults before the promotion, in ms. */
  readonly copyingMs: number;
  /** For how long the faults go on when the promotion has begun, in ms. */
  readonly overlapMs: number;
  /** What holds up one partition before the promotion, for longer than a checkpoint waits. */
  readonly holdUp: 'nothing' | 'transaction' | 'records' | 'leader';
  /** The bandwidth from the source to the target during the faults. The source's answers are small then, and often full. */
  readonly bytesPerMs?: number;
  /** The source omits partitions from its answers, as Odradek 0.2.0 does. */
  readonly isSourceOld?: boolean;
}

/** The promotion reports times of the target's clocks, which must be right. The other faults need clients that these seeds lack. */
const LEFT_OUT: readonly FaultKind[] = [
  'clockJump',
  'rot',
  'busyDisk',
  'rewrittenLog',
  'crowd',
  'unheardCoordinator',
];
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.bytes': 1 };

export function drawMirrorOptions(random: SimRandom): MirrorOptions {
  const transactions = [random.pick([1, 2, 2] as const), random.pick([1, 2, 2] as const)] as const;
  const copyingMs = random.between(4_000, 9_000);
  const overlapMs = random.chance(0.6) ? random.between(1_000, 6_000) : 0;
  // Two clusters of three nodes would be too dear.
  const sizes = random.pick([
    [1, 3],
    [2, 3],
    [2, 2],
    [3, 2],
    [3, 1],
  ] as const);
  const [source, target] = sizes.map(nodesMax => ({
    ...drawCluster(random, nodesMax, random.chance(0.2)),
    safetyMs: copyingMs + overlapMs,
    transactionVersion: transactions.includes(2) ? 2 : random.pick([0, 1, 2] as const),
  })) as [WorldOptions, WorldOptions];
  const segments = () => ({
    'internal.segment.bytes': Math.round(random.scaled(800, 4_000)),
    'file.delete.delay.ms': random.pick([1, 100, 5_000]),
  });
  const draft = (name: string, partitions: number): TopicDraft => {
    const isCompacted = name === COMPACTED_TOPIC;
    const isTiered = source.isTiered === true && !isCompacted;
    const configs = {
      ...segments(),
      ...(isTiered && TIERED),
      ...(isCompacted && { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 }),
    };
    return { name, partitions, isCompacted, isTiered, writes: 'both', configs };
  };
  const options: MirrorOptions = {
    source,
    target,
    transactions,
    topics: [
      draft(INPUT_TOPIC, 1),
      draft(EVENTS_TOPIC, random.between(1, 2)),
      draft(COMPACTED_TOPIC, 1),
      draft(LATE_TOPIC, 1),
    ],
    localSettings: { ...segments(), ...(target.isTiered && TIERED) },
    promotion: random.pick(['planned', 'forced'] as const),
    copyingMs,
    overlapMs,
    pace: random.pick([1, 2, 2]),
    isRace: false,
    keys: random.pick([3, 12]),
    tombstones: random.pick([0, 0.2]),
    holdUp: random.chance(0.3) ? random.pick(['transaction', 'records', 'leader'] as const) : 'nothing',
  };
  // Such a seed runs three times as long, so its clients are slower.
  if (options.holdUp !== 'nothing') return { ...options, pace: 4 };
  if (random.chance(0.4)) return options;
  return {
    ...options,
    source: { ...source, properties: new Map(source.properties).set('fetch.max.bytes', '1024') },
    bytesPerMs: Math.round(random.scaled(3, 40)),
    isSourceOld: random.chance(0.5),
  };
}

function drawCluster(random: SimRandom, nodesMax: number, isTiered: boolean): WorldOptions {
  let drawn: WorldOptions;
  do drawn = drawTieredOptions(random);
  while (drawn.nodes.length > nodesMax || (drawn.nodes.length < nodesMax && random.chance(0.7)));
  const ms = (low: number, high: number): number => Math.round(random.scaled(low, high));
  const own = {
    'odradek.mirror.interval.ms': ms(200, 1_500),
    'log.cleaner.backoff.ms': ms(100, 800),
    'auto.create.topics.enable': false,
    'offsets.topic.num.partitions': random.between(1, 2),
    'transactional.id.expiration.ms': 604_800_000,
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': ms(500, 2_000),
    'transaction.remove.expired.transaction.cleanup.interval.ms': 3_600_000,
    'replica.high.watermark.checkpoint.interval.ms': ms(1_000, 5_000),
    'log.flush.offset.checkpoint.interval.ms': ms(1_000, 10_000),
  };
  const properties = new Map(
    [...drawn.properties].filter(([key]) => isTiered || !/^(remote|rlmm)\./.test(key)),
  );
  for (const [key, value] of Object.entries(own)) properties.set(key, String(value));
  const favourites = [...drawn.favourites, 'lateRequest' as const];
  return {
    ...drawn,
    nodes: drawn.nodes.map(node => ({ ...node, clockRate: 1, wallOffsetMs: 0 })),
    isTiered,
    isRotScattered: false,
    uncleanElection: false,
    faults: new Set([...drawn.faults, ...favourites].filter(kind => !LEFT_OUT.includes(kind))),
    favourites,
    faultIntervalMs: ms(600, 4_000),
    faultsMax: random.pick([1, 1, 2]),
    systemBufferBytes: 64 * 1024,
    partialReads: random.pick([0, 0, 0.1]),
    descriptorLimit: undefined,
    properties,
  };
}
