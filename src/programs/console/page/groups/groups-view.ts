import type { GroupKind, GroupRow, Lags } from '../../api.ts';
import { groupLink, link, parameter, topicLink } from '../state/place.ts';
import { queryPicker } from '../ui/fields.ts';
import { count, counted, duration, UNKNOWN } from '../ui/format.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { icon } from '../ui/icon.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { anchor, badge, listed, meter } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import { type Column, rowLink } from '../ui/table.ts';

export const KINDS: Record<GroupKind, string> = {
  classic: 'Classic',
  consumer: 'Consumer',
  share: 'Share',
  streams: 'Streams',
};

const STATES = [
  'Stable',
  'Empty',
  'PreparingRebalance',
  'CompletingRebalance',
  'Assigning',
  'Reconciling',
  'NotReady',
];

export function stateBadge(state: string): View {
  if (state === 'Stable') return badge(state, 'good');
  return badge(state, state === 'Empty' ? undefined : 'warn');
}

/** The most records that a group can be behind. */
export function highestLag({ lag, uncommitted }: Pick<Lags, 'lag' | 'uncommitted'>): bigint {
  return BigInt(lag ?? 0) + BigInt(uncommitted);
}

export function lagText(lags: Omit<Lags, 'lagTime'>): string {
  if (lags.leftOut > 0) return lags.lag === null ? UNKNOWN : `at least ${count(lags.lag)}`;
  return lags.uncommitted === '0' ? count(lags.lag) : `up to ${count(String(highestLag(lags)))}`;
}

/** A lag with a bar that compares it with the lags of the given rows. */
export function lagCell(rows: readonly Lags[]): (row: Lags) => View {
  const most = Math.max(...rows.map(row => Number(highestLag(row))));
  return row => meter(lagText(row), Number(highestLag(row)) / most, 'violet');
}

const BOUNDS = { exact: '', 'at-least': 'at least ', 'up-to': 'up to ' };

export function lagTimeText({ lagTime }: Pick<Lags, 'lagTime'>): string {
  return lagTime === null ? UNKNOWN : BOUNDS[lagTime.bound] + duration(lagTime.ms);
}

export const LAG_TIME_COLUMN = {
  title: 'Oldest unread',
  kind: 'number',
  wide: true,
  cell: lagTimeText,
} as const;

/** Why the members or the lag of a group are not exactly known; `null` if they are. */
export function doubtOf({ problem, uncommitted }: GroupRow): string | null {
  if (problem !== null || uncommitted === '0') return problem;
  return `The group has never committed in partitions that hold ${counted(uncommitted, 'record')}. It may be stuck at its first record there.`;
}

export function groupColumns(rows: GroupRow[]): Column<GroupRow, 'id' | 'kind' | 'state' | 'lag'>[] {
  const lag = lagCell(rows);
  const flag = (doubt: string | null): View =>
    doubt !== null &&
    html`<span class="flag" role="img" title=${doubt} aria-label=${doubt}>${icon('warn', 'warn')}</span>`;
  return [
    { title: 'Group', kind: 'text', sort: 'id', cell: ({ id }) => rowLink(groupLink(id), id || '(no name)') },
    { title: 'State', sort: 'state', cell: ({ state }) => stateBadge(state) },
    { title: 'Kind', sort: 'kind', wide: true, cell: ({ kind }) => KINDS[kind] },
    { title: 'Topics', kind: 'text', wide: true, cell: topicsOf },
    { title: 'Members', kind: 'number', wide: true, cell: ({ members }) => count(members) },
    { title: 'Lag', kind: 'number', sort: 'lag', cell: row => [flag(doubtOf(row)), lag(row)] },
    LAG_TIME_COLUMN,
  ];
}

function topicsOf({ id, topics, topicCount }: GroupRow): View {
  const first = topics.slice(0, 3).map(topic => anchor(topicLink(topic), topic));
  if (first.length === 0) return UNKNOWN;
  const more = anchor(link('/group', { id, tab: 'topics' }), `${count(topicCount - first.length)} more`);
  return [listed(first), topicCount > first.length && [' and ', more]];
}

export function GroupsView(): View {
  const [kind, state] = [parameter('kind') as GroupKind | undefined, parameter('state')];
  const list = usePagedTable(
    'GET /api/groups',
    { ...(kind && { kind }), ...(state && { state }) },
    {
      noun: 'group',
      columns: groupColumns,
      tools: [
        queryPicker('kind', 'Kind', [['', 'All kinds'], ...Object.entries(KINDS)]),
        queryPicker('state', 'State', [['', 'All states'], ...STATES.map(name => [name, name] as const)]),
      ],
      none:
        kind || state
          ? empty('No group matches', 'Choose another kind or state.')
          : empty('No groups yet', 'A group appears here when a consumer joins it or commits an offset.'),
    },
  );
  return [heading({ title: 'Groups' }), list];
}
