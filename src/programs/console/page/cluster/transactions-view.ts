import type { TransactionRow } from '../../api.ts';
import { groupLink, parameter, topicLink, transactionName } from '../state/place.ts';
import { queryPicker } from '../ui/fields.ts';
import { count, duration, ranges, UNKNOWN, zonedSecond } from '../ui/format.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { anchor, badge, folded, listed, muted } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import type { Column } from '../ui/table.ts';
import { whyButton } from '../ui/why.ts';

const STATES = [
  'Hanging',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Empty',
];

/** A cell shows this many groups, and folds the others away. */
const GROUPS_SHOWN = 3;

const COLUMNS: readonly Column<TransactionRow, 'id' | 'state'>[] = [
  {
    title: 'Transactional id',
    kind: 'text',
    sort: 'id',
    cell: row => (row.id === null ? muted(transactionName(row)) : html`<b>${row.id}</b>`),
  },
  { title: 'State', sort: 'state', cell: stateOf },
  { title: 'Open for', wide: true, cell: ageOf },
  { title: 'Partitions', kind: 'text', cell: partitionsOf },
  { title: 'Waiting groups', kind: 'text', wide: true, cell: waitingOf },
  {
    title: 'Timeout',
    kind: 'number',
    wide: true,
    cell: ({ timeoutMs }) => (timeoutMs === null ? UNKNOWN : duration(timeoutMs)),
  },
  { title: 'Producer', kind: 'number', wide: true, cell: ({ producerId }) => producerId },
  { title: 'Epoch', kind: 'number', wide: true, cell: ({ producerEpoch }) => producerEpoch ?? UNKNOWN },
  { title: 'Coordinator', kind: 'number', wide: true, cell: ({ coordinator }) => coordinator ?? UNKNOWN },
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

function stateOf({ state }: TransactionRow): View {
  if (state === 'Hanging') return badge(state, 'bad');
  return badge(state, state === 'Ongoing' || state.startsWith('Prepare') ? 'info' : undefined);
}

function ageOf({ ageMs, startTime }: TransactionRow): View {
  if (ageMs === null) return UNKNOWN;
  if (startTime === null) return `at least ${duration(ageMs)}`;
  return html`<span title="Since ${zonedSecond(startTime)}">${duration(ageMs)}</span>`;
}

function waitingOf({ waitingGroups, waitingGroupCount }: TransactionRow): View {
  const links = waitingGroups.map(id => anchor(groupLink(id), id || '(no name)'));
  if (links.length === 0) return UNKNOWN;
  const rest = [listed(links.slice(GROUPS_SHOWN)), leftOut(waitingGroupCount, links.length)];
  return [
    listed(links.slice(0, GROUPS_SHOWN)),
    links.length > GROUPS_SHOWN && folded(`${count(waitingGroupCount - GROUPS_SHOWN)} more`, rest),
  ];
}

function leftOut(total: number, shown: number): View {
  return total > shown && muted(` (${count(shown)} of ${count(total)})`);
}

function partitionsOf({ partitions, partitionCount }: TransactionRow): View {
  const [first] = partitions;
  if (first === undefined) return UNKNOWN;
  const topics = [...new Set(partitions.map(({ topic }) => topic))].map(name => {
    const numbers = partitions.filter(({ topic }) => topic === name).map(({ partition }) => partition);
    return [anchor(topicLink(name, 'partitions'), name), ' ', muted(ranges(numbers))];
  });
  return [
    listed(topics),
    leftOut(partitionCount, partitions.length),
    ' ',
    whyButton({ question: 'lso', ...first }),
  ];
}
