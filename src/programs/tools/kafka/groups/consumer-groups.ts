import { allAtOnce, changeAll } from '../../frame/all-at-once.ts';
import { Errors, errorName, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { partitionsNamed } from '../../../diagnosis/partition-name.ts';
import {
  deleteGroups,
  deleteOffsets,
  describeGroup,
  isConsumerGroup,
  type ListedGroup,
  listGroups,
} from '../../../../common/client/admin/groups.ts';
import { planReset, withinLogs } from '../../../../common/client/admin/reset-offsets.ts';
import { printLines } from '../../frame/output.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { commitOffsets, committedOffsets } from '../../../../common/client/cluster/group-offsets.ts';
import type { Position } from '../../../../common/client/cluster/list-offsets.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { printMembers, printOffsets, printState } from './consumer-group-tables.ts';
import { listFilter, printError, printRows } from './group-output.ts';
import { exceptionName, exceptionText, kafkaTool } from '../common/kafka-tool.ts';
import { refuseSeveral, RESET_OPTIONS, RESET_SCENARIOS, resetTargetOf, stateOf } from './offset-reset.ts';
import { offsetsLine, positionsInFile } from './offsets-file.ts';
import { type ParsedOptions, UsageError, withoutEffect } from '../common/option-parser.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  list: { describe: 'List the consumer groups.' },
  describe: { describe: 'Show how far groups are in each partition, and how many records are left.' },
  delete: { describe: 'Delete groups that have no members.' },
  'reset-offsets': { describe: 'Change where groups without members go on.' },
  'validate-regex': { argument: 'regex', describe: 'Say whether a regular expression is one of RE2.' },
  'delete-offsets': { describe: 'Forget what a group has committed for topics.' },
  group: { argument: 'group', describe: 'The group. May be repeated.' },
  'all-groups': { describe: 'All consumer groups.' },
  topic: {
    argument: 'topic',
    describe:
      'The topic whose offsets are reset or deleted, or topic:0,1 for some partitions. May be repeated.',
  },
  'all-topics': { describe: 'All topics that the group has committed offsets for.' },
  members: { describe: 'With --describe: the members.' },
  offsets: { describe: 'With --describe: the partitions. This is the default.' },
  state: {
    argument: 'states',
    isOptional: true,
    describe: 'With --describe: the state of the group. With --list: the states, or only groups in these.',
  },
  type: {
    argument: 'types',
    isOptional: true,
    describe: 'With --list: the types, or only groups of these.',
  },
  verbose: { describe: 'With --describe: also epochs, and the partitions of each member.' },
  ...RESET_OPTIONS,
  timeout: withoutEffect('ms'),
} as const;

type Name = keyof typeof OPTIONS;
type Options = ParsedOptions<Name>;

const ACTIONS = ['list', 'describe', 'delete', 'reset-offsets', 'delete-offsets'] as const;

/** `kafka-consumer-groups.sh` */
export const consumerGroupsTool = kafkaTool({
  about: 'Lists, describes and deletes consumer groups, and resets their offsets',
  options: OPTIONS,
  helpsAlways: true,
  async run(context, options) {
    const regex = options.value('validate-regex');
    if (regex !== undefined && ACTIONS.every(name => !options.has(name))) {
      context.print(await regexReport(regex));
      return 0;
    }
    checkOptions(context, options);
    const action = ACTIONS.find(name => options.has(name))!;
    try {
      await withClient(context, connectionOf(options), client => RUN[action](context, client, options));
    } catch (error) {
      if (error instanceof ToolError) throw new UsageError(error.message);
      if (!(error instanceof KafkaError)) throw error;
      // Apache Kafka's tool prints the exception wrapped in another one, and exits with code 0.
      printError(context, `Executing consumer group command failed due to ${exceptionText(error)}`);
    }
    return 0;
  },
});

async function regexReport(regex: string): Promise<string> {
  const { RE2JS, RE2JSSyntaxException } = await import('re2js');
  try {
    RE2JS.compile(regex);
    return `The regular expression \`${regex}\` is valid.`;
  } catch (error) {
    if (!(error instanceof RE2JSSyntaxException)) throw error;
    return `The regular expression \`${regex}\` is invalid: ${error.getDescription()}.`;
  }
}

function checkOptions(context: ToolContext, options: Options): void {
  options.require('bootstrap-server');
  if (options.has('describe')) {
    requireScope(options, 'describe');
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
    requireScope(options, 'delete');
    if (options.has('topic')) {
      throw new UsageError(
        'The consumer does not support topic-specific offset deletion from a consumer group.',
      );
    }
  }
  if (options.has('delete-offsets') && !(options.has('group') && options.has('topic'))) {
    throw new UsageError('Option [delete-offsets] takes the following options: [topic], [group]');
  }
  if (options.has('reset-offsets')) {
    if (options.has('dry-run') && options.has('execute')) {
      throw new UsageError('Option [reset-offsets] only accepts one of [execute] and [dry-run]');
    }
    if (!options.has('dry-run') && !options.has('execute')) {
      context.complain('WARN: nothing is changed without --execute.');
    }
    requireScope(options, 'reset-offsets');
    refuseSeveral(options, RESET_SCENARIOS);
  }
  options.refuse('group', ['all-groups', 'list']);
  options.refuse('topic', ['list', 'describe']);
  if (ACTIONS.filter(name => options.has(name)).length !== 1) {
    throw new UsageError(
      'Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets, --validate-regex',
    );
  }
}

function requireScope(options: Options, action: string): void {
  if (options.has('group') || options.has('all-groups')) return;
  throw new UsageError(`Option [${action}] takes one of these options: [all-groups], [group]`);
}

async function groupIds(client: ClusterClient, options: Options): Promise<readonly string[]> {
  if (!options.has('all-groups')) return [...new Set(options.values('group'))].sort();
  return (await listGroups(client)).filter(isConsumerGroup).map(({ id }) => id);
}

const RUN: Readonly<
  Record<
    (typeof ACTIONS)[number],
    (context: ToolContext, client: ClusterClient, options: Options) => Promise<void>
  >
> = {
  async list(context, client, options) {
    const hasState = listFilter('state', STATES, options.value('state'));
    const hasType = listFilter('types', ['Consumer', 'Classic'], options.value('type'));
    const groups = (await listGroups(client))
      .filter(isConsumerGroup)
      .filter(({ state, type }) => hasState(state) && hasType(type));
    const columns: [string, (group: ListedGroup) => string][] = [['GROUP', ({ id }) => id]];
    if (options.has('type')) columns.push(['TYPE', ({ type }) => type]);
    if (options.has('state')) columns.push(['STATE', ({ state }) => state]);
    if (columns.length === 1) {
      for (const { id } of groups) context.print(id);
      return;
    }
    const width = Math.max(15, ...groups.map(({ id }) => id.length)) + 10;
    const line = (cells: readonly string[]): string =>
      cells.map((cell, index) => cell.padEnd(index === 0 ? width : 20)).join(' ');
    context.print(line(columns.map(([title]) => title)));
    for (const group of groups) context.print(line(columns.map(([, cell]) => cell(group))));
  },

  async describe(context, client, options) {
    await allAtOnce(context, await groupIds(client, options), async (id, own) => {
      const group = await describeGroup(client, id);
      const isVerbose = options.has('verbose');
      if (options.has('members')) printMembers(own, group, isVerbose);
      else if (options.has('state')) await printState(own, client, group, isVerbose);
      else await printOffsets(own, client, group, isVerbose);
    });
  },

  async delete(context, client, options) {
    const ids = await groupIds(client, options);
    const errors = await deleteGroups(client, ids);
    const deleted = ids.filter(id => !errors.has(id));
    const failed = ids
      .filter(id => errors.has(id))
      .map(id => `* Group '${id}' could not be deleted due to: ${exceptionText(errors.get(id)!)}`);
    const names = `'${deleted.join(', ')}'`;
    if (failed.length === 0) {
      context.print(`Deletion of requested consumer groups (${names}) was successful.`);
      return;
    }
    printError(context, 'Deletion of some consumer groups failed:');
    for (const line of failed) context.print(line);
    if (deleted.length > 0)
      printLines(context, ['', `These consumer groups were deleted successfully: ${names}`]);
  },

  async 'reset-offsets'(context, client, options) {
    const plans = await allAtOnce(context, await groupIds(client, options), async (group, own) => {
      const state = await stateOf(describeGroup(client, group));
      if (state === 'Empty' || state === 'Dead')
        return { group, positions: await resetPlan(own, client, options, group) };
      printError(
        own,
        `Assignments can only be reset if the group '${group}' is inactive, but the current state is ${state}.`,
      );
      return { group, positions: [] };
    });
    const planned = new Map(plans.map(({ group, positions }) => [group, positions]));
    if (options.has('execute'))
      await changeAll(context, [...planned.keys()], group =>
        commitOffsets(client, group, planned.get(group)!),
      );
    if (options.has('export')) {
      const isOne = options.values('group').length === 1;
      const lines = plans.flatMap(({ group, positions }) =>
        positions.map(({ topic, partition, offset }) =>
          offsetsLine([...(isOne ? [] : [group]), topic, partition, offset]),
        ),
      );
      printLines(context, [...lines, '']);
      return;
    }
    const rows = plans.flatMap(({ group, positions }) =>
      positions.map(({ topic, partition, offset }) => [group, topic, partition, String(offset)]),
    );
    printRows(context, [15, 15, -10], [['GROUP', 'TOPIC', 'PARTITION', 'NEW-OFFSET'], ...rows]);
  },

  async 'delete-offsets'(context, client, options) {
    const group = options.value('group')!;
    const topics = options.values('topic');
    const partitions = await partitionsNamed(client, topics);
    let results = new Map<string, number>();
    try {
      results = await deleteOffsets(client, group, partitions);
      const isWhole = [...results.values()].every(code => code === Errors.NONE);
      if (isWhole) {
        context.print(`Request succeeded for deleting offsets from group ${group}.`);
      } else {
        printError(context, 'Encountered some partition-level error, see the follow-up details.');
      }
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      results = new Map(partitions.map(each => [partitionKey(each.topic, each.partition), error.code]));
      printError(
        context,
        DELETE_ERRORS.get(error.code)?.(group) ?? `Encountered some unknown error: ${errorName(error.code)}`,
      );
    }
    const rows = partitions.map(({ topic, partition }) => {
      const code = results.get(partitionKey(topic, partition)) ?? Errors.NONE;
      return [topic, partition, code === Errors.NONE ? 'Successful' : `Error: :${exceptionName(code)}`];
    });
    printRows(context, [15, -10, -15], [['TOPIC', 'PARTITION', 'STATUS'], ...rows]);
  },
};

const DELETE_ERRORS: ReadonlyMap<number, (group: string) => string> = new Map<
  number,
  (group: string) => string
>([
  [Errors.INVALID_GROUP_ID, group => `'${group}' is not valid.`],
  [Errors.GROUP_ID_NOT_FOUND, group => `'${group}' does not exist.`],
  [Errors.GROUP_AUTHORIZATION_FAILED, group => `Access to '${group}' is not authorized.`],
  [
    Errors.NON_EMPTY_GROUP,
    group => `Deleting offsets of a consumer group '${group}' is forbidden if the group is not empty.`,
  ],
]);

const STATES = [
  'PreparingRebalance',
  'CompletingRebalance',
  'Stable',
  'Dead',
  'Empty',
  'Assigning',
  'Reconciling',
];

async function resetPlan(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  group: string,
): Promise<readonly Position[]> {
  const file = options.value('from-file');
  if (file !== undefined) return withinLogs(client, positionsInFile(context, file, group));
  if (!options.has('all-topics') && !options.has('topic')) {
    throw new UsageError('One of the reset scopes should be defined: --all-topics, --topic.');
  }
  const partitions = options.has('all-topics')
    ? [...(await committedOffsets(client, group)).values()]
    : await partitionsNamed(client, options.values('topic'));
  return planReset(
    client,
    () => committedOffsets(client, group),
    partitions,
    resetTargetOf(context, options),
  );
}
