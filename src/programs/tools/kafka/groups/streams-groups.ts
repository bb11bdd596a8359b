import { allAtOnce, changeAll } from '../../frame/all-at-once.ts';
import { sub64 } from '../../../../common/base/int64.ts';
import { sentenceOf } from '../../../../common/protocol/error-sentences.ts';
import { errorName, Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { deleteTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { findCoordinator } from '../../../../common/client/cluster/coordinator.ts';
import { partitionsNamed } from '../../../diagnosis/partition-name.ts';
import {
  deleteGroup,
  deleteOffsets,
  type ListedGroup,
  listGroups,
} from '../../../../common/client/admin/groups.ts';
import { planReset, withinLogs } from '../../../../common/client/admin/reset-offsets.ts';
import {
  describeStreamsGroup,
  type StreamsGroup,
  type StreamsTasks,
} from '../../../../common/client/admin/streams-groups.ts';
import { hasInternalName } from '../../../../common/client/admin/streams-applications.ts';
import { printLines } from '../../frame/output.ts';
import {
  EARLIEST,
  LATEST,
  listOffsets,
  type Position,
} from '../../../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import { commitOffsets, committedOffsets } from '../../../../common/client/cluster/group-offsets.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { listFilter, printError } from './group-output.ts';
import { exceptionName, exceptionText, kafkaTool } from '../common/kafka-tool.ts';
import { refuseSeveral, RESET_OPTIONS, RESET_SCENARIOS, resetTargetOf } from './offset-reset.ts';
import { offsetsLine, positionsInFile } from './offsets-file.ts';
import { type ParsedOptions, UsageError, withoutEffect } from '../common/option-parser.ts';
import { topologyLines } from './topology-text.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  list: { describe: 'List the streams groups.' },
  describe: { describe: 'Show how far groups are in each partition, and how many records are left.' },
  delete: { describe: 'Delete groups that have no members.' },
  'reset-offsets': { describe: 'Change where groups without members go on.' },
  'delete-offsets': { describe: 'Forget what a group has committed for its input topics.' },
  group: { argument: 'group', describe: 'The group. May be repeated.' },
  'all-groups': { describe: 'All streams groups.' },
  'input-topic': {
    argument: 'topic',
    describe:
      'The topic whose offsets are reset or deleted, or topic:0,1 for some partitions. May be repeated.',
  },
  'all-input-topics': { describe: 'All topics that the application reads and does not make itself.' },
  'delete-internal-topic': {
    argument: 'topic',
    describe: 'With --reset-offsets --execute: delete this internal topic too. May be repeated.',
  },
  'delete-all-internal-topics': {
    describe: 'With --delete, or --reset-offsets --execute: delete the internal topics too.',
  },
  members: { describe: 'With --describe: the members and their tasks.' },
  offsets: { describe: 'With --describe: the partitions. This is the default.' },
  state: {
    argument: 'states',
    isOptional: true,
    describe: 'With --describe: the state of the group. With --list: the states, or only groups in these.',
  },
  topology: { describe: 'With --describe: the topology, if the cluster keeps descriptions.' },
  verbose: { describe: 'With --describe: more columns.' },
  ...RESET_OPTIONS,
  timeout: withoutEffect('ms'),
} as const;

type Name = keyof typeof OPTIONS;
type Options = ParsedOptions<Name>;

const ACTIONS = ['list', 'describe', 'delete', 'reset-offsets', 'delete-offsets'] as const;
const STATES = ['Dead', 'Empty', 'NotReady', 'Stable', 'Assigning', 'Reconciling'];
const MISSING = '-';

/** `kafka-streams-groups.sh` */
export const streamsGroupsTool = kafkaTool({
  about: 'Lists, describes and deletes streams groups, and resets their offsets',
  options: OPTIONS,
  helpsAlways: true,
  async run(context, options) {
    checkOptions(options);
    const action = ACTIONS.find(name => options.has(name))!;
    try {
      return await withClient(context, connectionOf(options), client =>
        RUN[action](context, client, options),
      );
    } catch (error) {
      if (error instanceof ToolError) throw new UsageError(error.message);
      if (!(error instanceof KafkaError)) throw error;
      printError(context, `Executing streams group command failed due to ${exceptionText(error)}`);
      return 1;
    }
  },
});

function checkOptions(options: Options): void {
  options.require('bootstrap-server');
  for (const action of ['describe', 'delete', 'reset-offsets'] as const) {
    if (options.has(action) && !options.has('group') && !options.has('all-groups'))
      throw new UsageError(`Option [${action}] takes one of these options: [all-groups], [group]`);
  }
  const shown = (['members', 'offsets', 'state', 'topology'] as const).filter(name => options.has(name));
  if (options.has('describe') && shown.length > 1) {
    throw new UsageError(
      'Option [describe] takes at most one of these options: [members], [offsets], [state], [topology]',
    );
  }
  if (options.has('describe') && options.value('state') !== undefined)
    throw new UsageError('Option [describe] does not take a value for [state]');
  const hasTopics = options.has('input-topic') || options.has('all-input-topics');
  if (options.has('delete') && hasTopics) {
    throw new UsageError(
      'Kafka Streams does not support topic-specific offset deletion from a streams group.',
    );
  }
  if (options.has('delete-offsets') && !(options.has('group') && hasTopics)) {
    throw new UsageError(
      'Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]',
    );
  }
  if (options.has('reset-offsets')) {
    if (options.has('dry-run') && options.has('execute'))
      throw new UsageError('Option [reset-offsets] only accepts one of [execute] and [dry-run]');
    if (!options.has('dry-run') && !options.has('execute'))
      throw new UsageError('Option [reset-offsets] takes the option: [execute] or [dry-run]');
    refuseSeveral(options, RESET_SCENARIOS);
  } else if (options.has('dry-run') || options.has('execute')) {
    throw new UsageError('Only Option [reset-offsets] accepts [execute] or [dry-run]');
  }
  const executes = options.has('reset-offsets') && options.has('execute');
  if (options.has('delete-internal-topic') && !executes)
    throw new UsageError('Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.');
  if (options.has('delete-all-internal-topics') && !options.has('delete') && !executes) {
    throw new UsageError(
      'Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets] with [execute]',
    );
  }
  options.refuse('list', ['members', 'offsets', 'topology']);
  options.refuse('group', ['all-groups', 'list']);
  options.refuse('input-topic', ['list', 'describe', 'delete']);
  if (ACTIONS.filter(name => options.has(name)).length !== 1) {
    throw new UsageError(
      'Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.',
    );
  }
}

/** Prints rows in which each column but the last has a minimum width. `gaps` replaces the space after a column. */
function printRows(
  context: ToolContext,
  widths: readonly number[],
  rows: readonly (readonly (string | number)[])[],
  gaps: Readonly<Record<number, string>> = {},
): void {
  for (const row of rows) {
    const cells = row.map((cell, column) => {
      const width = widths[column];
      return width === undefined ? String(cell) : String(cell).padEnd(width) + (gaps[column] ?? ' ');
    });
    context.print(cells.join(''));
  }
}

function widthOf(least: number, texts: Iterable<string>): number {
  return Math.max(least, ...Array.from(texts, text => text.length));
}

async function streamsGroups(client: ClusterClient): Promise<ListedGroup[]> {
  return (await listGroups(client)).filter(({ type }) => type.toLowerCase() === 'streams');
}

async function groupIds(client: ClusterClient, options: Options): Promise<readonly string[]> {
  if (!options.has('all-groups')) return [...new Set(options.values('group'))];
  return (await streamsGroups(client)).map(({ id }) => id);
}

type Run = (context: ToolContext, client: ClusterClient, options: Options) => Promise<number>;

const RUN: Readonly<Record<(typeof ACTIONS)[number], Run>> = {
  async list(context, client, options) {
    const groups = await streamsGroups(client);
    if (!options.has('state')) {
      for (const { id } of groups) context.print(id);
      return 0;
    }
    const hasState = listFilter('state', STATES, options.value('state'));
    const rows = groups.filter(({ state }) => hasState(state)).map(({ id, state }) => [id, state]);
    const width = widthOf(
      15,
      rows.map(([id]) => id!),
    );
    printRows(context, [width], [['GROUP', 'STATE'], ...rows]);
    return 0;
  },

  async describe(context, client, options) {
    let exitCode = 0;
    const isVerbose = options.has('verbose');
    await allAtOnce(context, await groupIds(client, options), async (id, own) => {
      const group = await describeStreamsGroup(client, id, options.has('topology'));
      if (options.has('topology')) {
        if (group.description !== undefined) printLines(own, topologyLines(group.description));
        else {
          printError(own, `No topology description is stored for streams group '${id}'.`);
          exitCode = 1;
        }
      } else if (options.has('members')) printMembers(own, group, isVerbose);
      else if (options.has('state')) await printState(own, client, group, isVerbose);
      else await printOffsets(own, client, group, isVerbose);
    });
    return exitCode;
  },

  async delete(context, client, options) {
    const states = new Map((await streamsGroups(client)).map(({ id, state }) => [id, state]));
    const topics = new Map<string, readonly string[]>();
    const ids = await groupIds(client, options);
    const problems = await allAtOnce(context, ids, async (id, own) => {
      const state = states.get(id);
      if (state === undefined)
        return `java.lang.IllegalArgumentException: Group '${id}' does not exist or is not a streams group.`;
      if (state !== 'Empty')
        return `${exceptionName(Errors.NON_EMPTY_GROUP)}: Streams group '${id}' is not EMPTY.`;
      try {
        if (options.has('delete-all-internal-topics'))
          topics.set(id, internalTopicsOf(own, await describeStreamsGroup(client, id)));
        await deleteGroup(client, id);
        return undefined;
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        return exceptionText(error);
      }
    });
    const deleted = ids.filter((_, index) => problems[index] === undefined);
    const failed = ids.flatMap((id, index) =>
      problems[index] === undefined
        ? []
        : [`* Group '${id}' could not be deleted due to: ${problems[index]}`],
    );
    const names = deleted.map(id => `'${id}'`).join(', ');
    if (failed.length === 0) {
      context.print(`Deletion of requested streams groups (${names || "''"}) was successful.`);
    } else {
      printError(context, 'Deletion of some streams groups failed:');
      for (const line of failed) context.print(line);
      if (deleted.length > 0)
        printLines(context, ['', `These streams groups were deleted successfully: ${names}.`]);
    }
    await changeAll(context, deleted, async (id, own) => {
      const internal = topics.get(id) ?? [];
      if (internal.length === 0) return;
      await deleteTopics(client, internal);
      own.print(`Deletion of associated internal topics of the streams groups ('${id}') was successful.`);
    });
    return 0;
  },

  async 'reset-offsets'(context, client, options) {
    const plans = await allAtOnce(context, await groupIds(client, options), async (id, own) => {
      const group = await describeStreamsGroup(client, id);
      if (group.state === 'Empty')
        return { group: id, positions: await resetPlan(own, client, options, group), inactive: group };
      printError(
        own,
        `Assignments can only be reset if the group '${id}' is inactive, but the current state is ${group.state}.`,
      );
      return { group: id, positions: [], inactive: undefined };
    });
    const byId = new Map(plans.map(plan => [plan.group, plan]));
    await changeAll(context, options.has('execute') ? [...byId.keys()] : [], async (id, own) => {
      const { positions, inactive } = byId.get(id)!;
      if (inactive === undefined) return;
      await commitOffsets(client, id, positions);
      const internal = options.has('delete-all-internal-topics')
        ? internalTopicsOf(own, inactive)
        : options.values('delete-internal-topic');
      if (internal.length > 0) await deleteTopics(client, internal);
    });
    if (options.has('export')) {
      const isOne = options.values('group').length === 1;
      const lines = plans.flatMap(({ group, positions }) =>
        positions.map(({ topic, partition, offset }) =>
          offsetsLine([...(isOne ? [] : [group]), topic, partition, offset]),
        ),
      );
      printLines(context, [...lines, '']);
      return 0;
    }
    const row = (cells: readonly (string | number)[]): string =>
      cells.map((cell, column) => String(cell).padEnd([30, 30, 10, 15][column]!)).join(' ');
    context.print('');
    if (plans.length > 0) context.print(row(['GROUP', 'TOPIC', 'PARTITION', 'NEW-OFFSET']));
    for (const { group, positions } of plans) {
      for (const { topic, partition, offset } of positions)
        context.print(row([group, topic, partition, String(offset)]));
    }
    return 0;
  },

  async 'delete-offsets'(context, client, options) {
    const id = options.value('group')!;
    const partitions = options.has('all-input-topics')
      ? await committedInput(client, await describeStreamsGroup(client, id))
      : await partitionsNamed(client, options.values('input-topic'));
    let results: ReadonlyMap<string, number>;
    try {
      results = await deleteOffsets(client, id, partitions);
      if ([...results.values()].every(code => code === Errors.NONE))
        context.print(`Request succeeded for deleting offsets from group ${id}.`);
      else printError(context, 'Encountered some partition-level error, see the follow-up details.');
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      results = new Map(partitions.map(each => [partitionKey(each.topic, each.partition), error.code]));
      printError(
        context,
        DELETE_ERRORS.get(error.code) ?? `Encountered some unknown error: ${errorName(error.code)}`,
      );
    }
    const width = widthOf(
      15,
      partitions.map(({ topic }) => topic),
    );
    const row = (cells: readonly (string | number)[]): string =>
      cells.map((cell, column) => String(cell).padEnd([width, 10, 15][column]!)).join(' ');
    printLines(context, ['', row(['TOPIC', 'PARTITION', 'STATUS'])]);
    for (const { topic, partition } of partitions) {
      const code = results.get(partitionKey(topic, partition)) ?? Errors.NONE;
      const status = code === Errors.NONE ? 'Successful' : `Error: ${exceptionName(code)}`;
      context.print(row([topic, partition, status]));
    }
    return 0;
  },
};

const DELETE_ERRORS: ReadonlyMap<number, string | undefined> = new Map(
  [
    Errors.INVALID_GROUP_ID,
    Errors.GROUP_ID_NOT_FOUND,
    Errors.GROUP_AUTHORIZATION_FAILED,
    Errors.NON_EMPTY_GROUP,
  ].map(code => [code, sentenceOf(code)]),
);

/** Prints a note if the group has no members. Returns whether it has members. */
function hasMembers(context: ToolContext, { id, state, members }: StreamsGroup): boolean {
  if (members.length > 0 && state === 'Empty')
    printError(context, `Streams group '${id}' has no active members.`);
  return members.length > 0;
}

function printMembers(context: ToolContext, group: StreamsGroup, isVerbose: boolean): void {
  if (!hasMembers(context, group)) return;
  const { id, members } = group;
  const idWidth = widthOf(15, [id]);
  const memberWidth = widthOf(
    15,
    members.map(({ memberId }) => memberId),
  );
  const processWidth = widthOf(
    15,
    members.map(({ processId }) => processId),
  );
  const clientWidth = widthOf(
    15,
    members.map(({ clientId }) => clientId),
  );
  if (!isVerbose) {
    printRows(
      context,
      [idWidth, memberWidth, processWidth, clientWidth],
      [
        ['GROUP', 'MEMBER', 'PROCESS', 'CLIENT-ID', 'ASSIGNMENTS'],
        ...members.map(each => [
          ...[id, each.memberId, each.processId, each.clientId],
          tasksText(each.assignment, ''),
        ]),
      ],
    );
    return;
  }
  const head = [
    ...['GROUP', 'TARGET-ASSIGNMENT-EPOCH', 'TOPOLOGY-EPOCH', 'MEMBER', 'MEMBER-PROTOCOL', 'MEMBER-EPOCH'],
    ...['PROCESS', 'CLIENT-ID', 'ASSIGNMENTS'],
  ];
  const rows = members.map(each => [
    ...[id, group.assignmentEpoch, group.topologyEpoch, each.memberId, 'streams', each.memberEpoch],
    ...[each.processId, each.clientId],
    tasksText(each.assignment, '') + tasksText(each.targetAssignment, 'TARGET-'),
  ]);
  const widths = [idWidth, 25, 15, memberWidth, 15, 15, processWidth, clientWidth];
  // Apache Kafka's tool prints no space after the third column.
  printRows(context, widths, [head, ...rows], { 2: '' });
}

function tasksText({ activeTasks, standbyTasks, warmupTasks }: StreamsTasks, prefix: string): string {
  return (
    [
      ['ACTIVE', activeTasks],
      ['STANDBY', standbyTasks],
      ['WARMUP', warmupTasks],
    ] as const
  )
    .filter(([, tasks]) => tasks.length > 0)
    .map(([name, tasks]) => {
      const texts = tasks.map(
        ({ subtopologyId, partitions }) => `${subtopologyId}:[${partitions.join(',')}]; `,
      );
      return `${prefix}${name}: ${texts.join('')}`;
    })
    .join('');
}

async function printState(
  context: ToolContext,
  client: ClusterClient,
  group: StreamsGroup,
  isVerbose: boolean,
): Promise<void> {
  if (group.state === 'Empty') printError(context, `Streams group '${group.id}' has no active members.`);
  const { id, host, port } = await findCoordinator(client, group.id);
  const coordinator = `${host}:${port} (${id})`;
  const widths = [widthOf(15, [group.id]), widthOf(25, [coordinator]), widthOf(15, [group.assignor]), 25];
  const head = ['GROUP', 'COORDINATOR (ID)', 'ASSIGNOR', 'STATE'];
  const row = [group.id, coordinator, group.assignor, group.state];
  const count = group.members.length;
  if (isVerbose) {
    printRows(
      context,
      [...widths, 15, 25],
      [
        [...head, 'GROUP-EPOCH', 'TARGET-ASSIGNMENT-EPOCH', '#MEMBERS'],
        [...row, group.epoch, group.assignmentEpoch, count],
      ],
    );
  } else {
    printRows(context, widths, [
      [...head, '#MEMBERS'],
      [...row, count],
    ]);
  }
}

async function printOffsets(
  context: ToolContext,
  client: ClusterClient,
  group: StreamsGroup,
  isVerbose: boolean,
): Promise<void> {
  if (!hasMembers(context, group)) return;
  const partitions = group.members
    .flatMap(member => member.partitions)
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1));
  const committed = await committedOffsets(client, group.id);
  const at = (timestamp: number) =>
    listOffsets(
      client,
      partitions.map(({ topic, partition }) => ({ topic, partition, timestamp })),
    );
  const [starts, ends] = [await at(EARLIEST), await at(LATEST)];
  const rows = partitions.map(({ topic, partition }) => {
    const key = partitionKey(topic, partition);
    const [start, end] = [starts.get(key)!, ends.get(key)!];
    if (start instanceof KafkaError) throw start;
    if (end instanceof KafkaError) throw end;
    const offset = committed.get(key)?.offset;
    const lag = sub64(end.offset, offset ?? start.offset);
    return isVerbose
      ? [group.id, topic, partition, String(offset ?? MISSING), MISSING, String(end.offset), String(lag)]
      : [group.id, topic, partition, String(lag)];
  });
  const topicWidth = widthOf(
    15,
    partitions.map(({ topic }) => topic),
  );
  const widths = [widthOf(15, [group.id]), topicWidth, 10];
  const head = ['GROUP', 'TOPIC', 'PARTITION'];
  if (isVerbose) {
    const more = ['CURRENT-OFFSET', 'LEADER-EPOCH', 'LOG-END-OFFSET', 'OFFSET-LAG'];
    printRows(context, [...widths, 15, 15, 15, 15], [[...head, ...more], ...rows], { 6: '' });
  } else {
    printRows(context, widths, [[...head, 'OFFSET-LAG'], ...rows]);
  }
}

async function resetPlan(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  group: StreamsGroup,
): Promise<readonly Position[]> {
  const file = options.value('from-file');
  if (file !== undefined) return withinLogs(client, positionsInFile(context, file, group.id));
  if (options.has('all-input-topics')) {
    const partitions = await committedInput(client, group);
    return planReset(
      client,
      () => committedOffsets(client, group.id),
      partitions,
      resetTargetOf(context, options),
    );
  }
  if (!options.has('input-topic')) {
    throw new UsageError('One of the reset scopes should be defined: --all-input-topics, --input-topic.');
  }
  const partitions = await partitionsNamed(client, options.values('input-topic'));
  const committed = await committedOffsets(client, group.id);
  if (!partitions.every(({ topic, partition }) => committed.has(partitionKey(topic, partition)))) {
    printError(context, `One or more topics are not part of the group '${group.id}'.`);
    return [];
  }
  return planReset(
    client,
    () => committedOffsets(client, group.id),
    partitions,
    resetTargetOf(context, options),
  );
}

/** The partitions of input topics for which the group has committed offsets. */
async function committedInput(
  client: ClusterClient,
  { id, inputTopics }: StreamsGroup,
): Promise<readonly TopicPartition[]> {
  return [...(await committedOffsets(client, id)).values()].filter(({ topic }) => inputTopics.has(topic));
}

/** The application's internal topics, recognized by their names. Other topics are never deleted with it. */
function internalTopicsOf(
  context: ToolContext,
  { id, inputTopics, repartitionTopics, changelogTopics }: StreamsGroup,
): string[] {
  return [...new Set([...repartitionTopics, ...changelogTopics])].filter(topic => {
    if (inputTopics.has(topic)) return false;
    if (hasInternalName(id, topic)) return true;
    printError(
      context,
      `The internal topic '${topic}' is not inferred as internal and thus will not be deleted with the group '${id}'.`,
    );
    return false;
  });
}
