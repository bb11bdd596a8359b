import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { drawTieredOptions } from '../tier/tier-options.ts';
import type { FaultKind, NodeOptions, WorldOptions } from '../world-options.ts';
import { INPUT_TOPIC } from './ledger.ts';
import { STORE_ROOT } from './shared-store.ts';

export interface TopicDraft {
  readonly name: string;
  readonly partitions: number;
  readonly isCompacted: boolean;
  readonly isTiered: boolean;
  /** Which writers use it. */
  readonly writes: 'plain' | 'transactions' | 'both';
  readonly configs: Readonly<Record<string, string | number>>;
}

/** The choices that hold for all clusters of a backup seed. */
export interface BackupOptions {
  readonly store: 'bucket' | 'directory';
  /** Stretches all pauses and intervals. Only slow seeds outlast the periods for which a backup protects recent transactions. */
  readonly pace: number;
  readonly intervalMs: number;
  readonly historyMs: number;
  /** No node's clock is further from the right time. */
  readonly skewMs: number;
  /** For each transactional writer, the version of the protocol that it speaks. */
  readonly transactions: readonly (1 | 2)[];
  readonly topics: readonly TopicDraft[];
  /** The size at which a round writes an object. With small objects, a round reads logs between its uploads. */
  readonly objectBytes: number;
  /** Most writes go to the compacted topic `keyed`, and most uploads are slow: its cleaner races with the rounds. */
  readonly isRace: boolean;
  readonly keys: number;
  readonly tombstones: number;
  /** The bandwidth of a cluster's uploads during its faults; `undefined` for no limit. */
  readonly bytesPerMs: number | undefined;
}

/** The tiered topic that is deleted and created again. */
export const PASSING_TOPIC = 'passing';

/** A jump of a clock and corruption to a log are beyond the promises of a backup. The others need clients that these seeds lack. */
const LEFT_OUT: readonly FaultKind[] = [
  'clockJump',
  'rot',
  'busyDisk',
  'rewrittenLog',
  'crowd',
  'unheardCoordinator',
];

export function drawBackupOptions(random: SimRandom): BackupOptions {
  const pace = random.pick([1, 1, 1, 8, 8, 8, 30]);
  const transactions = random.pick<(1 | 2)[]>([[], [1], [2], [2], [1, 1], [1, 2], [2, 2]]);
  const bytes = (low: number, high: number): number => Math.round(random.scaled(low, high));
  const draft = (name: string, writes: TopicDraft['writes'], kind?: 'tiered' | 'compacted'): TopicDraft => ({
    name,
    partitions: random.pick([1, 1, 2]),
    isCompacted: kind === 'compacted',
    isTiered: kind === 'tiered',
    writes,
    configs: {
      'internal.segment.bytes': kind === 'compacted' ? bytes(600, 1_500) : bytes(1_200, 4_000),
      'file.delete.delay.ms': random.pick([1, 100, 5_000]),
      ...(kind === 'tiered' && {
        'remote.storage.enable': 'true',
        'local.retention.bytes': random.pick([1, 1, 4_000]),
      }),
      ...(kind === 'compacted' && {
        'cleanup.policy': 'compact',
        'min.cleanable.dirty.ratio': random.pick([0, 0.1]),
        'delete.retention.ms': pace * random.pick([2_000, 86_400_000]),
      }),
    },
  });
  const isRace = random.chance(0.2);
  const others = [
    draft('tiered', 'plain', 'tiered'),
    draft('keyed', 'plain', 'compacted'),
    draft(PASSING_TOPIC, 'plain', 'tiered'),
    ...(transactions.length === 0
      ? []
      : [draft('table', 'transactions', 'compacted'), draft('events', 'transactions', 'tiered')]),
  ];
  return {
    store: random.chance(0.35) ? 'directory' : 'bucket',
    pace,
    intervalMs: pace * random.between(300, 1_200),
    historyMs: random.chance(0.3) ? pace * random.between(3_000, 6_000) : 3_600_000,
    // The manual asks for clocks within 2 s of each other, and within 5 ms for the old protocol of transactions.
    skewMs: random.chance(0.6) ? 0 : transactions.includes(1) ? 2 : 900,
    transactions,
    topics: [
      draft(INPUT_TOPIC, 'both'),
      ...others.filter(({ name }) => random.chance(0.7) || (isRace && name === 'keyed')),
    ],
    isRace,
    objectBytes: isRace ? 1_000 : random.pick([1_000, 1_000, 6_000, 8 * 1024 * 1024]),
    keys: random.pick([4, 12, 40]),
    tombstones: random.pick([0, 0.1, 0.3]),
    bytesPerMs: random.chance(0.4) ? random.scaled(10, 100) / pace : undefined,
  };
}

/** Draws a cluster of at most `nodesMax` nodes. */
export function drawCluster(random: SimRandom, backup: BackupOptions, nodesMax: number): WorldOptions {
  const { pace, skewMs, transactions } = backup;
  // Three nodes would make the slowest seeds too dear.
  const most = Math.min(nodesMax, pace > 10 ? 2 : 3);
  let drawn: WorldOptions;
  do drawn = drawTieredOptions(random);
  while (drawn.nodes.length > most);
  const ms = (low: number, high: number): number => Math.round(pace * random.scaled(low, high));
  const isSlow = pace > 1;
  const own = {
    'remote.log.storage.url': STORE_ROOT,
    'backup.key': 'the key of a simulated backup, which is no secret',
    'backup.interval.ms': backup.intervalMs,
    'backup.history.ms': backup.historyMs,
    'rlmm.config.remote.log.metadata.topic.num.partitions': 1,
    'remote.log.manager.task.interval.ms': ms(200, 600),
    'log.retention.check.interval.ms': ms(300, 2_000),
    'log.cleaner.backoff.ms': backup.isRace ? ms(50, 200) : ms(100, 800),
    'auto.create.topics.enable': false,
    'transactional.id.expiration.ms': 604_800_000,
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': ms(500, 2_000),
    'transaction.remove.expired.transaction.cleanup.interval.ms': 3_600_000,
    'replica.high.watermark.checkpoint.interval.ms': ms(1_000, 5_000),
    'log.flush.offset.checkpoint.interval.ms': ms(1_000, 10_000),
    'log.flush.start.offset.checkpoint.interval.ms': ms(500, 10_000),
    // Idle nodes would cost most of the time of a slow seed.
    ...(isSlow && {
      'metadata.max.idle.interval.ms': 0,
      'metadata.log.max.snapshot.interval.ms': 100_000,
      'broker.heartbeat.interval.ms': 2_000,
      'broker.session.timeout.ms': 6_000,
      'controller.quorum.fetch.timeout.ms': 4_000,
      'replica.fetch.wait.max.ms': 2_000,
      'replica.lag.time.max.ms': 6_000,
      'replica.socket.timeout.ms': 5_000,
    }),
  };
  const properties = new Map(drawn.properties);
  for (const [key, value] of Object.entries(own)) properties.set(key, String(value));
  const withClock = (node: NodeOptions): NodeOptions => ({
    ...node,
    clockRate: 1,
    wallOffsetMs: random.between(-skewMs, skewMs),
  });
  return {
    ...drawn,
    nodes: drawn.nodes.map(withClock),
    uncleanElection: false,
    faults: new Set([...drawn.faults].filter(kind => !LEFT_OUT.includes(kind))),
    faultIntervalMs: ms(600, 4_000),
    faultsMax: random.pick([1, 1, 2]),
    safetyMs: ms(3_500, 7_000),
    systemBufferBytes: 64 * 1024,
    partialReads: 0,
    descriptorLimit: undefined,
    transactionVersion: transactions.includes(2) ? 2 : drawn.transactionVersion,
    properties,
  };
}
