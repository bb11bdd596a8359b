import { isUuid, type Uuid, ZERO_UUID } from '../../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import {
  type ConfigEntry,
  ConfigType,
  describeConfigs,
  isSet,
} from '../../../../common/client/admin/configs.ts';
import { listReassignments, type Reassignment } from '../../../../common/client/admin/reassignments.ts';
import {
  createPartitions,
  createTopics,
  deleteTopics,
  describeTopics,
  listTopics,
  type TopicPartitionState,
  type TopicState,
} from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { printLines } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { joinedLines } from '../common/java-text.ts';
import { exceptionName, kafkaTool, reasonOf } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, UsageError } from '../common/option-parser.ts';
import { nameFilter } from '../common/topic-filter.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  list: { describe: 'List the topics.' },
  create: { describe: 'Create a topic.' },
  delete: { describe: 'Delete topics.' },
  alter: { describe: 'Give topics more partitions. kafka-configs.sh changes their configurations.' },
  describe: { describe: 'Show topics with their partitions.' },
  topic: {
    argument: 'topic',
    describe: 'The topic; with every action but --create a regular expression for several.',
  },
  'topic-id': { argument: 'id', describe: 'The id of the topic to describe.' },
  config: { argument: 'name=value', describe: 'With --create: a key of its configuration. May be repeated.' },
  'delete-config': { argument: 'name', describe: 'Has no effect: use kafka-configs.sh.' },
  partitions: { argument: 'number', describe: 'How many partitions the topic gets, or has after --alter.' },
  'replication-factor': {
    argument: 'number',
    describe: 'With --create: how many replicas a partition gets.',
  },
  'replica-assignment': {
    argument: 'id:id:..,id:id:..',
    describe: 'The brokers of each partition, the leader first, in place of the two numbers.',
  },
  'under-replicated-partitions': { describe: 'With --describe: only partitions with replicas out of sync.' },
  'unavailable-partitions': { describe: 'With --describe: only partitions without a leader that runs.' },
  'under-min-isr-partitions': {
    describe: 'With --describe: only partitions with fewer replicas in sync than min.insync.replicas.',
  },
  'at-min-isr-partitions': {
    describe: 'With --describe: only partitions with as many replicas in sync as min.insync.replicas.',
  },
  'topics-with-overrides': {
    describe: 'With --describe: only topics whose configuration has values of its own.',
  },
  'if-exists': { describe: 'It is no error if the topic does not exist.' },
  'if-not-exists': { describe: 'With --create: it is no error if the topic exists.' },
  'exclude-internal': { describe: "Leave out the cluster's own topics." },
  'partition-size-limit-per-response': {
    argument: 'number',
    describe: 'With --describe: the partitions that one answer of a broker has at most.',
  },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

const ACTIONS = ['alter', 'create', 'describe', 'list', 'delete'] as const;
const REPORTS = [
  'under-replicated-partitions',
  'under-min-isr-partitions',
  'at-min-isr-partitions',
  'unavailable-partitions',
] as const;

/** `kafka-topics.sh` */
export const topicsTool = kafkaTool({
  about: 'Creates, deletes, describes and changes topics',
  options: OPTIONS,
  async run(context, options) {
    checkOptions(context, options);
    if (options.has('delete-config'))
      context.complain('Warning: --delete-config has no effect. Use kafka-configs.sh.');
    try {
      const action = ACTIONS.find(name => options.has(name))!;
      await withClient(context, connectionOf(options), client => RUN[action](context, client, options));
      return 0;
    } catch (error) {
      const isAnswer =
        error instanceof KafkaError || error instanceof ToolError || error instanceof ArgumentError;
      if (!isAnswer) throw error;
      const reason = error instanceof KafkaError ? reasonOf(error) : error.message;
      context.print(`Error while executing topic command : ${reason}`);
      if (error instanceof KafkaError) context.complain(`ERROR ${exceptionName(error.code)}: ${reason}`);
      return 1;
    }
  },
});

function checkOptions(context: ToolContext, options: Options): void {
  const actions = ACTIONS.filter(name => options.has(name));
  if (actions.length !== 1) {
    throw new UsageError(
      'Command must include exactly one action: --list, --describe, --create, --alter or --delete',
    );
  }
  if (!options.has('bootstrap-server')) throw new ArgumentError('--bootstrap-server must be specified');
  const [action] = actions;
  if (action === 'describe' && options.has('if-exists')) {
    if (!options.has('topic') && !options.has('topic-id')) {
      throw new UsageError('--topic or --topic-id is required to describe a topic');
    }
    if (options.has('topic') && options.has('topic-id')) {
      context.print(
        'Only topic id will be used when both --topic and --topic-id are specified and topicId is not Uuid.ZERO_UUID',
      );
    }
  }
  if (action !== 'list' && action !== 'describe') options.require('topic');
  if (action === 'alter') {
    if (options.has('config')) {
      throw new UsageError(
        'Option combination "[bootstrap-server],[config]" can\'t be used with option "[alter]" ' +
          '(the tool kafka-configs alters configurations of topics)',
      );
    }
    options.require('partitions');
  }
  const only = (name: keyof typeof OPTIONS, ...allowed: (typeof ACTIONS)[number][]): void =>
    options.refuse(
      name,
      ACTIONS.filter(each => !allowed.includes(each)),
    );
  only('config', 'alter', 'create');
  only('partitions', 'alter', 'create');
  only('replication-factor', 'create');
  only('replica-assignment', 'alter', 'create');
  if (action === 'create') options.refuse('replica-assignment', ['partitions', 'replication-factor']);
  for (const report of REPORTS) {
    only(report, 'describe');
    options.refuse(report, ['topics-with-overrides']);
  }
  only('topics-with-overrides', 'describe');
  only('if-exists', 'alter', 'delete', 'describe');
  only('if-not-exists', 'create');
  only('exclude-internal', 'list', 'describe');
}

const RUN: Readonly<
  Record<
    (typeof ACTIONS)[number],
    (context: ToolContext, client: ClusterClient, options: Options) => Promise<void>
  >
> = {
  async list(context, client, options) {
    const topics = await matchingTopics(client, options);
    printLines(context, joinedLines(topics.map(({ name }) => name)));
  },

  async create(context, client, options) {
    const name = options.value('topic')!;
    if (/[._]/.test(name)) {
      context.print(
        'WARNING: names with a period or an underscore can collide in metrics: use one of them only.',
      );
    }
    const partitions = options.integer('partitions');
    const replicationFactor = options.integer('replication-factor');
    const assignment = assignmentOf(options);
    const configs = await configsOf(options);
    if (replicationFactor !== undefined && (replicationFactor < 1 || replicationFactor > 32767)) {
      throw new ToolError('The replication factor must be between 1 and 32767 inclusive');
    }
    if (partitions !== undefined && partitions < 1) {
      throw new ToolError('The partitions must be greater than 0');
    }
    try {
      await createTopics(client, [{ name, partitions, replicationFactor, assignment, configs }]);
    } catch (error) {
      const isThere = error instanceof KafkaError && error.code === Errors.TOPIC_ALREADY_EXISTS;
      if (isThere && options.has('if-not-exists')) return;
      throw error;
    }
    context.print(`Created topic ${name}.`);
  },

  async alter(_context, client, options) {
    const count = options.integer('partitions')!;
    const assignment = assignmentOf(options);
    const topics = await existingTopics(client, options);
    if (topics.length === 0) return;
    await createPartitions(
      client,
      topics.map(({ name, partitions }) => ({
        name,
        count,
        assignment: assignment?.slice(partitions.length),
      })),
    );
  },

  async delete(_context, client, options) {
    const topics = await existingTopics(client, options);
    if (topics.length > 0) {
      await deleteTopics(
        client,
        topics.map(({ name }) => name),
      );
    }
  },

  async describe(context, client, options) {
    const found = await topicsToDescribe(client, options);
    const names = found.map(({ name }) => name);
    const page = options.integer('partition-size-limit-per-response');
    const topics = await describeTopics(client, names, page);
    const configs = await describeConfigs(client, ConfigType.topic, names);
    const reassignments = await reassignmentsIfAllowed(client);
    const runningBrokers = new Set((await client.brokers()).keys());
    for (const topic of topics) {
      const entries = configs.get(topic.name) ?? [];
      printTopic(context, options, { topic, entries, reassignments, runningBrokers });
    }
  },
};

interface DescribedTopic {
  readonly topic: TopicState;
  readonly entries: readonly ConfigEntry[];
  readonly reassignments: readonly Reassignment[];
  readonly runningBrokers: ReadonlySet<number>;
}

function printTopic(context: ToolContext, options: Options, described: DescribedTopic): void {
  const { topic, entries, reassignments, runningBrokers } = described;
  const { name, id, partitions } = topic;
  const reassignmentOf = (partition: number): Reassignment | undefined =>
    reassignments.find(each => each.topic === name && each.partition === partition);
  const set = entries.filter(isSet);
  const isReport = REPORTS.some(report => options.has(report));
  const onlyOverrides = options.has('topics-with-overrides');
  if (!isReport && (!onlyOverrides || set.length > 0)) {
    const first = partitions[0]!;
    const fields = [
      `Topic: ${name}`,
      ...(id === ZERO_UUID ? [] : [`TopicId: ${id}`]),
      `PartitionCount: ${partitions.length}`,
      `ReplicationFactor: ${replicationFactor(first, reassignmentOf(first.partition))}`,
      `Configs: ${set.map(entry => `${entry.name}=${entry.value}`).join(',')}`,
    ];
    context.print(fields.join('\t'));
  }
  if (onlyOverrides) return;
  const minIsr = Number(entries.find(entry => entry.name === 'min.insync.replicas')?.value ?? 1);
  for (const each of partitions) {
    const { leader, isr } = each;
    const reassignment = reassignmentOf(each.partition);
    const isShown =
      !isReport ||
      (options.has('under-replicated-partitions') && replicationFactor(each, reassignment) > isr.length) ||
      (options.has('unavailable-partitions') && (leader < 0 || !runningBrokers.has(leader))) ||
      (options.has('under-min-isr-partitions') && (leader < 0 || isr.length < minIsr)) ||
      (options.has('at-min-isr-partitions') && isr.length === minIsr);
    if (isShown) context.print(partitionLine(name, each, reassignment));
  }
}

function partitionLine(
  topic: string,
  { partition, leader, replicas, isr, elr, lastKnownElr }: TopicPartitionState,
  reassignment: Reassignment | undefined,
): string {
  const fields = [
    `\tTopic: ${topic}`,
    `Partition: ${partition}`,
    `Leader: ${leader < 0 ? 'none' : leader}`,
    `Replicas: ${replicas.join(',')}`,
    `Isr: ${isr.join(',')}`,
    ...(reassignment === undefined
      ? []
      : [
          `Adding Replicas: ${reassignment.adding.join(',')}`,
          `Removing Replicas: ${reassignment.removing.join(',')}`,
        ]),
    `Elr: ${elr?.join(',') ?? 'N/A'}`,
    `LastKnownElr: ${lastKnownElr?.join(',') ?? 'N/A'}`,
  ];
  return fields.join('\t');
}

/** The replication factor, without the replicas that exist only during a reassignment. */
function replicationFactor(
  { replicas }: TopicPartitionState,
  reassignment: Reassignment | undefined,
): number {
  const changing = [...(reassignment?.adding ?? []), ...(reassignment?.removing ?? [])];
  // Ignore a reassignment that has ended in the meantime.
  const isMoving = replicas.some(id => changing.includes(id));
  return isMoving ? reassignment!.replicas.length - reassignment!.adding.length : replicas.length;
}

async function reassignmentsIfAllowed(client: ClusterClient): Promise<readonly Reassignment[]> {
  try {
    return await listReassignments(client);
  } catch (error) {
    const passes: readonly number[] = [Errors.UNSUPPORTED_VERSION, Errors.CLUSTER_AUTHORIZATION_FAILED];
    if (error instanceof KafkaError && passes.includes(error.code)) return [];
    throw error;
  }
}

async function matchingTopics(client: ClusterClient, options: Options): Promise<TopicState[]> {
  const pattern = options.value('topic');
  const isWanted = pattern === undefined ? () => true : nameFilter(pattern);
  const topics = await listTopics(client);
  return topics.filter(
    ({ name, isInternal }) => isWanted(name) && !(isInternal && options.has('exclude-internal')),
  );
}

async function existingTopics(client: ClusterClient, options: Options): Promise<TopicState[]> {
  const topics = await matchingTopics(client, options);
  const name = options.value('topic') ?? '';
  if (name !== '' && topics.length === 0 && !options.has('if-exists')) {
    throw new ToolError(`Topic '${name}' does not exist as expected`);
  }
  return topics;
}

async function topicsToDescribe(client: ClusterClient, options: Options): Promise<TopicState[]> {
  const id: Uuid | undefined = options.value('topic-id');
  if (id === undefined || id === ZERO_UUID) return existingTopics(client, options);
  const topics = isUuid(id) ? (await listTopics(client)).filter(topic => topic.id === id) : [];
  if (topics.length === 0 && !options.has('if-exists')) {
    throw new ToolError(`TopicId '${id}' does not exist as expected`);
  }
  return topics;
}

/** The brokers of each partition, as `--replica-assignment` has them. */
function assignmentOf(options: Options): number[][] | undefined {
  const text = options.value('replica-assignment');
  if (text === undefined) return undefined;
  const partitions = text.split(',').map(list =>
    list.split(':').map(id => {
      if (!/^\s*\d{1,9}\s*$/.test(id)) throw new ToolError(`For input string: "${id.trim()}"`);
      return Number(id);
    }),
  );
  for (const [index, brokers] of partitions.entries()) {
    const twice = brokers.filter((id, at) => brokers.indexOf(id) !== at);
    if (twice.length > 0) {
      throw new ToolError(
        `Partition replica lists may not contain duplicate entries: ${[...new Set(twice)].join(',')}`,
      );
    }
    if (brokers.length !== partitions[0]!.length) {
      throw new ToolError(`Partition ${index} has different replication factor: [${brokers.join(', ')}]`);
    }
  }
  return partitions;
}

async function configsOf(options: Options): Promise<Map<string, string>> {
  const words = options.values('config');
  if (words.length === 0) return new Map();
  const { TOPIC_KEYS } = await import('../../../../common/config/keys/topic-keys.ts');
  return new Map(
    words.map(word => {
      const [key, value, more] = word.split(/\s*=\s*/);
      if (value === undefined || more !== undefined) {
        throw new ToolError(
          'requirement failed: Invalid topic config: all configs to be added must be in the format "key=val".',
        );
      }
      if (!TOPIC_KEYS.has(key!.trim())) throw new ToolError(`Unknown topic config name: ${key!.trim()}`);
      return [key!.trim(), value.trim()];
    }),
  );
}
