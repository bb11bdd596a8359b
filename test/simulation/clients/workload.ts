import type { Offset } from '../../../src/common/base/int64.ts';
import { add64 } from '../../../src/common/base/int64.ts';
import { GROUP_WRITER, GROUPED_TOPICS, groupStates } from '../checkers/consumer-groups.ts';
import type { FinalState } from '../checkers/final-state.ts';
import { History, type PartitionKey, partitionKey } from '../checkers/history.ts';
import { checkAll } from '../checkers/index.ts';
import { PIPELINED_TOPIC } from '../checkers/pipelined-reads.ts';
import { Probe } from '../checkers/probe.ts';
import { readFinalState } from '../checkers/read-final-state.ts';
import { watchReplacements } from '../checkers/replacement-probe.ts';
import { RetentionProbe } from '../checkers/retention-probe.ts';
import { SHARED_TOPIC, SHARE_WRITER, shareStates } from '../checkers/share-groups.ts';
import { transactionStates } from '../checkers/transactions.ts';
import { checkLookups, checkRecovery, type Rest, takeRest } from '../checkers/recovery.ts';
import { replacementSwarm } from '../replacement/replacement-options.ts';
import type {
  History as SimHistory,
  SimClient,
  Violation,
  Workload,
  WorldView,
} from '../simulation-types.ts';
import { PASSING_TOPIC, SimTierAdmin, TierPlan } from '../tier/tier-plan.ts';
import { TierProbe } from '../tier/tier-probe.ts';
import type { World } from '../world.ts';
import { type FaultKind, hasTheme } from '../world-options.ts';
import { absenceClients, drawAbsence } from './absence-plan.ts';
import { BUSY_TOPIC, SimColdReader, SimFlooder } from './busy-clients.ts';
import { ClusterClient } from './cluster-client.ts';
import { drawConsumerGroup, type GroupPlan } from './group-plan.ts';
import { drawShareGroup, type SharePlan } from './share-plan.ts';
import { type AdminSettings, SimAdmin } from './sim-admin.ts';
import { BULKY_TOPIC, SimBulkClient } from './sim-bulk-client.ts';
import { SimConsumer } from './sim-consumer.ts';
import { SimClassicMember } from './sim-classic-member.ts';
import { SimConsumerMember } from './sim-consumer-member.ts';
import { SimFeatureAdmin } from './sim-feature-admin.ts';
import { SimGroupAdmin } from './sim-group-admin.ts';
import { drawKeyedWriter, SimKeyedWriter } from './sim-keyed-writer.ts';
import { drawLogAdmin, SimLogAdmin } from './sim-log-admin.ts';
import { SimOperator } from './sim-operator.ts';
import { SimPipeliner } from './sim-pipeliner.ts';
import { SimProducer } from './sim-producer.ts';
import { drawRetention, type RetentionPlan, SimRetentionAdmin } from './sim-retention-admin.ts';
import { SimShareAdmin } from './sim-share-admin.ts';
import { SimShareConsumer } from './sim-share-consumer.ts';
import { SimTransactionalProducer } from './sim-transactional-producer.ts';
import { SimTransactionalReader } from './sim-transactional-reader.ts';
import { drawSwarm, finalConsumer, type Swarm } from './swarm.ts';
import { drawTransactions, type TransactionPlan } from './transaction-plan.ts';

/** By these, bytes that a system has taken for sending arrive when their sender has long given up the connection. */
const HOLDING_BYTES: readonly FaultKind[] = [
  'isolate',
  'lateBytes',
  'lateRequest',
  'oneWay',
  'pause',
  'split',
  'stall',
];

/** Whether a broker may serve what its disk has corrupted. */
const meetsCorruption = ({ options }: WorldView): boolean => options.faults.has('rot');

/** Whether the seed has only a few slow clients. */
const isSmall = ({ options }: WorldView): boolean =>
  options.isReplacing === true || options.isRoutine === true || options.hasCopies === true;

/** Makes a client by its name, of the data topics if no others are named. */
type ClientMaker = (name: string, topics?: readonly string[]) => ClusterClient;

/** The clients of a seed, the probe that looks at the cluster while they work, and the checkers for the end. */
export function createWorkload(world: World): Workload {
  const history = new History(() => world.nowMs);
  const racks = world.options.nodes.flatMap(({ rack }) => (rack === undefined ? [] : [rack]));
  const { minInsyncReplicas, segmentBytes } = world.options;
  const bounds = { minInsyncReplicas, segmentBytes, racks };
  const tier =
    world.options.isTiered === true ? new TierPlan(world.randomFor('tier'), world.options) : undefined;
  const drawn = drawSwarm(world.randomFor('swarm'), bounds);
  const swarm = tier?.swarm(drawn) ?? (isSmall(world) ? replacementSwarm(drawn) : drawn);
  const probe = new Probe(world, history);
  const tierProbe = tier && new TierProbe(world, history);
  /** The remote batches of a tiered log count as a part of each replica. */
  const whole = <State extends Rest | FinalState>(state: State): State =>
    tierProbe === undefined ? state : { ...state, replicas: tierProbe.withRemoteParts(state.replicas) };
  const dataTopics = swarm.dataTopics.map(({ topic }) => topic);
  const makeClient: ClientMaker = (name, topics = dataTopics) =>
    new ClusterClient(
      {
        name,
        runtime: world.runtimeFor(name),
        random: world.randomFor(name),
        bootstrap: world.bootstrap(),
        requestTimeoutMs: swarm.requestTimeoutMs,
        metadataMaxAgeMs: swarm.metadataMaxAgeMs,
        onProtocolError: text => history.record(name, { kind: 'protocolError', text }),
      },
      topics,
    );
  const clients = makeClients(world, swarm, history, makeClient, tier);
  let before: Rest | undefined;
  const check = (_history: SimHistory, at: WorldView): Violation[] => {
    probe.look();
    const { lossAllowed, uncleanElection, faults } = at.options;
    const end = whole(readFinalState(at));
    for (const state of transactionStates(end)) at.sometimes(state);
    for (const state of [...groupStates(history), ...shareStates(history)]) at.sometimes(state);
    const voters = at.options.nodes.filter(({ isController }) => isController);
    const violations: Violation[] = checkAll(history, end, {
      lossAllowed,
      uncleanElections: uncleanElection,
      atRest: true,
      replicationFactor: at.options.replicationFactor,
      unconfirmedReads: voters.length <= 2 && voters.some(({ isBroker }) => isBroker),
      lateBytes: HOLDING_BYTES.some(fault => faults.has(fault)),
    });
    if (before !== undefined && !lossAllowed && !uncleanElection)
      violations.push(...checkRecovery(tierProbe?.withoutDeleted(before) ?? before, whole(takeRest(at))));
    return [...violations, ...checkLookups(at)];
  };
  world.onPeriod(COMPACTION_LOOK_MS, () => lookForCompaction(world));
  watchReplacements(world);
  const beforeLastRestart = (): void => {
    before = whole(takeRest(world));
  };
  const lack = (): string | undefined => unfinishedMove(world) ?? tierProbe?.lack();
  return { history, clients, checkers: [check], beforeLastRestart, lack };
}

/** A move between log directories must end. It may wait for a disk that was slow, and its end changes a log's files. */
function unfinishedMove({ nodes }: WorldView): string | undefined {
  for (const { disk, process } of nodes) {
    const path = disk.paths().find(each => each.includes('-future/'));
    if (path !== undefined) return `a replica of ${process.name} still moves to ${path}`;
  }
  return undefined;
}

const COMPACTION_LOOK_MS = 500;
/** Routine seeds are long, so their transactions come slowly. */
const ROUTINE_THINK_MS = 200;
/** The reader of transactions is slow in a tiered seed, so that the records have left the disks when it comes. */
const TIERED_READER_THINK_MS = 1_500;

/** Counts the states that only logs know: those of compaction. */
function lookForCompaction(world: WorldView): void {
  for (const { server } of world.nodes) {
    for (const { log } of server?.services?.replicaManager.partitions() ?? []) {
      if ((log?.compaction.cleanerCheckpoint ?? 0) > 0) world.sometimes('a log was compacted');
    }
  }
}

/** The topics beside the data topics, with their clients. A tiered seed has fewer. */
function drawPlans(world: WorldView, tier: TierPlan | undefined) {
  const { options } = world;
  const transactions = drawTransactions(world.randomFor('transactions'), options);
  const sharing = drawShareGroup(world.randomFor('share group'), options);
  if (options.isReplacing === true) return {};
  if (tier !== undefined) {
    return {
      keyed: tier.writer,
      transactions: transactions && tier.transactions(transactions),
      sharing: sharing && tier.sharing(sharing),
    };
  }
  const absence = drawAbsence(world.randomFor('absence'), options);
  if (options.isRoutine === true || options.hasCopies === true) {
    const producers = transactions?.producers.map(each => ({ ...each, thinkMs: ROUTINE_THINK_MS })) ?? [];
    return { absence, keyed: absence?.keyed, transactions: transactions && { ...transactions, producers } };
  }
  return {
    absence,
    keyed: absence?.keyed ?? drawKeyedWriter(world.randomFor('compacted'), options),
    transactions,
    sharing,
    group: drawConsumerGroup(world.randomFor('consumer group'), options),
    retention: drawRetention(world.randomFor('retention'), options),
  };
}

function makeClients(
  world: World,
  swarm: Swarm,
  history: History,
  makeClient: ClientMaker,
  tier: TierPlan | undefined,
): SimClient[] {
  const { keyed, transactions, sharing, group, retention, absence } = drawPlans(world, tier);
  const admins: AdminSettings = {
    dataTopics: swarm.dataTopics,
    otherTopics: [
      keyed?.plan.topic === PASSING_TOPIC ? undefined : keyed?.plan,
      transactions?.topic,
      sharing?.writer.plan,
      group?.writer.plan,
      retention?.writer.plan,
      absence?.changelog,
    ].filter(plan => plan !== undefined),
    shortLived: swarm.shortLived,
    replicationFactor: world.options.replicationFactor,
    thinkMs: swarm.adminThinkMs,
    reassigns: swarm.reassigns && world.options.isRotScattered !== true,
    elects: swarm.elects,
    altersConfigs: swarm.altersConfigs,
  };
  const writers: SimClient[] = [];
  for (let i = 1; i <= swarm.admins; i++) {
    writers.push(new SimAdmin(makeClient(`admin-${i}`), admins, history, i === 1));
  }
  swarm.producers.forEach((settings, index) => {
    writers.push(new SimProducer(makeClient(`producer-${index + 1}`), settings, history));
  });
  if (keyed !== undefined)
    writers.push(new SimKeyedWriter(makeClient('keyed', [keyed.plan.topic]), keyed, history));
  if (keyed?.plan.topic === PASSING_TOPIC) {
    const settings = { plan: keyed.plan, replicationFactor: admins.replicationFactor, thinkMs: 2_000 };
    writers.push(new SimTierAdmin(makeClient('tier-admin', []), settings, history));
  }
  if (retention !== undefined) writers.push(...retentionClients(world, retention, history, makeClient));
  const dataTopics = swarm.dataTopics.map(({ topic }) => topic);
  // The checkers of data topics expect deleted records to stay on disk until the end: no retention check may run.
  const mayDelete = retention === undefined && world.options.isRotScattered !== true;
  const logAdmin = drawLogAdmin(world.randomFor('log admin'), dataTopics, world.options.nodes, mayDelete);
  if (logAdmin !== undefined) writers.push(new SimLogAdmin(makeClient('log-admin'), logAdmin, history));
  const consumers = swarm.consumers.map(
    (settings, index) => new SimConsumer(makeClient(`consumer-${index + 1}`), settings, history),
  );
  const mayLose = world.options.lossAllowed || world.options.uncleanElection;
  const last = new FinalReader(
    new SimConsumer(makeClient('final-reader'), finalConsumer(dataTopics), history),
    writers,
    () => (mayLose ? new Map() : acknowledgedEnds(history)),
  );
  // Where nothing may be lost, nothing may need a decision either.
  const operators = world.options.lossAllowed ? [new SimOperator(makeClient('operator'), world)] : [];
  const transactional =
    transactions === undefined ? [] : transactionalClients(world, transactions, history, makeClient);
  const shared = sharing === undefined ? [] : shareClients(world, sharing, history, makeClient);
  const grouped = group === undefined ? [] : groupClients(group, history, makeClient);
  const special = tier === undefined && !isSmall(world) ? specialClients(world, history, makeClient) : [];
  return [
    ...last.writers,
    ...transactional,
    ...shared,
    ...grouped,
    ...special,
    ...(absence === undefined ? [] : absenceClients(world, absence, makeClient)),
    ...consumers,
    last,
    ...operators,
  ];
}

/** The client that pipelines, in about half of the seeds, and the clients of the seed's theme. They create their own topics. */
function specialClients(world: World, history: History, makeClient: ClientMaker): SimClient[] {
  const clients: SimClient[] = [];
  if (world.randomFor('pipelining').chance(0.4) || hasTheme(world.options, 'unheardCoordinator'))
    clients.push(new SimPipeliner(makeClient('pipeliner', [PIPELINED_TOPIC]), { thinkMs: 100 }, history));
  if (hasTheme(world.options, 'busyDisk')) {
    const settings = { thinkMs: 50, world };
    clients.push(
      new SimFlooder(makeClient('flooder', [BUSY_TOPIC]), settings, history),
      new SimColdReader(makeClient('cold-reader', [BUSY_TOPIC]), settings, history),
    );
  }
  if (hasTheme(world.options, 'rewrittenLog'))
    clients.push(new SimBulkClient(makeClient('bulk', [BULKY_TOPIC]), { thinkMs: 30, world }, history));
  return clients;
}

/** A writer, and an admin who changes the retention of its topic. A probe watches the logs of that topic. */
function retentionClients(
  world: WorldView,
  { writer, admin }: RetentionPlan,
  history: History,
  makeClient: ClientMaker,
): SimClient[] {
  const { topic, partitions } = writer.plan;
  new RetentionProbe(world, partitions);
  return [
    new SimKeyedWriter(makeClient('retained-writer', [topic]), writer, history),
    new SimRetentionAdmin(makeClient('retention-admin', []), admin, history),
  ];
}

/** A writer, an admin who adds partitions and a topic, and the members of the consumer group that reads them. */
function groupClients(
  { writer, admin, members }: GroupPlan,
  history: History,
  makeClient: ClientMaker,
): SimClient[] {
  const client = (name: string): ClusterClient => makeClient(name, GROUPED_TOPICS);
  const writing = new Awaited(new SimKeyedWriter(client(GROUP_WRITER), writer, history));
  const readers = members.map((settings, index) => {
    const Member = settings.protocol === 'classic' ? SimClassicMember : SimConsumerMember;
    return new Member(client(`member-${index + 1}`), settings, history, writing.whenStopped);
  });
  return [writing, new SimGroupAdmin(client('group-admin'), admin, history), ...readers];
}

/** Who writes keyed records, and the members of the share group that divide them. */
function shareClients(
  world: WorldView,
  { writer, admin, members }: SharePlan,
  history: History,
  makeClient: ClientMaker,
): SimClient[] {
  const topics = [SHARED_TOPIC];
  const keyed = new Awaited(new SimKeyedWriter(makeClient(SHARE_WRITER, topics), writer, history));
  const admins = new SimShareAdmin(makeClient('share-admin', topics), admin, history);
  const options = {
    whenConfigured: admins.whenConfigured,
    whenWritten: keyed.whenStopped,
    leadershipOf: (broker: number, partition: PartitionKey) => leadershipOf(world, broker, partition),
  };
  const consumers = members.map(
    (settings, index) =>
      new SimShareConsumer(makeClient(`sharer-${index + 1}`, topics), settings, history, options),
  );
  return [keyed, admins, ...consumers];
}

/** The life of a broker's process, and the epoch in which it leads the partition. */
function leadershipOf(world: WorldView, broker: number, partition: PartitionKey): string {
  const { process, server } = world.node(broker);
  const led = [...(server?.services?.replicaManager.partitions() ?? [])].find(
    ({ topicId, topicPartition }) => partitionKey(topicId, topicPartition.partition) === partition,
  );
  return `${process.incarnation} ${led?.isLeader === true ? led.leaderEpoch : 'follows'}`;
}

/** Who writes in transactions, and who reads what they commit. */
function transactionalClients(
  world: WorldView,
  { topic: { topic }, producers, featureAdmin }: TransactionPlan,
  history: History,
  makeClient: ClientMaker,
): SimClient[] {
  const sometimes = (state: string): void => world.sometimes(state);
  const writers = producers.map((settings, index) => {
    const cluster = makeClient(`transactional-${index + 1}`, [topic]);
    return new Awaited(new SimTransactionalProducer(cluster, settings, history, sometimes));
  });
  const reader = new SimTransactionalReader(
    makeClient('transactional-reader', [topic]),
    {
      topic,
      thinkMs: world.options.isTiered === true ? TIERED_READER_THINK_MS : 20,
      mayLose: producers.some(({ mayLose }) => mayLose),
      meetsCorruption: meetsCorruption(world),
    },
    history,
    Promise.all(writers.map(({ whenStopped }) => whenStopped)),
  );
  if (featureAdmin === undefined) return [...writers, reader];
  const admin = new SimFeatureAdmin(makeClient('feature-admin', []), featureAdmin, history, sometimes);
  return [...writers, reader, admin];
}

/** The offsets after the last record of each partition that was acknowledged with acks=all. */
export function acknowledgedEnds(history: History): Map<PartitionKey, Offset> {
  const sends = new Map([...history.of('send')].map(send => [send.op, send]));
  const ends = new Map<PartitionKey, Offset>();
  for (const { op, offset } of history.of('sent')) {
    const send = sends.get(op);
    if (send === undefined || send.acks !== -1 || offset < 0) continue;
    const end = add64(offset, send.values.length);
    if (end > (ends.get(send.partition) ?? -1)) ends.set(send.partition, end);
  }
  return ends;
}

/** A client that others wait for. */
class Awaited implements SimClient {
  readonly name: string;
  readonly whenStopped: Promise<void>;
  private readonly client: SimClient;
  private resolve: () => void = () => {};

  constructor(client: SimClient) {
    this.name = client.name;
    this.client = client;
    this.whenStopped = new Promise(resolve => {
      this.resolve = resolve;
    });
  }

  start(): void {
    this.client.start();
  }

  async stop(): Promise<void> {
    await this.client.stop();
    this.resolve();
  }
}

/** Reads everything from the beginning, once nobody writes any more. It is done when all that was acknowledged is read. */
class FinalReader implements SimClient {
  readonly name: string;
  readonly writers: readonly Awaited[];
  private readonly reader: SimConsumer;
  private readonly goal: () => ReadonlyMap<PartitionKey, Offset>;

  constructor(
    reader: SimConsumer,
    writers: readonly SimClient[],
    goal: () => ReadonlyMap<PartitionKey, Offset>,
  ) {
    this.name = reader.name;
    this.reader = reader;
    this.writers = writers.map(writer => new Awaited(writer));
    this.goal = goal;
  }

  /** It reads at the end only. */
  start(): void {}

  async stop(): Promise<void> {
    await Promise.all(this.writers.map(({ whenStopped }) => whenStopped));
    this.reader.start();
    await this.reader.readTo(this.goal());
  }
}
