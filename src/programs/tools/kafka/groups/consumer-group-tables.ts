import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { findCoordinator } from '../../../../common/client/cluster/coordinator.ts';
import {
  type DescribedGroup,
  type DescribedMember,
  type GroupPosition,
  groupPositions,
} from '../../../../common/client/admin/groups.ts';
import { byTopic, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { printError, printNote, printRows } from './group-output.ts';

/* The tables of `kafka-consumer-groups.sh --describe`. */

const MISSING = '-';

/** A title, a width as {@link printRows} takes it, and the cell of a row; `false` for a column that is left out. */
type Column<Row> =
  readonly [string, number, (row: Row) => string | number | bigint | boolean | undefined] | false;

function printColumns<Row>(context: ToolContext, all: readonly Column<Row>[], rows: readonly Row[]): void {
  const columns = all.filter(column => column !== false);
  printRows(
    context,
    columns.map(([, width]) => width),
    [
      columns.map(([title]) => title),
      ...rows.map(row => columns.map(([, , cell]) => String(cell(row) ?? MISSING))),
    ],
  );
}

/** Prints the note that belongs to the group's state. Returns whether there are rows to print. */
function hasRows(context: ToolContext, { id, state }: DescribedGroup, rows: number): boolean {
  if (state === 'Empty') printNote(context, `Consumer group '${id}' has no active members.`);
  else if (state === 'Dead') printError(context, `Consumer group '${id}' does not exist.`);
  else if (state !== 'Stable') printNote(context, `Warning: Consumer group '${id}' is rebalancing.`);
  return state !== 'Dead' && rows > 0;
}

export async function printOffsets(
  context: ToolContext,
  client: ClusterClient,
  group: DescribedGroup,
  isVerbose: boolean,
): Promise<void> {
  const positions = await groupPositions(client, group);
  if (!hasRows(context, group, positions.length)) return;
  const columns: Column<GroupPosition>[] = [
    ['GROUP', 15, () => group.id],
    ['TOPIC', 15, ({ topic }) => topic],
    ['PARTITION', -10, ({ partition }) => partition],
    isVerbose && ['LEADER-EPOCH', -15, ({ leaderEpoch }) => leaderEpoch],
    ['CURRENT-OFFSET', -15, ({ offset }) => offset],
    ['LOG-END-OFFSET', -15, ({ end }) => end],
    ['LAG', -15, ({ lag }) => lag],
    ['CONSUMER-ID', 15, ({ member }) => member?.memberId],
    ['HOST', 15, ({ member }) => member?.host],
    ['CLIENT-ID', 0, ({ member }) => member?.clientId],
  ];
  printColumns(context, columns, positions);
}

export function printMembers(context: ToolContext, group: DescribedGroup, isVerbose: boolean): void {
  const { members } = group;
  // Apache Kafka's tool prints the head of the table for a group without members too.
  hasRows(context, group, members.length);
  const hasInstances = members.some(({ instanceId }) => instanceId !== null);
  const isMigrating = [true, false].every(kind =>
    members.some(({ progress }) => progress?.isUpgraded === kind),
  );
  const columns: Column<DescribedMember>[] = [
    ['GROUP', 15, () => group.id],
    ['CONSUMER-ID', 15, ({ memberId }) => memberId],
    hasInstances && ['GROUP-INSTANCE-ID', 17, ({ instanceId }) => instanceId ?? ''],
    ['HOST', 15, ({ host }) => host],
    ['CLIENT-ID', 15, ({ clientId }) => clientId],
    ['#PARTITIONS', -15, ({ partitions }) => partitions.length],
    !isVerbose && ['', 0, () => ''],
    isVerbose && ['CURRENT-EPOCH', -15, ({ progress }) => progress?.epoch],
    isVerbose && ['CURRENT-ASSIGNMENT', 20, ({ partitions }) => assignmentText(partitions)],
    isVerbose && ['TARGET-EPOCH', -15, () => group.assignmentEpoch],
    isVerbose && ['TARGET-ASSIGNMENT', 20, ({ progress }) => assignmentText(progress?.target ?? [])],
    isVerbose && isMigrating && ['UPGRADED', 0, ({ progress }) => progress?.isUpgraded],
  ];
  printColumns(context, columns, members);
}

/** `a:0,1;b:2`; `undefined` without partitions. */
function assignmentText(partitions: readonly TopicPartition[]): string | undefined {
  const topics = Array.from(
    byTopic(partitions),
    ([topic, own]) => `${topic}:${own.map(each => each.partition).sort((a, b) => a - b)}`,
  );
  return topics.length === 0 ? undefined : topics.sort().join(';');
}

export async function printState(
  context: ToolContext,
  client: ClusterClient,
  group: DescribedGroup,
  isVerbose: boolean,
): Promise<void> {
  if (!hasRows(context, group, 1)) return;
  const { id, host, port } = await findCoordinator(client, group.id);
  const columns: Column<DescribedGroup>[] = [
    ['GROUP', 15, () => group.id],
    ['COORDINATOR (ID)', 25, () => `${host}:${port}  (${id})`],
    ['ASSIGNMENT-STRATEGY', -20, ({ assignor }) => (assignor === '' ? undefined : assignor)],
    ['STATE', -20, ({ state }) => state],
    isVerbose && ['GROUP-EPOCH', -15, ({ epoch }) => epoch],
    isVerbose && ['TARGET-ASSIGNMENT-EPOCH', -25, ({ assignmentEpoch }) => assignmentEpoch],
    ['#MEMBERS', 0, ({ members }) => members.length],
  ];
  printColumns(context, columns, [group]);
}
