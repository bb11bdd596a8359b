import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { Group, GroupPartitionRow, MemberRow, TransactionWait } from '../../api.ts';
import { deleteGroupDialog, resetOffsetsDialog, skipRecordDialog } from '../actions/group-actions.ts';
import { useFrame } from '../state/frame.ts';
import { link, topicLink, transactionLink, transactionName } from '../state/place.ts';
import { REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { chart, useHistory } from '../ui/chart.ts';
import { count, duration, ranges, UNKNOWN } from '../ui/format.ts';
import { fact, heading, tabs } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { anchor, button, muted, notice, prose } from '../ui/parts.ts';
import { empty, loaded } from '../ui/states.ts';
import { type Column, rowLink, table } from '../ui/table.ts';
import { WhyCard, whyButton } from '../ui/why.ts';
import {
  doubtOf,
  highestLag,
  KINDS,
  LAG_TIME_COLUMN,
  lagCell,
  lagText,
  lagTimeText,
  stateBadge,
} from './groups-view.ts';

/** A healthy pipeline waits for a young transaction all the time. */
const WAIT_SHOWN_MS = 5000;

export function GroupView({ group }: { group: string }): View {
  const { readOnly, open } = useFrame();
  const answer = useAnswer('GET /api/group', { group }, REFRESH_MS);
  const found = answer.data;
  const facts = found && [
    stateBadge(found.state),
    fact('Lag', lagText(found)),
    found.lagTime !== null && fact('Oldest unread', lagTimeText(found)),
    fact('Members', count(found.members)),
    fact('Kind', KINDS[found.kind]),
    found.assignor && fact('Assignor', found.assignor),
    found.epoch !== null && fact('Epoch', found.epoch),
  ];
  const actions = found && [
    whyButton({ question: 'group', group }, 'What happened?'),
    !readOnly && [
      button('Delete', () => open(deleteGroupDialog(group)), { icon: 'trash' }),
      button('Reset offsets', () => open(resetOffsetsDialog(found)), { icon: 'again' }),
    ],
  ];
  return [
    heading({ title: group || '(no name)', parent: ['Groups', link('/groups')], facts, actions }),
    loaded(answer, described => h(GroupBody, { group: described })),
  ];
}

function GroupBody({ group }: { group: Group }): View {
  const { id } = group;
  const doubt = doubtOf(group);
  const history = useHistory({ group: id });
  // The card stays when the lag reaches 0, so that the page does not jump with every commit.
  const [wasBehind, setBehind] = useState(false);
  if (!wasBehind && highestLag(group) > 0) setBehind(true);
  return html`${doubt !== null && notice('warn', prose(doubt))}
    ${group.waitsFor.filter(({ hangs, ageMs }) => hangs || (ageMs ?? 0) >= WAIT_SHOWN_MS).map(waitNotice)}
    ${wasBehind && h(WhyCard, { question: { question: 'lag', group: id } })}
    <div class="columns">
      ${chart({ title: 'Committed', measure: 'recordsPerSecond', history })}
      ${chart({ title: 'Lag', measure: 'lag', history })}
    </div>
    ${tabs({ id }, [
      { id: 'partitions', label: 'Partitions', view: () => h(GroupPartitions, group) },
      { id: 'topics', label: 'Topics', view: () => groupTopics(group) },
      { id: 'members', label: 'Members', view: () => h(GroupMembers, { group: id }) },
    ])}`;
}

function waitNotice(wait: TransactionWait): View {
  const { hangs, ageMs, partitions } = wait;
  const places = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, own]) => `${topic} ${ranges(own.map(({ partition }) => partition))}`,
  );
  const name = anchor(transactionLink(wait), transactionName(wait));
  const state = hangs
    ? 'It hangs, and will not end by itself.'
    : `It has been open for ${duration(ageMs ?? 0)}.`;
  return notice(
    hangs ? 'warn' : 'info',
    html`<p>The group waits for the transaction of ${name} in ${places.join('; ')}. ${state}</p>`,
    whyButton({ question: 'lso', ...partitions[0]! }, 'What to do', 'quiet'),
  );
}

const noOffsets = (): View =>
  empty('No offsets', 'The group has no partition assigned, and has committed nothing.');

function GroupPartitions({ id: group, kind }: Group): View {
  const { readOnly, open } = useFrame();
  const skip = ({ topic, partition, nextRecord: offset }: GroupPartitionRow): View =>
    offset !== null &&
    button('Skip a record', () => open(skipRecordDialog(group, { topic, partition, offset })), {
      kind: 'quiet',
      icon: 'right',
    });
  // A share group gives up a record by itself, after some deliveries.
  const actions = readOnly || kind === 'share' ? [] : [{ title: 'Actions', untitled: true, cell: skip }];
  const columns = (rows: GroupPartitionRow[]): Column<GroupPartitionRow, 'partition' | 'lag'>[] => [
    {
      title: 'Partition',
      kind: 'text',
      sort: 'partition',
      // The link shows the records that the group will read next.
      cell: ({ topic, partition, committed }) =>
        rowLink(
          link('/topic', {
            name: topic,
            partitions: partition,
            order: 'oldest',
            fromOffset: committed ?? undefined,
          }),
          `${topic}-${partition}`,
        ),
    },
    {
      title: 'Read by',
      kind: 'text',
      wide: true,
      cell: ({ member }) =>
        member === null ? muted('Nobody') : [member.clientId, muted(` ${hostOf(member)}`)],
    },
    { title: 'Committed', kind: 'number', cell: ({ committed }) => count(committed) },
    { title: 'End offset', kind: 'number', wide: true, cell: ({ endOffset }) => count(endOffset) },
    { title: 'Lag', kind: 'number', sort: 'lag', cell: lagCell(rows) },
    LAG_TIME_COLUMN,
    ...actions,
  ];
  return usePagedTable(
    'GET /api/group-partitions',
    { group },
    { noun: 'partition', columns, none: noOffsets() },
  );
}

function groupTopics({ lagByTopic }: Group): View {
  const columns: Column<Group['lagByTopic'][number]>[] = [
    { title: 'Topic', kind: 'text', cell: ({ topic }) => rowLink(topicLink(topic), topic) },
    { title: 'Partitions', kind: 'number', cell: ({ partitions }) => count(partitions) },
    { title: 'Lag', kind: 'number', cell: lagCell(lagByTopic) },
    LAG_TIME_COLUMN,
  ];
  return html`<div class="card">${lagByTopic.length === 0 ? noOffsets() : table('Topics', columns, lagByTopic)}</div>`;
}

/** Brokers put a slash before an address, as Java does. */
function hostOf({ host }: { host: string }): string {
  return host.replace(/^\//, '');
}

const MEMBER_COLUMNS: readonly Column<MemberRow, 'clientId'>[] = [
  { title: 'Client', kind: 'text', sort: 'clientId', cell: ({ clientId }) => html`<b>${clientId}</b>` },
  { title: 'Host', wide: true, cell: hostOf },
  {
    title: 'Member id',
    kind: 'text',
    wide: true,
    cell: ({ memberId, instanceId }) => [
      html`<code>${memberId}</code>`,
      instanceId !== null && muted(` instance ${instanceId}`),
    ],
  },
  {
    title: 'Partitions',
    kind: 'text',
    cell: ({ assignment }) =>
      assignment.length === 0
        ? UNKNOWN
        : assignment.map(
            ({ topic, partitions }) =>
              html`<div>${anchor(topicLink(topic), topic)} ${ranges(partitions)}</div>`,
          ),
  },
];

function GroupMembers({ group }: { group: string }): View {
  return usePagedTable(
    'GET /api/group-members',
    { group },
    {
      noun: 'member',
      columns: () => MEMBER_COLUMNS,
      none: empty(
        'No members',
        'No consumer of this group is running. One that starts goes on from the committed offsets.',
      ),
    },
  );
}
