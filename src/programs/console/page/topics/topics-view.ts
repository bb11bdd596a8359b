import { h } from 'preact';
import type { Health, TopicRow } from '../../api.ts';
import { CreateTopicDialog } from '../actions/topic-actions.ts';
import { useFrame } from '../state/frame.ts';
import { parameter, topicLink } from '../state/place.ts';
import { querySwitch } from '../ui/fields.ts';
import { count, retention, size } from '../ui/format.ts';
import { heading } from '../ui/heading.ts';
import type { View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { badge, button, meter } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import { type Column, rowLink } from '../ui/table.ts';

export function healthBadge(health: Health): View {
  if (health === 'ok') return badge('In sync', 'good');
  return health === 'offline' ? badge('Offline', 'bad') : badge('Under-replicated', 'warn');
}

/** A count or an end offset, with the delayed records that it leaves out. */
export function withWaiting(due: string | null, { waitingRecords }: Pick<TopicRow, 'waitingRecords'>): View {
  return [
    count(due),
    Number(waitingRecords) > 0 && [' ', badge(`+ ${count(waitingRecords)} waiting`, 'info')],
  ];
}

/** How long a topic keeps its records: `7 days`, `compacted`, or `compacted, 7 days`. */
export function keeping({ cleanupPolicy, retentionMs }: TopicRow): string {
  if (!cleanupPolicy?.includes('compact')) return retention(retentionMs);
  return cleanupPolicy.includes('delete') ? `compacted, ${retention(retentionMs)}` : 'compacted';
}

type Sized = Pick<TopicRow, 'bytes'> & Partial<Pick<TopicRow, 'unsizedPartitions'>>;

export function sizeText({ bytes, unsizedPartitions }: Sized): string {
  return (bytes !== null && unsizedPartitions ? 'at least ' : '') + size(bytes);
}

/** The column for a size, with bars that compare the given rows. */
export function sizeColumn(rows: readonly Sized[]): Column<Sized, 'bytes'> {
  const most = Math.max(...rows.map(({ bytes }) => bytes ?? 0));
  return {
    title: 'Size',
    kind: 'number',
    sort: 'bytes',
    cell: row => meter(sizeText(row), (row.bytes ?? 0) / most),
  };
}

function columns(rows: TopicRow[]): Column<TopicRow, 'name' | 'partitions' | 'bytes' | 'health'>[] {
  return [
    {
      title: 'Topic',
      kind: 'text',
      sort: 'name',
      cell: ({ name, internal, tiered, mirror }) => [
        rowLink(topicLink(name), name),
        internal && [' ', badge('Internal')],
        tiered && [' ', badge('Tiered', 'info')],
        mirror !== null && [' ', badge('Mirrored', 'info')],
      ],
    },
    { title: 'State', sort: 'health', cell: ({ health }) => healthBadge(health) },
    { title: 'Retention', wide: true, cell: keeping },
    {
      title: 'Partitions',
      kind: 'number',
      sort: 'partitions',
      wide: true,
      cell: row => count(row.partitions),
    },
    { title: 'Replicas', kind: 'number', wide: true, cell: row => row.replicationFactor },
    { title: 'Records', kind: 'number', wide: true, cell: row => withWaiting(row.records, row) },
    sizeColumn(rows),
  ];
}

export function TopicsView(): View {
  const { readOnly, open } = useFrame();
  const create = (): void => open(h(CreateTopicDialog, {}));
  const list = usePagedTable(
    'GET /api/topics',
    { internal: parameter('internal') !== undefined },
    {
      noun: 'topic',
      columns,
      tools: querySwitch('internal', 'Internal topics'),
      none: empty(
        'No topics yet',
        'The cluster has no topic that you may see.',
        !readOnly && button('Create the first topic', create),
      ),
    },
  );
  const actions = !readOnly && button('Create topic', create, { icon: 'plus', kind: 'primary' });
  return [heading({ title: 'Topics', actions }), list];
}
