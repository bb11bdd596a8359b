import { allAtOnce } from '../../frame/all-at-once.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { findCoordinator } from '../../../../common/client/cluster/coordinator.ts';
import { partitionsNamed } from '../../../diagnosis/partition-name.ts';
import { deleteGroups, listGroups } from '../../../../common/client/admin/groups.ts';
import { planReset, type ResetTarget, withinLogs } from '../../../../common/client/admin/reset-offsets.ts';
import {
  deleteShareOffsets,
  describeShareGroup,
  type DescribedShareGroup,
  isShareGroup,
  setShareOffsets,
  type ShareOffset,
  shareOffsets,
} from '../../../../common/client/admin/share-groups.ts';
import { printLines } from '../../frame/output.ts';
import { EARLIEST, LATEST, type Position } from '../../../../common/client/cluster/list-offsets.ts';
import {
  byTopic,
  partitionKey,
  type TopicPartition,
} from '../../../../common/client/cluster/topic-partition.ts';
import { parseTime } from '../../../../common/base/text/time-text.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { listFilter, printError, printNote, printRows } from './group-output.ts';
import { exceptionName, exceptionText, kafkaTool, reasonOf } from '../common/kafka-tool.ts';
import { positionsInFile } from './offsets-file.ts';
import { type ParsedOptions, UsageError, withoutEffect } from '../common/option-parser.ts';
import { refuseSeveral, stateOf } from './offset-reset.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  list: { describe: 'List the share groups.' },
  describe: { describe: 'Show where groups are in each partition, and how many records are left.' },
  delete: { describe: 'Delete groups that have no members.' },
  'reset-offsets': { describe: 'Change where a group without members goes on.' },
  'delete-offsets': { describe: 'Forget where a group without members is in topics.' },
  group: { argument: 'group', describe: 'The group. May be repeated, but for changes of offsets.' },
  'all-groups': { describe: 'All share groups.' },
  topic: {
    argument: 'topic',
    describe:
      'The topic whose offsets are reset or deleted. For a reset, topic:0,1 names some partitions. May be repeated.',
  },
  'all-topics': { describe: 'With --reset-offsets: all topics that the group has begun with.' },
  members: { describe: 'With --describe: the members.' },
  offsets: { describe: 'With --describe: the partitions. This is the default.' },
  state: {
    argument: 'states',
    isOptional: true,
    describe: 'With --describe: the state of the group. With --list: the states, or only groups in these.',
  },
  verbose: { describe: 'With --describe: show epochs, too.' },
  'to-earliest': { describe: 'Reset to the first record.' },
  'to-latest': { describe: 'Reset to the end.' },
  'to-current': { describe: 'Reset to the present offset.' },
  'to-offset': { argument: 'offset', describe: 'Reset to this offset.' },
  'to-datetime': {
    argument: 'time',
    describe: 'Reset to the first record from a time on: 2026-01-31T08:00:00.000.',
  },
  'from-file': { argument: 'file', describe: 'Reset to the offsets that --export has written.' },
  'dry-run': { describe: 'Only show what --reset-offsets would do.' },
  execute: { describe: 'Carry out --reset-offsets.' },
  export: { describe: 'Print the offsets of --reset-offsets as CSV.' },
  timeout: withoutEffect('ms'),
} as const;

type Name = keyof typeof OPTIONS;
type Options = ParsedOptions<Name>;

const ACTIONS = ['list', 'describe', 'delete', 'reset-offsets', 'delete-offsets'] as const;
const SCENARIOS: readonly Name[] = [
  'to-offset',
  'to-datetime',
  'to-earliest',
  'to-latest',
  'to-current',
  'from-file',
];
const SCOPES: readonly Name[] = ['topic', 'all-topics', 'from-file'];
const STATES = ['Dead', 'Stable', 'Empty'];
const MISSING = '-';

/** `kafka-share-groups.sh` */
export const shareGroupsTool = kafkaTool({
  about: 'Lists, describes and deletes share groups, and resets their offsets',
  options: OPTIONS,
  helpsAlways: true,
  async run(context, options) {
    checkOptions(options);
    const action = ACTIONS.find(name => options.has(name))!;
    try {
      await withClient(context, connectionOf(options), client => RUN[action](context, client, options));
    } catch (error) {
      if (error instanceof ToolError) throw new UsageError(error.message);
      if (!(error instanceof KafkaError)) throw error;
      // Apache Kafka's tool prints the exception inside of another one, and ends with the exit code 0.
      printError(context, `Executing share group command failed due to ${exceptionText(error)}`);
    }
    return 0;
  },
});

function checkOptions(options: Options): void {
  options.require('bootstrap-server');
  const takesOneOf = (action: string, names: readonly string[]) =>
    new UsageError(
      `Option [${action}] takes one of these options: ${names.map(name => `[${name}]`).join(', ')}`,
    );
  const hasGroups = options.has('group') || options.has('all-groups');
  if (options.has('describe')) {
    if (!hasGroups) throw takesOneOf('describe', ['all-groups', 'group']);
    const shown = (['members', 'offsets', 'state'] as const).filter(name => options.has(name));
    if (shown.length > 1) {
      throw new UsageError(
        'Option [describe] takes at most one of these options: [members], [offsets], [state]',
      );
    }
    if (options.value('state') !== undefined) {
      throw new UsageError('Option [describe] does not take a value for [state]');
    }
  }
  if (options.has('delete')) {
    if (!hasGroups) throw new UsageError('Option [delete] takes the options [group] or [all-groups].');
    if (options.has('group') && options.has('all-groups'))
      throw new UsageError('Option [delete] takes either [group] or [all-groups], not both.');
    if (options.has('topic') || options.has('all-topics'))
      throw new UsageError('Option [delete] does not take the options [topic] or [all-topics].');
  }
  if (options.has('delete-offsets') && !(options.has('group') && options.has('topic'))) {
    throw new UsageError('Option [delete-offsets] takes the following options: [group], [topic]');
  }
  if (options.has('reset-offsets')) checkReset(options, takesOneOf);
  options.refuse('group', ['all-groups', 'list']);
  options.refuse('topic', ['list', 'describe', 'delete']);
  if (ACTIONS.filter(name => options.has(name)).length !== 1) {
    throw new UsageError(
      'Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.',
    );
  }
}

function checkReset(options: Options, takesOneOf: (action: string, names: readonly string[]) => Error): void {
  if (options.has('dry-run') && options.has('execute'))
    throw new UsageError('Option [reset-offsets] only accepts one of [execute] and [dry-run]');
  if (!options.has('dry-run') && !options.has('execute'))
    throw new UsageError('Option [reset-offsets] takes the option: [execute] or [dry-run]');
  if (!options.has('group')) throw new UsageError('Option [reset-offsets] takes the option: [group]');
  for (const names of [SCOPES, SCENARIOS]) {
    if (!names.some(name => options.has(name))) throw takesOneOf('reset-offsets', names.toSorted());
    refuseSeveral(options, names);
  }
}

async function groupIds(client: ClusterClient, options: Options): Promise<readonly string[]> {
  if (!options.has('all-groups')) return [...new Set(options.values('group'))].sort();
  return (await listGroups(client)).filter(isShareGroup).map(({ id }) => id);
}

const RUN: Readonly<
  Record<
    (typeof ACTIONS)[number],
    (context: ToolContext, client: ClusterClient, options: Options) => Promise<void>
  >
> = {
  async list(context, client, options) {
    const hasState = listFilter('state', STATES, options.value('state'));
    const groups = (await listGroups(client)).filter(isShareGroup).filter(({ state }) => hasState(state));
    if (!options.has('state')) {
      for (const { id } of groups) context.print(id);
      return;
    }
    const width = Math.max(15, ...groups.map(({ id }) => id.length));
    for (const [id, state] of [['GROUP', 'STATE'], ...groups.map(group => [group.id, group.state])])
      context.print(`${id!.padEnd(width)} ${state}`);
  },

  async describe(context, client, options) {
    const isVerbose = options.has('verbose');
    await allAtOnce(context, await groupIds(client, options), async (id, own) => {
      const group = await describeShareGroup(client, id);
      if (options.has('members')) printMembers(own, group, isVerbose);
      else if (options.has('state')) await printState(own, client, group, isVerbose);
      else printOffsets(own, id, await shareOffsets(client, id), isVerbose);
    });
  },

  async delete(context, client, options) {
    const known = new Map((await listGroups(client)).map(group => [group.id, group]));
    const ids = await groupIds(client, options);
    const obstacleOf = (id: string): string | undefined => {
      const group = known.get(id);
      if (group === undefined) return undefined;
      if (!isShareGroup(group))
        return `java.lang.IllegalArgumentException: Group '${id}' is not a share group.`;
      if (group.state === 'Empty') return undefined;
      return `${exceptionName(Errors.NON_EMPTY_GROUP)}: Share group '${id}' is not EMPTY.`;
    };
    const errors = await deleteGroups(
      client,
      ids.filter(id => obstacleOf(id) === undefined),
    );
    const deleted: string[] = [];
    const failed: string[] = [];
    for (const id of ids) {
      const error = errors.get(id);
      const refusal = error === undefined ? obstacleOf(id) : exceptionText(error);
      if (refusal === undefined) deleted.push(`'${id}'`);
      else failed.push(`* Group '${id}' could not be deleted due to: ${refusal}`);
    }
    const names = deleted.join(', ');
    if (failed.length === 0) {
      context.print(`Deletion of requested share groups (${names}) was successful.`);
      return;
    }
    printError(context, 'Deletion of some share groups failed:');
    for (const line of failed) context.print(line);
    if (deleted.length > 0)
      printLines(context, ['', `These share groups were deleted successfully: ${names}`]);
  },

  async 'reset-offsets'(context, client, options) {
    const group = options.value('group')!;
    const state = await stateOf(describeShareGroup(client, group));
    if (state !== 'Empty' && state !== 'Dead') throw new ToolError(`Share group '${group}' is not empty.`);
    const positions = await resetPlan(context, client, options, group);
    if (options.has('execute')) await setShareOffsets(client, group, positions);
    if (options.has('export')) {
      const lines = positions.map(({ topic, partition, offset }) => `${topic},${partition},${offset}`);
      printLines(context, [...lines, '']);
      return;
    }
    const rows = positions.map(({ topic, partition, offset }) => [group, topic, partition, String(offset)]);
    printRows(context, [15, 15, -10], [['GROUP', 'TOPIC', 'PARTITION', 'NEW-OFFSET'], ...rows]);
  },

  async 'delete-offsets'(context, client, options) {
    const group = options.value('group')!;
    const topics = [...new Set(options.values('topic'))].sort();
    let statuses: ReadonlyMap<string, string>;
    try {
      const results = await deleteShareOffsets(client, group, topics);
      statuses = new Map(
        Array.from(results, ([topic, { errorCode = Errors.NONE, errorMessage }]) => [
          topic,
          errorCode === Errors.NONE ? 'Successful' : `Error: ${errorMessage ?? exceptionName(errorCode)}`,
        ]),
      );
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      printError(context, reasonOf(error));
      statuses = new Map(topics.map(topic => [topic, `Error: ${reasonOf(error)}`]));
    }
    const rows = topics.map(topic => [topic, statuses.get(topic) ?? MISSING]);
    printRows(context, [15], [['TOPIC', 'STATUS'], ...rows]);
  },
};

function printOffsets(
  context: ToolContext,
  group: string,
  offsets: readonly ShareOffset[],
  isVerbose: boolean,
): void {
  if (offsets.length === 0) {
    printLines(context, ['', `Share group '${group}' has no offset information.`]);
    return;
  }
  const epoch = (text: string | number) => (isVerbose ? [text] : []);
  const rows = offsets.map(({ topic, partition, leaderEpoch, offset, lag }) => [
    ...[group, topic, partition, ...epoch(leaderEpoch)],
    ...[String(offset ?? MISSING), String(lag ?? MISSING)],
  ]);
  const head = ['GROUP', 'TOPIC', 'PARTITION', ...epoch('LEADER-EPOCH'), 'START-OFFSET', 'LAG'];
  printRows(context, [15, 15, -10, ...(isVerbose ? [-13] : []), -13], [head, ...rows]);
}

/** Prints a note if the group has no members. Returns whether there are rows to print. */
function hasRows(context: ToolContext, { id, state }: DescribedShareGroup, rows: number): boolean {
  if (state === 'Empty') printNote(context, `Share group '${id}' has no active members.`);
  return rows > 0;
}

function printMembers(context: ToolContext, group: DescribedShareGroup, isVerbose: boolean): void {
  const { id, members } = group;
  if (!hasRows(context, group, members.length)) return;
  const epoch = (text: string | number) => (isVerbose ? [text] : []);
  const rows = members
    .toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1))
    .map(member => [
      ...[id, member.memberId, member.host, member.clientId, member.partitions.length],
      ...[...epoch(member.epoch), assignmentText(member.partitions)],
    ]);
  const head = ['GROUP', 'CONSUMER-ID', 'HOST', 'CLIENT-ID', '#PARTITIONS', ...epoch('MEMBER-EPOCH')];
  printRows(context, [15, 15, 15, 15, -12, ...(isVerbose ? [-13] : [])], [[...head, 'ASSIGNMENT'], ...rows]);
}

/** `topic:0,1;other:0` */
function assignmentText(partitions: readonly TopicPartition[]): string {
  return Array.from(byTopic(partitions), ([topic, own]) => {
    const numbers = own.map(({ partition }) => partition).sort((a, b) => a - b);
    return `${topic}:${numbers.join(',')}`;
  })
    .sort()
    .join(';');
}

async function printState(
  context: ToolContext,
  client: ClusterClient,
  group: DescribedShareGroup,
  isVerbose: boolean,
): Promise<void> {
  hasRows(context, group, 1);
  const { id, host, port } = await findCoordinator(client, group.id);
  const epochs = (...texts: (string | number)[]) => (isVerbose ? texts : []);
  const row = [
    ...[group.id, `${host}:${port}  (${id})`, group.state],
    ...[...epochs(group.epoch, group.assignmentEpoch), group.members.length],
  ];
  const head = [
    'GROUP',
    'COORDINATOR (ID)',
    'STATE',
    ...epochs('GROUP-EPOCH', 'ASSIGNMENT-EPOCH'),
    '#MEMBERS',
  ];
  printRows(context, [15, 25, -15, ...(isVerbose ? [-12, -17] : [])], [head, row]);
}

async function resetPlan(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  group: string,
): Promise<readonly Position[]> {
  const file = options.value('from-file');
  if (file !== undefined) return withinLogs(client, positionsInFile(context, file, group));
  const present = await shareOffsets(client, group);
  const partitions = options.has('all-topics')
    ? present.map(({ topic, partition }) => ({ topic, partition }))
    : await partitionsNamed(client, options.values('topic'));
  const offsets = new Map(
    present.flatMap(({ topic, partition, offset }) =>
      offset === undefined ? [] : [[partitionKey(topic, partition), { offset }]],
    ),
  );
  return planReset(client, async () => offsets, partitions, targetOf(options));
}

function targetOf(options: Options): ResetTarget {
  if (options.has('to-earliest')) return { kind: 'time', timestamp: EARLIEST };
  if (options.has('to-latest')) return { kind: 'time', timestamp: LATEST };
  if (options.has('to-current')) return { kind: 'current' };
  const offset = options.integer('to-offset', Number.MAX_SAFE_INTEGER);
  if (offset !== undefined) return { kind: 'offset', offset };
  const time = options.value('to-datetime')!;
  const timestamp = parseTime(time);
  if (timestamp === undefined) throw new UsageError(`'${time}' is no time`);
  return { kind: 'time', timestamp };
}
