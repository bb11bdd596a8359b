import type { PartitionRow, Topic } from '../../api.ts';
import { addPartitionsDialog } from '../actions/topic-actions.ts';
import { useFrame } from '../state/frame.ts';
import { link } from '../state/place.ts';
import { chart, useHistory } from '../ui/chart.ts';
import { count, UNKNOWN } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { badge, button, listed } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import { type Column, rowLink } from '../ui/table.ts';
import { whyButton } from '../ui/why.ts';
import { healthBadge, sizeColumn, withWaiting } from './topics-view.ts';

export function TopicPartitions({ topic }: { topic: Topic }): View {
  const { readOnly, open } = useFrame();
  const history = useHistory({ topic: topic.name });
  const add = button('Add partitions', () => open(addPartitionsDialog(topic)), {
    icon: 'plus',
    disabled: topic.mirror !== null,
  });
  const list = usePagedTable(
    'GET /api/topic-partitions',
    { topic: topic.name },
    {
      noun: 'partition',
      columns: rows => columns(topic, rows),
      tools: !readOnly && !topic.internal && html`<div class="push">${add}</div>`,
      none: empty('No partitions are known', 'The topic is being created or deleted.'),
    },
  );
  return html`<div class="columns">
      ${chart({ title: 'Throughput', measure: 'recordsPerSecond', history })}
      ${chart({ title: 'Size of all replicas', measure: 'bytes', history })}
    </div>
    ${list}`;
}

function columns(
  { name, tier }: Topic,
  rows: PartitionRow[],
): Column<PartitionRow, 'partition' | 'bytes' | 'health'>[] {
  const onDisk: Column<PartitionRow> = {
    title: 'On disk from',
    kind: 'number',
    wide: true,
    cell: ({ localStartOffset }) => count(localStartOffset),
  };
  return [
    {
      title: 'Partition',
      sort: 'partition',
      cell: ({ partition }) => rowLink(link('/topic', { name, partitions: partition }), partition),
    },
    { title: 'State', kind: 'text', sort: 'health', cell: row => state(name, row) },
    { title: 'Leader', wide: true, cell: ({ leader }) => leader ?? UNKNOWN },
    { title: 'Replicas', wide: true, cell: replicasOf },
    { title: 'Start offset', kind: 'number', wide: true, cell: ({ startOffset }) => count(startOffset) },
    ...(tier === null ? [] : [onDisk]),
    { title: 'End offset', kind: 'number', cell: row => withWaiting(row.endOffset, row) },
    sizeColumn(rows),
  ];
}

function state(topic: string, { partition, health, stableOffset, endOffset }: PartitionRow): View {
  const isHeld = stableOffset !== null && endOffset !== null && BigInt(stableOffset) < BigInt(endOffset);
  return [
    healthBadge(health),
    health !== 'ok' && whyButton({ question: 'isr', topic, partition }),
    isHeld && [' ', badge('Open transaction', 'info'), whyButton({ question: 'lso', topic, partition })],
  ];
}

function replicasOf({ replicas, isr }: PartitionRow): View {
  return listed(
    replicas.map(id => (isr.includes(id) ? id : html`<span class="bad">${id} (out of sync)</span>`)),
  );
}
