import type { Int64 } from '../../../../common/base/int64.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { changeAll } from '../../frame/all-at-once.ts';
import { type Command, command } from '../../frame/command.ts';
import { heading, printJson, printTable } from '../../frame/output.ts';
import { checkMirroredReset, mirroredDeletionWarnings } from '../../../diagnosis/mirrored-groups.ts';
import { ifGiven } from '../../../diagnosis/refusals.ts';
import { committedOffsets } from '../../../../common/client/cluster/group-offsets.ts';
import { partitionNamed, partitionsNamed } from '../../../diagnosis/partition-name.ts';
import { notesOnLag, withRecordLags } from '../../../diagnosis/record-lag.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import {
  deleteGroup,
  describeGroup,
  groupPositions,
  listGroups,
} from '../../../../common/client/admin/groups.ts';
import {
  parseResetTarget,
  planReset,
  RESET_TARGETS,
  resettableOffsets,
} from '../../../../common/client/admin/reset-offsets.ts';
import { findShareGroup, sharePositions } from '../../../../common/client/admin/share-groups.ts';

const GROUPS = { groups: { type: 'string', array: true, demandOption: true, describe: 'Ids' } } as const;

const list = command({
  usage: 'list',
  summary: 'show the groups and their states',
  options: READ_OPTIONS,
  async run(context, args) {
    const groups = await withCluster(context, args, listGroups);
    if (args.json) printJson(context, groups);
    else if (groups.length === 0) context.print('There are no groups.');
    else {
      printTable(
        context,
        ['group', 'type', 'protocol', 'state'],
        groups.map(({ id, type, protocolType, state }) => [
          id,
          type.toLowerCase(),
          protocolType,
          state.toLowerCase(),
        ]),
      );
    }
    return 0;
  },
});

const describe = command({
  usage: 'describe <groups..>',
  summary: 'show the lag and the partition assignments of groups',
  positionals: GROUPS,
  options: READ_OPTIONS,
  async run(context, args) {
    const described = await withCluster(context, args, client =>
      Promise.all(
        args.groups.map(async id => {
          const { group, partitions: positions } = await groupAndPositions(client, id);
          const partitions = await withRecordLags(client, positions);
          return { ...group, lag: totalLag(partitions.map(({ lag }) => lag)), partitions };
        }),
      ),
    );
    if (args.json) {
      const members = described.map(group => ({
        ...group,
        partitions: group.partitions.map(({ member, ...each }) => ({ ...each, memberId: member?.memberId })),
      }));
      printJson(context, members);
      return 0;
    }
    for (const [index, { id, state, members, lag, partitions }] of described.entries()) {
      if (index > 0) context.print('');
      const count = members.length === 1 ? '1 member' : `${members.length} members`;
      const open = totalLag(partitions.map(({ uncommitted }) => uncommitted));
      const more = open === 0 ? '' : `, and up to ${open} more where it has never committed`;
      const bound = partitions.some(({ isUpperBound }) => isUpperBound) ? 'up to ' : '';
      context.print(
        heading(context, `${id}: ${state.toLowerCase()}, ${count}, ${bound}${lag} records behind${more}`),
      );
      printTable(
        context,
        ['topic', 'partition', 'committed', 'end', 'lag', 'client', 'host'],
        partitions.map(each => [
          each.topic,
          each.partition,
          String(each.offset ?? '-'),
          String(each.end ?? '-'),
          (each.isUpperBound ? 'up to ' : '') +
            String(each.lag ?? (each.uncommitted ? `up to ${each.uncommitted}` : '-')),
          each.member?.clientId ?? '-',
          each.member?.host ?? '-',
        ]),
      );
      for (const note of notesOnLag(partitions)) context.print(note);
    }
    return 0;
  },
});

/** A group of any type. Rejects with GROUP_ID_NOT_FOUND if it does not exist. */
async function groupAndPositions(client: ClusterClient, id: string) {
  const shareGroup = await findShareGroup(client, id);
  if (shareGroup !== undefined)
    return { group: shareGroup, partitions: await sharePositions(client, shareGroup) };
  const group = await describeGroup(client, id);
  return { group, partitions: await groupPositions(client, group) };
}

function totalLag(lags: readonly (Int64 | undefined)[]): number {
  return lags.reduce<number>((sum, lag) => sum + Number(lag ?? 0), 0);
}

const reset = command({
  usage: 'reset <group>',
  summary: 'reset the offsets of a group without members; shows the plan unless --execute is given',
  positionals: { group: { type: 'string', demandOption: true, describe: 'The id' } },
  options: {
    ...READ_OPTIONS,
    to: {
      type: 'string',
      demandOption: true,
      describe:
        'beginning (earliest), end (latest), an offset, a time as 2026-01-31T08:00Z, or +N or -N records from where it is (--to=-N)',
    },
    topic: {
      alias: 't',
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'topic, topic-0 or topic:0,1; any number of times. Default: all that the group has read',
    },
    execute: { type: 'boolean', default: false, describe: 'Do it' },
  },
  async run(context, args) {
    const { group } = args;
    const target = parseResetTarget(args.to);
    if (target === undefined) throw new ToolError(`--to ${args.to}: it must be ${RESET_TARGETS}`);
    const plan = await withCluster(context, args, async client => {
      const { present, set } = await resettableOffsets(client, group);
      const partitions =
        args.topic.length === 0
          ? [...present.values()]
          : await partitionsNamed(client, await withColons(client, args.topic));
      if (partitions.length === 0) {
        throw new ToolError(`group ${group} has read nothing: name topics with --topic`);
      }
      const topics = [...new Set(partitions.map(({ topic }) => topic))];
      for (const warning of await checkMirroredReset(client, group, topics, [...present.values()]))
        context.complain(`Warning: ${warning}`);
      const positions = await planReset(client, async () => present, partitions, target);
      if (args.execute) await set(client, group, positions);
      return positions.map(each => ({
        ...each,
        from: present.get(partitionKey(each.topic, each.partition))?.offset,
      }));
    });
    if (args.json) {
      printJson(context, plan);
      return 0;
    }
    printTable(
      context,
      ['topic', 'partition', 'from', 'to'],
      plan.map(each => [each.topic, each.partition, String(each.from ?? '-'), String(each.offset)]),
    );
    context.print(args.execute ? `Reset ${group}` : 'Nothing has been changed: --execute does it.');
    return 0;
  },
});

/** Rewrites `topic-0` and `topic/0` as `topic:0`. */
function withColons(client: ClusterClient, words: readonly string[]): Promise<string[]> {
  return Promise.all(
    words.map(async word => {
      if (word.includes(':')) return word;
      const { topic, partition } = await partitionNamed(client, word);
      return partition === undefined ? topic : `${topic}:${partition}`;
    }),
  );
}

const remove = command({
  usage: 'delete <groups..>',
  summary: 'delete groups without members, and their committed offsets',
  positionals: GROUPS,
  options: ADMIN_OPTIONS,
  async run(context, args) {
    await withCluster(context, args, client =>
      changeAll(context, args.groups, async (id, own) => {
        const present = (await ifGiven(committedOffsets(client, id)))?.values() ?? [];
        const warnings = await mirroredDeletionWarnings(client, id, [...present]);
        await deleteGroup(client, id);
        for (const warning of warnings) own.complain(`Warning: ${warning}`);
        own.print(`Deleted ${id}`);
      }),
    );
    return 0;
  },
});

export const GROUP_COMMANDS: readonly Command[] = [list, describe, reset, remove];
