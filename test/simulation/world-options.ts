import type { JournalLimits } from '../../src/broker/log/journal/directory-journal.ts';
import { drawJournalLimits } from './journal-limits.ts';
import { SESSION_MS } from './checkers/consumer-groups.ts';
import { ON_DEMAND_PARTITIONS } from './checkers/pipelined-reads.ts';
import { drawNodeProperties, type OwnProperties } from './node-properties.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';

/** Faults of several steps that wait for a moment: see `fault-scenarios.ts`. */
export const SCENARIOS = [
  'heldProposal',
  'lateProposal',
  'unheardLeader',
  'pingPong',
  'ackThenCrash',
  'electionStorm',
  'laggingVoter',
  'crashAfterVote',
  'earlierLife',
  'shortReign',
  'splitVote',
  'lateMarker',
  'startWithoutQuorum',
  'lateRequest',
  'abandonedMarker',
  'busyDisk',
  'rewrittenLog',
  'crowd',
  'unheardCoordinator',
  'longAbsence',
  'falseRemoval',
] as const;

/** `sickBroker` comes with the settings of handovers, and is a favourite of its seeds. */
export type ScenarioKind = (typeof SCENARIOS)[number] | 'sickBroker';

/** Kinds of faults. A seed uses about two thirds of them, so that none hides another in all seeds. */
export const FAULTS = [
  'kill',
  'powerLoss',
  'crashPoint',
  'restart',
  'pause',
  'slowLoop',
  'clockJump',
  'isolate',
  'split',
  'oneWay',
  'cutClients',
  'delay',
  'reset',
  'lateBytes',
  'stall',
  'halfOpen',
  'slowDisk',
  'diskFull',
  'diskError',
  'failingSync',
  'wipe',
  'rot',
  ...SCENARIOS,
] as const;

export type FaultKind = (typeof FAULTS)[number] | ScenarioKind;

/** A scenario that a seed begins first and repeats, and for which it has the clients. */
export type Theme = Extract<
  ScenarioKind,
  | 'lateRequest'
  | 'abandonedMarker'
  | 'busyDisk'
  | 'rewrittenLog'
  | 'crowd'
  | 'unheardCoordinator'
  | 'longAbsence'
>;

/** The shortest safety phase of a seed with a theme. */
const THEME_SAFETY_MS = 8_000;
/** `rewrittenLog` waits for an ISR to shrink and a session to expire, while a whole answer lies in a socket. */
const FOR_REWRITTEN_LOG = { safetyMs: 15_000, systemBufferBytes: 256 * 1024 };
const FETCH_BYTES_PER_LATENCY_MS = 30;

export interface NodeOptions {
  readonly id: number;
  readonly isBroker: boolean;
  /** A voter of the metadata quorum. */
  readonly isController: boolean;
  readonly logDirs: readonly string[];
  readonly metadataLogDir: string;
  readonly rack: string | undefined;
  /** The host name that the broker advertises, and shares with others. Its process keeps an address of its own. */
  readonly machine?: string;
  /** The node is a copy that has kept the advertised addresses of its original. */
  readonly advertisesOriginal?: boolean;
  readonly clockRate: number;
  readonly wallOffsetMs: number;
}

/** What a seed draws before anything runs. */
export interface WorldOptions {
  readonly nodes: readonly NodeOptions[];
  /** `static`: controller.quorum.voters. `dynamic`: the voters are in the metadata log. */
  readonly quorum: 'static' | 'dynamic';
  /** For topics of the workload, and the default. */
  readonly replicationFactor: number;
  readonly minInsyncReplicas: number;
  readonly durability: 'page-cache' | 'fsync';
  readonly journalLimits: JournalLimits;
  /** For `internal.segment.bytes` of topics. */
  readonly segmentBytes: number;
  readonly uncleanElection: boolean;
  /**
   * Faults go beyond what the cluster promises to survive (all replicas lose their power, or elections are unclean):
   * acknowledged records may be gone, but nobody may be told two stories.
   */
  readonly lossAllowed: boolean;
  readonly faults: ReadonlySet<FaultKind>;
  /** Those of them that the seed begins over and over, as they seldom find their moment. */
  readonly favourites: readonly FaultKind[];
  readonly theme?: Theme | undefined;
  /** Mean time between two faults, ms. */
  readonly faultIntervalMs: number;
  /** Most faults that last at one time. */
  readonly faultsMax: number;
  readonly safetyMs: number;
  readonly latencyMaxMs: number;
  readonly systemBufferBytes: number;
  readonly partialReads: number;
  /**
   * What brokers keep of the ends of their logs, in bytes; undefined for as much as they like. With little, followers and
   * consumers read files, also those of a leader that has not restarted.
   */
  readonly tailCacheBytes: number | undefined;
  /** Copies of the nodes' machines run beside them: see `copied-machines.ts`. */
  readonly hasCopies?: boolean;
  /** `ulimit -n` of each node; undefined for no limit. */
  readonly descriptorLimit?: number | undefined;
  /** The level of the feature `transaction.version`. */
  readonly transactionVersion: 0 | 1 | 2;
  /** The brokers have a tier, and the topics of the workload use it: see `tier/`. */
  readonly isTiered?: boolean;
  /** The fault `rot` is that of `scattered-rot.ts`. No records are deleted, and no replicas reassigned. */
  readonly isRotScattered?: boolean;
  /** The cluster replaces lost replicas, and has only a few plain clients: see `replacement/`. */
  readonly isReplacing?: boolean;
  /** Only routine events happen, and the cluster must end up tidy: see `routine/`. */
  readonly isRoutine?: boolean;
  /** The second number in the addresses of its machines. Default: 0. */
  readonly subnet?: number;
  /** Keys of server.properties that all nodes share. */
  readonly properties: ReadonlyMap<string, string>;
  /** By node id: how its file differs from `properties`. */
  readonly nodeProperties?: ReadonlyMap<number, OwnProperties> | undefined;
}

/** Draws the options of a seed. */
export function drawOptions(random: SimRandom): WorldOptions {
  const nodes = drawNodes(random);
  const brokers = nodes.filter(node => node.isBroker).length;
  const replicationFactor = random.chance(0.7) ? Math.min(3, brokers) : random.between(1, brokers);
  const minInsyncReplicas = random.chance(0.7)
    ? Math.max(1, replicationFactor - 1)
    : random.between(1, replicationFactor);
  const durability = random.chance(0.65) ? 'fsync' : 'page-cache';
  const uncleanElection = random.chance(0.08);
  const beyond = random.chance(0.1);
  const lossAllowed = uncleanElection || beyond;
  const drawn: Omit<WorldOptions, 'favourites' | 'transactionVersion'> = {
    nodes,
    quorum: random.chance(0.5) ? 'static' : 'dynamic',
    replicationFactor,
    minInsyncReplicas,
    durability,
    journalLimits: drawJournalLimits(random.fork('journal')),
    segmentBytes: Math.round(random.scaled(1024, 64 * 1024)),
    uncleanElection,
    lossAllowed,
    faults: new Set(FAULTS.filter(() => random.chance(2 / 3))),
    faultIntervalMs: random.scaled(80, 1_200),
    faultsMax: random.pick([1, 2, 3]),
    safetyMs: random.between(4_000, 15_000),
    latencyMaxMs: random.scaled(0.5, 30),
    systemBufferBytes: Math.round(random.scaled(1024, 256 * 1024)),
    partialReads: random.pick([0, 0.1, 0.5]),
    properties: drawProperties(random, {
      brokers,
      replicationFactor,
      minInsyncReplicas,
      durability,
      uncleanElection,
    }),
    tailCacheBytes: random.chance(1 / 3) ? random.pick([0, 6_000]) : undefined,
  };
  const favourites = drawFavourites(random, drawn);
  const properties = new Map(drawn.properties);
  properties.set('log.cleaner.backoff.ms', String(Math.round(random.scaled(20, 2_000))));
  for (const [key, value] of drawTransactionProperties(random, drawn)) properties.set(key, value);
  const transactionVersion = random.pick([0, 1, 2, 2, 2] as const);
  // Such a seed has a topic whose retention changes: see `sim-retention-admin.ts`.
  if (random.chance(1 / 3))
    properties.set('log.retention.check.interval.ms', String(Math.round(random.scaled(50, 1_000))));
  if (random.chance(0.5))
    properties.set('request.timeout.ms', String(Math.round(random.scaled(1_000, 5_000))));
  const theme = drawTheme(random, drawn);
  if (theme === 'longAbsence') properties.set('log.cleaner.backoff.ms', '300');
  if (theme === 'longAbsence' || random.chance(0.7))
    properties.set('healing.resync.wait.ms', String(random.pick([0, 300, 1_000])));
  const faults = new Set([...drawn.faults, ...favourites]);
  if (theme !== undefined) faults.add(theme);
  // A reader could not tell a corrupt batch from one that was rewritten on its way.
  const isRewritten = theme === 'rewrittenLog';
  if (isRewritten) faults.delete('rot');
  // A follower that gets one small batch with each fetch never catches up with a crowd, or over a slow network.
  const fetchBytes = theme === 'crowd' ? 1_000 : Math.round(FETCH_BYTES_PER_LATENCY_MS * drawn.latencyMaxMs);
  if (Number(properties.get('replica.fetch.max.bytes')) < fetchBytes)
    properties.set('replica.fetch.max.bytes', String(fetchBytes));
  const nodeProperties = drawNodeProperties(random, nodes, properties);
  const descriptorLimit = theme === 'crowd' || random.chance(0.1) ? random.between(320, 512) : undefined;
  // Half of the seeds hand over within their faults. A quarter never does, as with Apache Kafka's controller.
  if (drawn.replicationFactor > 1 && random.chance(0.5)) {
    properties.set('healing.handover.timeout.ms', String(Math.round(random.scaled(600, 2_500))));
    properties.set('healing.handover.recovery.ms', String(Math.round(random.scaled(100, 5_000))));
    faults.add('sickBroker');
    favourites.push('sickBroker');
  } else if (random.chance(0.5)) properties.set('healing.handover.enable', 'false');
  // With the default times, an election of last resort waits until the faults have ended.
  if (random.chance(0.7)) {
    properties.set('healing.election.wait.ms', String(Math.round(random.scaled(100, 2_000))));
    properties.set('healing.election.loss.wait.ms', '4000');
  } else if (random.chance(0.3)) properties.set('healing.election.enable', 'false');
  return {
    ...drawn,
    descriptorLimit,
    properties,
    nodeProperties,
    favourites,
    theme,
    transactionVersion,
    faults,
    safetyMs: Math.max(drawn.safetyMs, theme === undefined ? 0 : THEME_SAFETY_MS),
    ...(isRewritten && FOR_REWRITTEN_LOG),
  };
}

/** Gives scattered rot to a `share` of the seeds whose clusters promise to survive it. */
export function withScatteredRot(options: WorldOptions, random: SimRandom, share = 0.4): WorldOptions {
  const { lossAllowed, replicationFactor, minInsyncReplicas, faults, properties } = options;
  if (lossAllowed || replicationFactor < 3 || minInsyncReplicas < 2 || !random.chance(share)) return options;
  return {
    ...options,
    isRotScattered: true,
    faults: new Set([...faults, 'rot']),
    properties: new Map([...properties, ['healing.scrub.interval.ms', '1000']]),
  };
}

function drawTheme(
  random: SimRandom,
  {
    nodes,
    replicationFactor,
    minInsyncReplicas,
    uncleanElection,
  }: Pick<WorldOptions, 'nodes' | 'replicationFactor' | 'minInsyncReplicas' | 'uncleanElection'>,
): Theme | undefined {
  // A broker that is the only voter cannot be deposed.
  const voters = nodes.filter(node => node.isController);
  const canDepose = voters.length > 1 || !voters[0]!.isBroker;
  if (uncleanElection && replicationFactor > 1 && canDepose) return 'rewrittenLog';
  if (random.chance(0.4)) return undefined;
  const themes: Theme[] = ['crowd', 'busyDisk'];
  if (nodes.filter(node => node.isBroker).length > 1) themes.push('lateRequest', 'abandonedMarker');
  if (replicationFactor > 1) themes.push('abandonedMarker', 'unheardCoordinator');
  if (replicationFactor > minInsyncReplicas) themes.push('longAbsence', 'longAbsence');
  return random.pick(themes);
}

/** Whether the seed has this theme, and its scenario can happen. */
export function hasTheme({ theme, faults }: Pick<WorldOptions, 'theme' | 'faults'>, wanted: Theme): boolean {
  return theme === wanted && faults.has(wanted);
}

/** Kinds that seldom find their moment, where the cluster is large enough for them. */
function drawFavourites(
  random: SimRandom,
  {
    nodes,
    replicationFactor,
    minInsyncReplicas,
    lossAllowed,
  }: Omit<WorldOptions, 'favourites' | 'transactionVersion'>,
): FaultKind[] {
  const kinds: FaultKind[] = [];
  if (nodes.filter(node => node.isController).length >= 3)
    kinds.push(random.pick(['laggingVoter', 'splitVote', 'crashAfterVote'] as const));
  if (nodes.filter(node => node.isBroker).length >= 2 && random.chance(0.5)) kinds.push('lateMarker');
  if (replicationFactor < 3) return kinds;
  kinds.push(random.pick(['heldProposal', 'lateProposal'] as const));
  // The first takes away what a member has: the cluster promises to survive that with two in sync only.
  const takes = minInsyncReplicas < 2 || lossAllowed ? (['rot'] as const) : (['earlierLife', 'rot'] as const);
  kinds.push(random.pick<FaultKind>(takes));
  return kinds;
}

function drawNodes(random: SimRandom): NodeOptions[] {
  const separate = random.chance(0.35);
  const brokers = random.pick(separate ? [1, 2, 3, 3, 4] : [1, 2, 3, 3, 3, 4, 5]);
  const controllers = separate ? random.pick([1, 3, 3]) : random.pick([1, 3, 3, 5].filter(n => n <= brokers));
  const count = separate ? brokers + controllers : brokers;
  const racks = random.chance(0.3);
  return Array.from({ length: count }, (_, index): NodeOptions => {
    const isController = separate ? index >= brokers : index < controllers;
    const logDirs = random.chance(0.25) ? ['/disk1', '/disk2'] : ['/disk1'];
    return {
      id: index + 1,
      isBroker: index < brokers,
      isController,
      logDirs,
      metadataLogDir: random.chance(0.2) ? '/metadata' : logDirs[0]!,
      rack: racks ? `rack-${index % 2}` : undefined,
      clockRate: random.chance(0.5) ? 1 : 1 + (random.next() - 0.5) * 0.04,
      wallOffsetMs: random.chance(0.5) ? 0 : random.between(-60_000, 60_000),
    };
  });
}

interface Sizes {
  readonly brokers: number;
  readonly replicationFactor: number;
  readonly minInsyncReplicas: number;
  readonly durability: string;
  readonly uncleanElection: boolean;
}

function drawProperties(random: SimRandom, sizes: Sizes): ReadonlyMap<string, string> {
  const properties = new Map<string, string>();
  const set = (key: string, value: string | number | boolean): void => {
    properties.set(key, String(typeof value === 'number' ? Math.round(value) : value));
  };
  const sometimes = (key: string, value: string | number | boolean): void => {
    if (random.chance(0.6)) set(key, value);
  };
  const fetchTimeoutMs = random.scaled(800, 2_500);
  set('controller.quorum.fetch.timeout.ms', fetchTimeoutMs);
  set('controller.quorum.election.timeout.ms', random.scaled(200, 1_000));
  set('controller.quorum.election.backoff.max.ms', random.scaled(50, 1_000));
  set('controller.quorum.request.timeout.ms', random.scaled(300, 2_000));
  sometimes('controller.quorum.append.linger.ms', random.pick([0, 5, 25]));
  sometimes('metadata.log.max.record.bytes.between.snapshots', random.scaled(500, 20_000));
  sometimes('metadata.log.max.snapshot.interval.ms', random.scaled(500, 10_000));
  sometimes('internal.metadata.log.segment.bytes', random.scaled(8_192, 32_768));
  sometimes('metadata.max.retention.bytes', random.scaled(1_024, 65_536));
  sometimes('metadata.max.idle.interval.ms', random.scaled(50, 500));

  const sessionTimeoutMs = random.scaled(800, 6_000);
  set('broker.session.timeout.ms', sessionTimeoutMs);
  set('broker.heartbeat.interval.ms', Math.floor(sessionTimeoutMs / random.between(3, 6)));
  set('min.insync.replicas', sizes.minInsyncReplicas);
  set('default.replication.factor', sizes.replicationFactor);
  set('unclean.leader.election.enable', sizes.uncleanElection);
  set('log.durability', sizes.durability);
  // Only the topic of the pipelining client is asked for in a way that creates it.
  set('auto.create.topics.enable', true);
  set('num.partitions', ON_DEMAND_PARTITIONS);
  const lagMs = random.scaled(500, 5_000);
  set('replica.lag.time.max.ms', lagMs);
  set('replica.fetch.wait.max.ms', Math.min(lagMs / 2, random.scaled(20, 500)));
  set('replica.fetch.backoff.ms', random.scaled(20, 500));
  set('replica.socket.timeout.ms', random.scaled(1_000, 5_000));
  sometimes('replica.fetch.max.bytes', random.scaled(100, 100_000));
  sometimes('replica.fetch.response.max.bytes', random.scaled(500, 100_000));
  sometimes('num.replica.fetchers', random.between(1, 3));
  sometimes('max.incremental.fetch.session.cache.slots', random.pick([0, 1, 2, 1000]));
  sometimes('replica.high.watermark.checkpoint.interval.ms', random.scaled(100, 5_000));
  sometimes('log.flush.offset.checkpoint.interval.ms', random.scaled(100, 10_000));
  sometimes('log.index.interval.bytes', random.scaled(16, 4_096));
  sometimes('log.flush.interval.messages', random.between(1, 100));
  sometimes('leader.imbalance.check.interval.seconds', random.between(1, 5));
  set('auto.leader.rebalance.enable', random.chance(0.5));
  set('offsets.topic.num.partitions', random.between(1, 3));
  set('offsets.topic.replication.factor', sizes.replicationFactor);
  set('group.initial.rebalance.delay.ms', 0);
  set('group.min.session.timeout.ms', SESSION_MS);
  set('group.consumer.min.session.timeout.ms', SESSION_MS);
  set('group.consumer.session.timeout.ms', SESSION_MS);
  set('group.consumer.min.heartbeat.interval.ms', 300);
  set('group.consumer.heartbeat.interval.ms', 300);
  set('group.consumer.assignment.interval.ms', 100);
  set('share.coordinator.state.topic.num.partitions', 2);
  set('share.coordinator.state.topic.replication.factor', sizes.replicationFactor);
  set('share.coordinator.state.topic.min.isr', sizes.minInsyncReplicas);
  set('group.share.min.record.lock.duration.ms', 1_000);
  set('group.share.min.session.timeout.ms', 3_000);
  set('group.share.session.timeout.ms', 3_000);
  set('group.share.min.heartbeat.interval.ms', 300);
  set('group.share.heartbeat.interval.ms', 300);
  set('group.share.assignment.interval.ms', 100);
  set('group.share.initialize.retry.interval.ms', 500);
  return properties;
}

/** A coordinator that is small, and looks often for what has taken too long. */
function drawTransactionProperties(
  random: SimRandom,
  { replicationFactor, minInsyncReplicas }: Pick<WorldOptions, 'replicationFactor' | 'minInsyncReplicas'>,
): [key: string, value: string][] {
  const ms = (low: number, high: number): number => Math.round(random.scaled(low, high));
  const drawn: [string, number][] = [
    ['transaction.state.log.num.partitions', random.between(1, 3)],
    ['transaction.state.log.replication.factor', replicationFactor],
    ['transaction.state.log.min.isr', minInsyncReplicas],
    ['transaction.abort.timed.out.transaction.cleanup.interval.ms', ms(50, 2_000)],
    ['transaction.remove.expired.transaction.cleanup.interval.ms', ms(200, 5_000)],
    // By default ids outlive any run.
    ['transactional.id.expiration.ms', random.pick([2_000, 604_800_000, 604_800_000])],
    ['add.partitions.to.txn.retry.backoff.max.ms', random.pick([0, 100])],
  ];
  return drawn.map(([key, value]) => [key, String(value)]);
}

/** One line that says what a seed drew. */
export function describeOptions(options: WorldOptions): string {
  const nodes = options.nodes
    .map(({ id, isBroker, isController }) => `${id}${isBroker ? 'b' : ''}${isController ? 'c' : ''}`)
    .join(' ');
  return (
    `nodes ${nodes}, ${options.quorum} quorum, RF ${options.replicationFactor}, min ISR ` +
    `${options.minInsyncReplicas}, ${options.durability}${options.uncleanElection ? ', unclean elections' : ''}` +
    `${options.lossAllowed ? ', loss allowed' : ''}${options.isTiered ? ', tiered' : ''}, ` +
    `${options.isRotScattered ? 'scattered rot, ' : ''}` +
    `${options.theme === undefined ? '' : `theme ${options.theme}, `}transaction.version ${options.transactionVersion}, faults ${[...options.faults].join(' ')}`
  );
}
