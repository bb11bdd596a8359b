import type { BrokerRow, Cluster, Disk, History, Quorum, Trouble } from '../../api.ts';
import { LAG_TIME_COLUMN, lagText } from '../groups/groups-view.ts';
import { groupLink, link } from '../state/place.ts';
import { REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { chart, useHistory } from '../ui/chart.ts';
import { count, counted, duration, size, UNKNOWN } from '../ui/format.ts';
import { fact, heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import {
  anchor,
  badge,
  card,
  figures,
  firstFew,
  folded,
  listed,
  meter,
  muted,
  notice,
  prose,
  warnings,
} from '../ui/parts.ts';
import { empty, loaded } from '../ui/states.ts';
import { type Column, rowLink, table } from '../ui/table.ts';
import { useWhy, whyButton, whyCard } from '../ui/why.ts';
import { mirrorCard } from './mirror-card.ts';

const HEALING = { question: 'healing' } as const;

/** The cluster at a glance: first what is wrong, then its size, its traffic, its nodes and its healing. */
export function ClusterView(): View {
  const answer = useAnswer('GET /api/cluster', {}, REFRESH_MS);
  const history = useHistory({});
  const healing = useWhy(HEALING);
  const show = (cluster: Cluster): View => html`${troubles(cluster.troubles)}${totals(cluster)}
    <div class="columns">
      ${chart({ title: 'Throughput', measure: 'recordsPerSecond', history })}
      ${chart({ title: 'Lag of all groups', measure: 'lag', history })}
    </div>
    ${history.data?.note && warnings([history.data.note])}
    ${mirrorCard(cluster.mirrors)}
    ${card('Brokers', table('Brokers', BROKER_COLUMNS, cluster.brokers))}
    <div class="columns">
      ${card('Groups with the most lag', loaded(history, laggards), anchor(link('/groups'), 'All groups'))}
      ${quorum(cluster.quorum)}
    </div>
    ${whyCard(HEALING, healing)}`;
  return [
    heading({ title: 'Cluster', facts: [answer.data ? answer.data.clusterId : '\u00a0'] }),
    loaded(answer, show),
  ];
}

function troubles(all: readonly Trouble[]): View {
  if (all.length === 0) {
    return notice(
      'good',
      html`<p><b>Nothing is wrong.</b> All nodes answer, their disks take writes, and all replicas are in sync.</p>`,
    );
  }
  const list = (some: View[]): View => html`<ul class="problems">${some}</ul>`;
  return card('Needs attention', firstFew(all.map(troubleItem), list));
}

const LEVELS = {
  critical: ['Critical', 'bad'],
  warning: ['Warning', 'warn'],
  unknown: ['Unknown', undefined],
} as const;

function troubleItem({ level, message, rest, effect, advice, why }: Trouble): View {
  const [name, tone] = LEVELS[level];
  const others = folded(
    `Show ${count(rest.length)} more`,
    html`<div class="rest" tabindex="0">${rest.map(prose)}</div>`,
  );
  return html`<li>
    <div>${badge(name, tone)}</div>
    <div class="finding">
      ${prose(message)}${rest.length > 0 && others}
      <div class="muted">${prose(effect)}${advice !== null && prose(advice)}</div>
    </div>
    ${why !== null && html`<div>${whyButton(why, 'Why?', 'quiet')}</div>`}
  </li>`;
}

function totals({ brokers, topics, partitions }: Cluster): View {
  const down = brokers.filter(({ state }) => state === 'down').length;
  const silent = brokers.filter(({ state }) => state === 'silent').length;
  const unsized = brokers.filter(({ disks }) => 'absent' in disks).length;
  const disks = brokers.flatMap(disksOf);
  const toned = (tone: string, amount: number | null, what: string): View =>
    Boolean(amount) && html`<span class=${tone}>${count(amount)} ${what}</span>`;
  return figures([
    {
      label: 'Brokers',
      value: count(brokers.length),
      note:
        down + silent === 0
          ? 'all up'
          : listed([toned('bad', down, 'down'), toned('bad', silent, 'not answering')].filter(Boolean)),
    },
    { label: 'Topics', value: count(topics), note: anchor(link('/topics'), 'Show all') },
    {
      label: 'Partitions',
      value: count(partitions.total),
      note:
        toned('bad', partitions.offline, 'offline') ||
        toned('warn', partitions.underReplicated, 'under-replicated') ||
        toned('', partitions.reassigning, 'moving') ||
        // The cluster has not yet noticed a broker that has just died, and without a quorum it never will.
        (silent > 0 ? 'state uncertain' : 'all in sync'),
    },
    {
      label: 'On disk',
      value: disks.length === 0 ? UNKNOWN : size(logBytes(disks)),
      note: unsized === 0 ? 'with all replicas' : `without ${counted(unsized, 'broker')}`,
    },
  ]);
}

export function disksOf({ disks }: BrokerRow): Disk[] {
  return 'absent' in disks ? [] : disks;
}

function logBytes(disks: readonly Disk[]): number {
  return disks.reduce((sum, disk) => sum + disk.logBytes, 0);
}

/** The share of the disk that is in use, from 0 to 1; 0 if the broker does not tell. */
function usedShare({ totalBytes, usableBytes }: Disk): number {
  return !totalBytes || usableBytes === null ? 0 : 1 - usableBytes / totalBytes;
}

export function diskSpace(disk: Disk | undefined): View {
  if (disk?.error) return badge(disk.error, 'bad');
  if (disk?.full) return badge('Full', 'bad');
  if (disk === undefined || disk.usableBytes === null) return UNKNOWN;
  const share = usedShare(disk);
  return meter(`${size(disk.usableBytes)} free`, share, share > 0.9 ? 'warn' : undefined);
}

export function brokerState({ state }: BrokerRow): View {
  if (state === 'up') return badge('Up', 'good');
  return badge(state === 'down' ? 'Down' : 'Not answering', 'bad');
}

const BROKER_COLUMNS: readonly Column<BrokerRow>[] = [
  { title: 'Broker', cell: ({ id }) => rowLink(link('/broker', { id }), `Broker ${id}`) },
  { title: 'State', cell: brokerState },
  {
    title: 'Address',
    kind: 'text',
    wide: true,
    cell: ({ host, port, rack }) => [`${host}:${port}`, rack !== null && muted(` in ${rack}`)],
  },
  { title: 'Version', wide: true, cell: ({ version }) => version ?? UNKNOWN },
  { title: 'Leaders', kind: 'number', cell: ({ leaders }) => count(leaders) },
  { title: 'Replicas', kind: 'number', wide: true, cell: ({ replicas }) => count(replicas) },
  {
    title: 'Logs',
    kind: 'number',
    wide: true,
    cell: ({ disks }) =>
      'absent' in disks ? html`<span title=${disks.absent}>${UNKNOWN}</span>` : size(logBytes(disks)),
  },
  {
    title: 'Fullest disk',
    kind: 'number',
    cell(broker) {
      const disks = disksOf(broker).toSorted((a, b) => usedShare(b) - usedShare(a));
      return diskSpace(disks.find(disk => disk.error !== null || disk.full) ?? disks[0]);
    },
  },
];

function laggards(history: History): View {
  const behind = history.laggards.filter(({ lag }) => lag !== '0').slice(0, 5);
  if (behind.length === 0 && history.note !== null) return empty('No lag is known', history.note);
  if (behind.length === 0)
    return empty('No group is behind', 'Only the groups that you are allowed to see are counted.');
  const most = Number(behind[0]!.lag);
  const columns: Column<(typeof behind)[number]>[] = [
    { title: 'Group', kind: 'text', cell: ({ group }) => rowLink(groupLink(group), group) },
    {
      title: 'Lag',
      kind: 'number',
      cell: row => meter(lagText({ ...row, uncommitted: '0' }), Number(row.lag) / most, 'violet'),
    },
    LAG_TIME_COLUMN,
  ];
  return table('Groups with the most lag', columns, behind);
}

function quorum(found: Cluster['quorum']): View {
  if ('absent' in found) return card('Quorum', empty('The quorum is not known', found.absent));
  const columns: Column<Quorum['voters'][number]>[] = [
    { title: 'Controller', cell: ({ id }) => `Node ${id}` },
    {
      title: 'Role',
      cell({ id, silent }) {
        if (id === found.leaderId) return badge('Leader', 'info');
        return silent ? badge('Silent', 'bad') : badge('Follower');
      },
    },
    {
      title: 'Behind',
      kind: 'number',
      cell: ({ lag, silentMs }) => (silentMs === null ? UNKNOWN : counted(lag, 'record')),
    },
    {
      title: 'Last heard',
      kind: 'number',
      cell({ silentMs }) {
        if (silentMs === null) return UNKNOWN;
        return silentMs < 2000 ? 'just now' : `${duration(silentMs)} ago`;
      },
    },
  ];
  return card('Quorum', table('Quorum', columns, found.voters), muted(fact('Epoch', found.leaderEpoch)));
}
