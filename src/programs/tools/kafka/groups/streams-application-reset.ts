import { add64, type Offset } from '../../../../common/base/int64.ts';
import { planReset } from '../../../../common/client/admin/reset-offsets.ts';
import {
  activeMembers,
  internalTopics,
  removeMembers,
  requireCommitRights,
} from '../../../../common/client/admin/streams-applications.ts';
import { deleteTopics, listTopics, topicsAllowing } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../../common/client/cluster/group-offsets.ts';
import {
  EARLIEST,
  LATEST,
  type Position,
  positionsAt,
} from '../../../../common/client/cluster/list-offsets.ts';
import {
  comparePartitions,
  partitionKey,
  type TopicPartition,
} from '../../../../common/client/cluster/topic-partition.ts';
import { DEFAULT_BOOTSTRAP_SERVER } from '../../../../common/client/connection/bootstrap-servers.ts';
import { partitionsNamed } from '../../../diagnosis/partition-name.ts';
import { printLines } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { CONNECTION_OPTIONS } from '../common/common-options.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import type { ParsedOptions } from '../common/option-parser.ts';
import { refuseSeveral, RESET_OPTIONS, RESET_SCENARIOS, resetTargetOf } from './offset-reset.ts';
import { positionsInFile } from './offsets-file.ts';
import { AclOperationCode } from '../../../../common/security/acl/acl.ts';

const { 'to-current': _current, execute: _execute, export: _export, ...TARGET_OPTIONS } = RESET_OPTIONS;

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  ...TARGET_OPTIONS,
  'bootstrap-server': {
    argument: 'host:port,...',
    describe: `Brokers to connect to. Default: ${DEFAULT_BOOTSTRAP_SERVER}.`,
  },
  'config-file': { argument: 'file', describe: 'The old name of --command-config.' },
  'application-id': { argument: 'id', describe: 'REQUIRED: the application.id.' },
  'input-topics': {
    argument: 'topic,...',
    describe: 'The topics whose offsets are reset, by default to their first records.',
  },
  'intermediate-topics': { argument: 'topic,...', describe: 'Deprecated: topics to reset to their ends.' },
  'internal-topics': { argument: 'topic,...', describe: 'Delete only these internal topics. Default: all.' },
  'from-file': { argument: 'file', describe: 'Reset to the offsets in lines of topic,partition,offset.' },
  'dry-run': { describe: 'Only show what would be done.' },
  force: { describe: 'Remove the members of the group first. Stop all instances before you use this.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** The offsets to commit, and the lines that describe them. */
interface OffsetPlan {
  readonly positions: readonly Position[];
  readonly lines: readonly string[];
}

/** `kafka-streams-application-reset.sh`. It checks all arguments against the cluster before it changes anything. */
export const streamsApplicationResetTool = kafkaTool({
  about:
    'Resets the offsets of a stopped Kafka Streams application and deletes its internal topics, which cannot be ' +
    'undone: try --dry-run first. Delete the local state of each instance too (KafkaStreams.cleanUp)',
  options: OPTIONS,
  helpsAlways: true,
  complaint: 'ERROR: ',
  async run(context, options) {
    options.require('application-id');
    refuseSeveral(options, RESET_SCENARIOS.filter(name => name in OPTIONS) as (keyof typeof OPTIONS)[]);
    options.refuse('config-file', ['command-config']);
    if (options.has('config-file')) {
      context.print(
        'Option --config-file has been deprecated and will be removed in a future version. Use --command-config instead.',
      );
    }
    const connection = {
      bootstrapServer: options.value('bootstrap-server') ?? DEFAULT_BOOTSTRAP_SERVER,
      commandConfig: options.value('command-config') ?? options.value('config-file'),
    };
    return await withClient(context, connection, client => reset(context, client, options));
  },
});

async function reset(context: ToolContext, client: ClusterClient, options: Options): Promise<number> {
  const id = options.value('application-id')!;
  const isDry = options.has('dry-run');
  if (!options.has('force')) await refuseActive(client, id);
  const topics = (await listTopics(client)).map(({ name }) => name);
  const offsets = await planOffsets(context, client, options, topics);
  const doomed = await topicsToDelete(context, client, options, topics);
  await requireCommitRights(client, id, offsets.positions);
  const members = options.has('force') ? await activeMembers(client, id) : [];
  if (members.length > 0) {
    context.print(`Force deleting all active members in the group: ${id}`);
    if (!isDry) await removeMembers(client, id, members);
  }
  if (isDry)
    context.print(
      '----Dry run displays the actions which will be performed when running Streams Reset Tool----',
    );
  else await change(context, client, id, [...new Set(doomed)], offsets.positions);
  printLines(context, offsets.lines);
  if (offsets.positions.length > 0) context.print('Done.');
  const kind = options.has('internal-topics') ? 'specified' : 'inferred';
  context.print(`Deleting ${kind} internal topics ${javaList(doomed)}`);
  context.print('Done.');
  return userTopics(options).every(topic => topics.includes(topic)) ? 0 : 1;
}

/** Deletes first, because DeleteTopics has no dry run. A refused deletion then changes nothing. */
async function change(
  context: ToolContext,
  client: ClusterClient,
  id: string,
  doomed: readonly string[],
  positions: readonly Position[],
): Promise<void> {
  // Only a permission on the cluster can delete the other topics, so those are tried first.
  const allowed = await topicsAllowing(client, AclOperationCode.DELETE);
  const parts = [doomed.filter(name => !allowed.has(name)), doomed.filter(name => allowed.has(name))];
  // An instance may have started, or joined again after --force.
  await refuseActive(client, id);
  let state = 'No offset was changed, but some internal topics may be deleted.';
  try {
    for (const part of parts) if (part.length > 0) await deleteTopics(client, part);
    state =
      'The internal topics are deleted, but only some of the offsets may be reset. --shift-by would move those again.';
    await commitOffsets(client, id, positions);
  } catch (error) {
    context.complain(
      `WARN ${state} Keep the application stopped, remove the cause, and run this command again. ` +
        'Leave the deleted topics out of --internal-topics.',
    );
    throw error;
  }
}

async function refuseActive(client: ClusterClient, id: string): Promise<void> {
  const members = await activeMembers(client, id);
  if (members.length === 0) return;
  const names = javaList(members.map(({ memberId, host }) => `${memberId} at ${host}`));
  throw new ToolError(
    `java.lang.IllegalStateException: Consumer group '${id}' is still active, with the members ${names}. Stop all ` +
      'instances of the application. If they are stopped and their sessions have not ended yet, use --force.',
  );
}

function listOf(options: Options, name: `${'input' | 'intermediate' | 'internal'}-topics`): string[] {
  return options.values(name).flatMap(value => value.split(',').filter(topic => topic !== ''));
}

function userTopics(options: Options): string[] {
  return [...listOf(options, 'input-topics'), ...listOf(options, 'intermediate-topics')];
}

function javaList(items: readonly string[]): string {
  return `[${items.join(', ')}]`;
}

async function topicsToDelete(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  topics: readonly string[],
): Promise<string[]> {
  const ofUser = userTopics(options);
  const found = await internalTopics(client, options.value('application-id')!, topics, ofUser);
  if (!options.has('internal-topics')) {
    for (const { name, verdict, reason } of found)
      if (verdict !== 'own') context.complain(`WARN Topic ${name} is kept: ${reason}.`);
    const own = found.filter(({ verdict }) => verdict === 'own').map(({ name }) => name);
    const doubtful = found.filter(({ verdict }) => verdict === 'doubtful').map(({ name }) => name);
    if (doubtful.length === 0) return own;
    throw new ToolError(
      `Nothing was changed, because it is not known whether ${javaList(doubtful)} belong to this application. If it ` +
        'keeps a topic of its own, it counts its input twice. Run the command again with ' +
        `--internal-topics=${own.join(',')} and add to that list each of these topics that is the application's.`,
    );
  }
  const named = listOf(options, 'internal-topics');
  for (const name of named) {
    if (ofUser.includes(name))
      throw new ToolError(
        `java.lang.IllegalArgumentException: ${name} is named both as internal and as input. Nothing was changed. Remove it from one of the lists.`,
      );
    const topic = found.find(each => each.name === name);
    if (topic !== undefined && topic.verdict !== 'foreign') continue;
    throw new ToolError(
      `java.lang.IllegalArgumentException: --internal-topics names ${name}, but ` +
        `${topic?.reason ?? 'the application has no such internal topic'}. Nothing was changed. ` +
        '--dry-run without that option lists the internal topics.',
    );
  }
  for (const { name, verdict } of found)
    if (verdict !== 'foreign' && !named.includes(name))
      context.complain(`WARN Topic ${name} is kept, with any state of the application in it.`);
  return named;
}

async function planOffsets(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  topics: readonly string[],
): Promise<OffsetPlan> {
  const [input, intermediate] = [listOf(options, 'input-topics'), listOf(options, 'intermediate-topics')];
  if (input.length + intermediate.length === 0)
    return { positions: [], lines: ['No input or intermediate topics specified. Skipping seek.'] };
  const lines: string[] = [];
  const addList = (head: string, items: readonly string[]): void => {
    if (items.length > 0) lines.push([head, ...items].join('\n'));
  };
  const missing = (names: readonly string[]): string[] => names.filter(name => !topics.includes(name));
  const partitionsOf = async (names: readonly string[]): Promise<TopicPartition[]> => {
    const present = [...new Set(names)].filter(name => topics.includes(name));
    return present.length === 0 ? [] : (await partitionsNamed(client, present)).sort(comparePartitions);
  };
  if (intermediate.length > 0)
    lines.push('WARN: `--intermediate-topics` is deprecated and will be removed in a future release');
  if (input.length > 0) lines.push(`Reset-offsets for input topics ${javaList(input)}`);
  if (intermediate.length > 0) lines.push(`Seek-to-end for intermediate topics ${javaList(intermediate)}`);
  addList(
    'Following input topics are not found, skipping them',
    missing(input).map(name => `Topic: ${name}`),
  );
  addList(
    'Following intermediate topics are not found, skipping them',
    missing(intermediate).map(name => `Topic:${name}`),
  );
  const group = `(for consumer group ${options.value('application-id')})`;
  const moved = await planInput(context, client, options, await partitionsOf(input));
  addList(`Following input topics offsets will be reset to ${group}`, moved.lines);
  const skipped = await partitionsOf(intermediate.filter(name => !input.includes(name)));
  addList(
    `Following intermediate topics offsets will be reset to end ${group}`,
    skipped.map(({ topic }) => `Topic: ${topic}`),
  );
  const ends = skipped.length === 0 ? [] : await positionsAt(client, skipped, LATEST);
  return { positions: [...moved.positions, ...ends], lines: lines.flatMap(text => text.split('\n')) };
}

async function planInput(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  partitions: readonly TopicPartition[],
): Promise<OffsetPlan> {
  if (partitions.length === 0) return { positions: [], lines: [] };
  const wanted = offsetsOf(await wantedPositions(context, client, options, partitions));
  const starts = offsetsOf(await positionsAt(client, partitions, EARLIEST));
  const ends = offsetsOf(await positionsAt(client, partitions, LATEST));
  const isByTime = options.has('to-datetime') || options.has('by-duration');
  const isByNumber = options.has('to-offset') || options.has('shift-by') || options.has('from-file');
  const notes: string[] = [];
  const positions = partitions.map(each => {
    const [offset, start, end] = [wanted(each), starts(each), ends(each)];
    const { topic, partition } = each;
    if (isByTime && offset >= end) {
      notes.push(
        `Partition ${partition} from topic ${topic} is empty, without a committed record. Falling back to latest known offset.`,
      );
    }
    if (offset > start && offset < end) return { topic, partition, offset };
    const [side, limit] = offset < end ? ['lower than earliest', start] : ['higher than latest', end];
    if (isByNumber) notes.push(`New offset (${offset}) is ${side} offset. Value will be set to ${limit}`);
    return { topic, partition, offset: limit };
  });
  const rows = positions.map(
    each => `Topic: ${each.topic} Partition: ${each.partition} Offset: ${each.offset}`,
  );
  return { positions, lines: [...notes, ...rows] };
}

/** The positions that the options ask for, which may be outside the logs. */
async function wantedPositions(
  context: ToolContext,
  client: ClusterClient,
  options: Options,
  partitions: readonly TopicPartition[],
): Promise<readonly Position[]> {
  const id = options.value('application-id')!;
  const file = options.value('from-file');
  if (file !== undefined) return positionsInFile(context, file, id);
  if (!Object.keys(TARGET_OPTIONS).some(name => name !== 'dry-run' && options.order.includes(name)))
    return positionsAt(client, partitions, EARLIEST);
  const target = resetTargetOf(context, options as ParsedOptions);
  if (target.kind === 'offset') return partitions.map(each => ({ ...each, offset: target.offset }));
  const present = () => committedOffsets(client, id);
  if (target.kind !== 'shift') return planReset(client, present, partitions, target);
  const current = await planReset(client, present, partitions, { kind: 'current' });
  return current.map(each => ({ ...each, offset: add64(each.offset, target.by) }));
}

/** Returns a function that looks up the offset of a partition. Only a file can lack one. */
function offsetsOf(positions: readonly Position[]): (partition: TopicPartition) => Offset {
  const offsets = new Map(positions.map(each => [partitionKey(each.topic, each.partition), each.offset]));
  return ({ topic, partition }) => {
    const key = partitionKey(topic, partition);
    const offset = offsets.get(key);
    if (offset === undefined)
      throw new ToolError(`--from-file has no offset for ${key}. Nothing was changed.`);
    return offset;
  };
}
