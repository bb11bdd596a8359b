import {
  machineOf,
  unknownMachinesNote,
  withMachines,
} from '../../../../common/client/admin/broker-machines.ts';
import { ReplicaPlacer } from '../../../../broker/controller/partitions/replica-placer.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import {
  alterReassignments,
  listReassignments,
  type Reassignment,
  targetOf,
} from '../../../../common/client/admin/reassignments.ts';
import {
  clearBrokerThrottles,
  clearTopicThrottles,
  moveOf,
  type PartitionMove,
  throttleDirectories,
  throttleMoves,
} from '../../../../common/client/admin/replication-throttles.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { printLines } from '../../frame/output.ts';
import {
  comparePartitions,
  partitionKey,
  type TopicPartition,
} from '../../../../common/client/cluster/topic-partition.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { NODE_OPTIONS, nodeConnectionOf } from '../common/common-options.ts';
import { joinedLines } from '../common/java-text.ts';
import { exceptionText, kafkaTool, reasonOf } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, UsageError } from '../common/option-parser.ts';
import { readList, stringField } from '../common/partitions-file.ts';
import {
  checkPlan,
  type PartitionPlan,
  readReassignment,
  type ReassignmentPlan,
  reassignmentText,
} from './reassignment-file.ts';
import { findMoves, moveLine, startMoves } from './replica-moves.ts';

const OPTIONS = {
  ...NODE_OPTIONS,
  generate: { describe: 'Propose where the partitions of topics could be. Nothing is moved.' },
  execute: { describe: 'Begin to move partitions to where the file says.' },
  verify: { describe: 'Say how far that is, and take limits away when it is done.' },
  cancel: { describe: 'Stop moving the partitions of the file.' },
  list: { describe: 'List the partitions that are being moved.' },
  'reassignment-json-file': {
    argument: 'file',
    describe:
      '{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2], "log_dirs": ["any", "/path"]}]}; ' +
      'log_dirs may be left out.',
  },
  'topics-to-move-json-file': {
    argument: 'file',
    describe: 'With --generate: {"version": 1, "topics": [{"topic": "t"}, ...]}.',
  },
  'broker-list': { argument: 'ids', describe: 'With --generate: the brokers to use, with commas between.' },
  'disable-rack-aware': { describe: 'With --generate: do not look at racks.' },
  throttle: { argument: 'bytes', describe: 'What a broker sends and receives for it at most, a second.' },
  'replica-alter-log-dirs-throttle': {
    argument: 'bytes',
    describe: 'What a broker copies between its directories at most, a second.',
  },
  timeout: {
    argument: 'ms',
    describe: 'How long moves between directories may take to begin. Default: 10000.',
  },
  additional: { describe: 'With --execute: although other partitions are being moved.' },
  'preserve-throttles': { describe: 'With --verify and --cancel: leave limits as they are.' },
  'disallow-replication-factor-change': {
    describe: 'With --execute: refuse partitions that would get more or fewer replicas.',
  },
} as const;

type Name = keyof typeof OPTIONS;
type Options = ParsedOptions<Name>;
const ACTIONS = ['generate', 'execute', 'verify', 'cancel', 'list'] as const;
type Action = (typeof ACTIONS)[number];

const REQUIRED: Readonly<Record<Action, readonly Name[]>> = {
  generate: ['topics-to-move-json-file', 'broker-list'],
  execute: ['reassignment-json-file'],
  verify: ['reassignment-json-file'],
  cancel: ['reassignment-json-file'],
  list: [],
};
const PERMITTED: Readonly<Record<Action, readonly Name[]>> = {
  generate: ['disable-rack-aware'],
  execute: [
    ...(['additional', 'throttle', 'replica-alter-log-dirs-throttle', 'timeout'] as const),
    'disallow-replication-factor-change',
  ],
  verify: ['preserve-throttles'],
  cancel: ['bootstrap-controller', 'preserve-throttles', 'timeout'],
  list: ['bootstrap-controller'],
};

/** `kafka-reassign-partitions.sh` */
export const reassignPartitionsTool = kafkaTool({
  about: 'Moves partitions between brokers, and between the directories of brokers',
  options: OPTIONS,
  async run(context, options) {
    const action = checkOptions(options);
    try {
      await withClient(context, nodeConnectionOf(options), client => RUN[action](context, client, options));
      return 0;
    } catch (error) {
      if (error instanceof ToolError) {
        context.print(error.message);
        return 1;
      }
      if (!(error instanceof KafkaError || error instanceof ArgumentError)) throw error;
      context.print(`Error: ${error instanceof KafkaError ? exceptionText(error) : error.message}`);
      return 1;
    }
  },
});

function checkOptions(options: Options): Action {
  const names = ACTIONS.map(name => `--${name}`);
  const action = options.action(ACTIONS, `Command must include exactly one action: ${names.join(', ')}`);
  const servers = (['bootstrap-server', 'bootstrap-controller'] as const).filter(name => options.has(name));
  if (servers.length > 1) {
    throw new UsageError("Please don't specify both --bootstrap-server and --bootstrap-controller");
  }
  if (servers.length === 0) {
    throw new UsageError('Please specify either --bootstrap-server or --bootstrap-controller');
  }
  options.require(...REQUIRED[action]);
  const allowed: readonly string[] = [
    ...([action, 'bootstrap-server', 'command-config'] as const),
    ...REQUIRED[action],
    ...PERMITTED[action],
  ];
  const wrong = options.order.find(name => !allowed.includes(name));
  if (wrong !== undefined) {
    throw new UsageError(`Option "[${wrong}]" can't be used with action "[${action}]"`);
  }
  return action;
}

const RUN: Readonly<
  Record<Action, (context: ToolContext, client: ClusterClient, options: Options) => Promise<void>>
> = { generate, execute, verify, cancel, list };

async function generate(context: ToolContext, client: ClusterClient, options: Options): Promise<void> {
  const ids = options
    .value('broker-list')!
    .split(',')
    .map(text => {
      if (!/^\d{1,10}$/.test(text)) throw new ArgumentError(`For input string: "${text}"`);
      return Number(text);
    });
  refuseTwice('Broker list', ids);
  const path = options.value('topics-to-move-json-file')!;
  const names = readList(context, path, 'topics').map(fields => stringField(fields, 'topic'));
  refuseTwice('List of topics to reassign', names);
  const current = await assignments(client, names);
  const usesRacks = !options.has('disable-rack-aware');
  const cluster = await describeCluster(client, { withFenced: false, withMachines: true });
  const chosen = await withMachines(
    client,
    cluster.brokers.filter(({ id }) => ids.includes(id)),
  );
  const caveat = unknownMachinesNote(chosen);
  // A script that joins both outputs must get only the plan.
  if (caveat !== undefined && context.terminal) context.complain(caveat);
  const brokers = chosen.map(broker => ({
    id: broker.id,
    rack: usesRacks ? broker.rack : null,
    listeners: new Map([['', { name: '', host: machineOf(broker), port: 0, securityProtocol: 0 }]]),
    fenced: false,
    inControlledShutdown: false,
    directories: [],
    cordonedDirectories: null,
  }));
  const withoutRack = brokers.filter(({ rack }) => rack === null).length;
  if (usesRacks && withoutRack > 0 && withoutRack < brokers.length) {
    throw new ArgumentError(
      'Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment ' +
        'without rack information.',
    );
  }
  const placer = new ReplicaPlacer(client.runtime.random);
  const ongoing = await listReassignments(client);
  const proposed = names.flatMap(topic => {
    const partitions = current.filter(each => each.topic === topic);
    // A moving partition lists its old and its new replicas.
    const moving = ongoing.find(each => each.topic === topic && each.partition === partitions[0]!.partition);
    const replicationFactor = (moving === undefined ? partitions[0]!.replicas : targetOf(moving)).length;
    const spec = { partitionCount: partitions.length, replicationFactor };
    const places = placer.place(brokers, spec);
    return partitions.map(({ partition }, index) => ({
      topic,
      partition,
      replicas: places[index]!.replicas,
    }));
  });
  printLines(context, ['Current partition replica assignment', await currentText(client, current), '']);
  printLines(context, ['Proposed partition reassignment configuration', reassignmentText(proposed)]);
}

function refuseTwice(what: string, items: readonly (string | number)[]): void {
  const twice = items.filter((item, index) => items.indexOf(item) !== index);
  if (twice.length === 0) return;
  throw new ArgumentError(`${what} contains duplicate entries: [${[...new Set(twice)].join(', ')}]`);
}

/** The current replicas of the topics' partitions. Rejects if a topic does not exist. */
async function assignments(client: ClusterClient, names: readonly string[]): Promise<PartitionPlan[]> {
  const topics = new Map((await listTopics(client)).map(topic => [topic.name, topic.partitions]));
  return [...new Set(names)].flatMap(topic => {
    const partitions = topics.get(topic);
    if (partitions === undefined) {
      throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION, `Topic ${topic} not found.`);
    }
    return partitions.map(({ partition, replicas }) => ({ topic, partition, replicas }));
  });
}

async function execute(context: ToolContext, client: ClusterClient, options: Options): Promise<void> {
  const { partitions, moves } = readReassignment(context, options.value('reassignment-json-file')!);
  checkPlan(partitions);
  const ongoing = await listReassignments(client);
  if (!options.has('additional') && ongoing.length > 0) {
    throw new ToolError(
      'Cannot execute because there is an existing partition assignment.  Use --additional to override this and ' +
        'create a new partition assignment in addition to the existing one. The --additional flag can also be used ' +
        'to change the throttle by resubmitting the current reassignment.',
    );
  }
  const known = (await describeCluster(client, { withFenced: false })).brokers.map(({ id }) => id);
  const stranger = partitions.flatMap(({ replicas }) => replicas).find(id => !known.includes(id));
  if (stranger !== undefined) throw new ArgumentError(`Unknown broker id ${stranger}`);
  const current = await currentPlaces(client, partitions);
  printLines(context, ['Current partition replica assignment', '', await currentText(client, current), '']);
  context.print('Save this to use as the --reassignment-json-file option during rollback');
  await setLimits(context, client, options, { partitions, moves }, { ongoing, current });
  const refusals = await alterReassignments(client, partitions, {
    mayChangeFactor: !options.has('disallow-replication-factor-change'),
  });
  failOnRefusals('Error reassigning partition(s):', refusals);
  const plural = partitions.length === 1 ? '' : 's';
  context.print(`Successfully started partition reassignment${plural} for ${namesOf(partitions)}`);
  await startMoves(context, client, moves, options.integer('timeout') ?? DIRECTORY_TIMEOUT_MS);
}

/** The current assignment with each replica's directory, as JSON for a rollback. */
async function currentText(client: ClusterClient, partitions: readonly PartitionPlan[]): Promise<string> {
  const moves = partitions.flatMap(({ topic, partition, replicas }) =>
    replicas.map(broker => ({ topic, partition, broker, directory: '' })),
  );
  const places = new Map(
    (await findMoves(client, moves)).map(({ move, current }) => [
      `${partitionKey(move.topic, move.partition)}-${move.broker}`,
      current,
    ]),
  );
  return reassignmentText(partitions, ({ topic, partition }, broker) =>
    places.get(`${partitionKey(topic, partition)}-${broker}`),
  );
}

const DIRECTORY_TIMEOUT_MS = 10_000;

async function currentPlaces(
  client: ClusterClient,
  partitions: readonly TopicPartition[],
): Promise<PartitionPlan[]> {
  const all = await assignments(
    client,
    partitions.map(({ topic }) => topic),
  );
  const byKey = new Map(all.map(each => [partitionKey(each.topic, each.partition), each]));
  const missing = partitions.filter(({ topic, partition }) => !byKey.has(partitionKey(topic, partition)));
  if (missing.length > 0) {
    const names = missing.map(({ topic, partition }) => partitionKey(topic, partition)).join(', ');
    throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION, `Unable to find partition: ${names}`);
  }
  return partitions.map(({ topic, partition }) => byKey.get(partitionKey(topic, partition))!);
}

async function setLimits(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  { partitions, moves }: ReassignmentPlan,
  { ongoing, current }: { ongoing: readonly Reassignment[]; current: readonly PartitionPlan[] },
): Promise<void> {
  const rate = options.integer('throttle', Number.MAX_SAFE_INTEGER) ?? -1;
  const diskRate = options.integer('replica-alter-log-dirs-throttle', Number.MAX_SAFE_INTEGER) ?? -1;
  if (rate < 0 && diskRate < 0) return;
  context.print(
    'Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.',
  );
  if (rate >= 0) {
    const all = new Map(ongoing.map(each => [partitionKey(each.topic, each.partition), moveOf(each)]));
    for (const [index, { topic, partition, replicas }] of partitions.entries()) {
      const key = partitionKey(topic, partition);
      const sources = all.get(key)?.sources ?? current[index]!.replicas;
      const move: PartitionMove = {
        topic,
        partition,
        sources,
        destinations: replicas.filter(id => !sources.includes(id)),
      };
      all.set(key, move);
    }
    await throttleMoves(client, [...all.values()], rate);
    context.print(`The inter-broker throttle limit was set to ${rate} B/s`);
  }
  if (diskRate >= 0) {
    await throttleDirectories(client, new Set(moves.map(({ broker }) => broker)), diskRate);
    context.print(`The replica-alter-dir throttle limit was set to ${diskRate} B/s`);
  }
}

function failOnRefusals(message: string, refusals: ReadonlyMap<string, KafkaError>): void {
  if (refusals.size === 0) return;
  const lines = Array.from(refusals, ([partition, error]) => `${partition}: ${reasonOf(error)}`);
  throw new ToolError([message, ...lines].join('\n'));
}

function namesOf(partitions: readonly TopicPartition[]): string {
  return partitions.map(({ topic, partition }) => partitionKey(topic, partition)).join(',');
}

async function verify(context: ToolContext, client: ClusterClient, options: Options): Promise<void> {
  const { partitions, moves } = readReassignment(context, options.value('reassignment-json-file')!);
  const ongoing = await listReassignments(client);
  const topics = new Map((await listTopics(client)).map(topic => [topic.name, topic.partitions]));
  context.print('Status of partition reassignment:');
  for (const { topic, partition, replicas } of partitions) {
    const name = partitionKey(topic, partition);
    const found = topics.get(topic)?.find(each => each.partition === partition)?.replicas ?? [];
    if (ongoing.some(each => each.topic === topic && each.partition === partition)) {
      context.print(`Reassignment of partition ${name} is still in progress.`);
    } else if (found.join(',') === replicas.join(',')) {
      context.print(`Reassignment of partition ${name} is completed.`);
    } else {
      context.print(
        `There is no active reassignment of partition ${name}, but replica set is ${found.join(',')} rather than ` +
          `${replicas.join(',')}.`,
      );
    }
  }
  const states = await findMoves(client, moves);
  printLines(context, joinedLines(states.map(moveLine)));
  const isOver = ongoing.length === 0 && states.every(({ isActive }) => !isActive);
  if (isOver && !options.has('preserve-throttles')) await clearThrottles(context, client, partitions);
}

async function clearThrottles(
  context: ToolContext,
  client: ClusterClient,
  partitions: readonly PartitionPlan[],
): Promise<void> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  const ids = new Set([...brokers.map(({ id }) => id), ...partitions.flatMap(({ replicas }) => replicas)]);
  context.print(
    `Clearing broker-level throttles on broker${ids.size === 1 ? '' : 's'} ${[...ids].join(',')}`,
  );
  await clearBrokerThrottles(client, ids);
  const topics = new Set(partitions.map(({ topic }) => topic));
  context.print(
    `Clearing topic-level throttles on topic${topics.size === 1 ? '' : 's'} ${[...topics].join(',')}`,
  );
  await clearTopicThrottles(client, topics);
}

async function cancel(context: ToolContext, client: ClusterClient, options: Options): Promise<void> {
  const { partitions, moves } = readReassignment(context, options.value('reassignment-json-file')!);
  const ongoing = await listReassignments(client);
  const active = partitions.filter(({ topic, partition }) =>
    ongoing.some(each => each.topic === topic && each.partition === partition),
  );
  if (active.length === 0) {
    context.print('None of the specified partition reassignments are active.');
  } else {
    const plural = active.length === 1 ? '' : 's';
    const refusals = await alterReassignments(
      client,
      active.map(({ topic, partition }) => ({ topic, partition, replicas: null })),
    );
    failOnRefusals(`Error cancelling partition reassignment${plural} for:`, refusals);
    context.print(`Successfully cancelled partition reassignment${plural} for: ${namesOf(active)}`);
  }
  const moving = (await findMoves(client, moves)).filter(({ isActive }) => isActive);
  if (moving.length === 0) {
    context.print('None of the specified partition moves are active.');
  } else {
    // Moving a replica to its current directory cancels its move.
    const back = moving.map(({ move, current }) => ({ ...move, directory: current! }));
    await startMoves(context, client, back, options.integer('timeout') ?? DIRECTORY_TIMEOUT_MS);
  }
  if (!options.has('preserve-throttles')) await clearThrottles(context, client, partitions);
}

async function list(context: ToolContext, client: ClusterClient): Promise<void> {
  const ongoing = (await listReassignments(client)).sort(comparePartitions);
  if (ongoing.length === 0) {
    context.print('No partition reassignments found.');
    return;
  }
  context.print('Current partition reassignments:');
  for (const { topic, partition, replicas, adding, removing } of ongoing) {
    const added = adding.length === 0 ? '' : ` adding: ${adding.join(',')}.`;
    const removed = removing.length === 0 ? '' : ` removing: ${removing.join(',')}.`;
    context.print(`${partitionKey(topic, partition)}: replicas: ${replicas.join(',')}.${added}${removed}`);
  }
}
