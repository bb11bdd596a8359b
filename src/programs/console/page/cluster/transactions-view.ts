import type { TransactionRow } from '../../api.ts';
import { parameter, topicLink } from '../state/place.ts';
import { queryPicker } from '../ui/fields.ts';
import { duration, localTime, ranges, UNKNOWN } from '../ui/format.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { anchor, badge, listed, muted } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import type { Column } from '../ui/table.ts';
import { whyButton } from '../ui/why.ts';

const STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'CompleteCommit', 'CompleteAbort', 'Empty'];

const isOpen = ({ state }: TransactionRow): boolean => state === 'Ongoing' || state.startsWith('Prepare');

const COLUMNS: readonly Column<TransactionRow, 'id' | 'state'>[] = [
  { title: 'Transactional id', kind: 'text', sort: 'id', cell: ({ id }) => html`<b>${id}</b>` },
  { title: 'State', sort: 'state', cell: row => badge(row.state, isOpen(row) ? 'info' : undefined) },
  {
    title: 'Open since',
    wide: true,
    cell: row => (isOpen(row) && row.startTime !== null ? localTime(row.startTime).slice(0, 19) : UNKNOWN),
  },
  { title: 'Partitions', kind: 'text', cell: partitionsOf },
  {
    title: 'Timeout',
    kind: 'number',
    wide: true,
    cell: ({ timeoutMs }) => (timeoutMs === null ? UNKNOWN : duration(timeoutMs)),
  },
  { title: 'Producer', kind: 'number', wide: true, cell: ({ producerId }) => producerId },
  { title: 'Epoch', kind: 'number', wide: true, cell: ({ producerEpoch }) => producerEpoch ?? UNKNOWN },
  { title: 'Coordinator', kind: 'number', wide: true, cell: ({ coordinator }) => coordinator },
];

export function TransactionsView(): View {
  const state = parameter('state');
  const list = usePagedTable('GET /api/transactions', state === undefined ? {} : { state }, {
    noun: 'transaction',
    columns: () => COLUMNS,
    tools: queryPicker('state', 'State', [['', 'All states'], ...STATES.map(name => [name, name] as const)]),
    none: empty(
      state === undefined ? 'No transactions' : `No transaction is in the state ${state}`,
      'A producer appears here when it starts with a transactional.id that you may describe.',
    ),
  });
  return [heading({ title: 'Transactions' }), list];
}

function partitionsOf({ partitions }: TransactionRow): View {
  const [first] = partitions;
  if (first === undefined) return UNKNOWN;
  const topics = [...new Set(partitions.map(({ topic }) => topic))].map(name => {
    const numbers = partitions.filter(({ topic }) => topic === name).map(({ partition }) => partition);
    return [anchor(topicLink(name, 'partitions'), name), ' ', muted(ranges(numbers))];
  });
  return [listed(topics), ' ', whyButton({ question: 'lso', ...first })];
}
