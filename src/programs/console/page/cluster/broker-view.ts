import type { BrokerRow, Disk } from '../../api.ts';
import { link } from '../state/place.ts';
import { REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { configTable } from '../ui/config-table.ts';
import { count, size } from '../ui/format.ts';
import { fact, heading } from '../ui/heading.ts';
import type { View } from '../ui/html.ts';
import { badge, card } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import { type Column, table } from '../ui/table.ts';
import { whyButton } from '../ui/why.ts';
import { brokerState, diskSpace } from './cluster-view.ts';

const DISK_COLUMNS: readonly Column<Disk>[] = [
  {
    title: 'Directory',
    kind: 'text',
    cell: ({ path, cordoned }) => [path, ' ', cordoned && badge('Cordoned', 'warn')],
  },
  { title: 'Logs', kind: 'number', cell: ({ logBytes }) => size(logBytes) },
  { title: 'Capacity', kind: 'number', wide: true, cell: ({ totalBytes }) => size(totalBytes) },
  { title: 'Space', kind: 'number', cell: diskSpace },
];

export function BrokerView({ broker }: { broker: number }): View {
  const found = useAnswer('GET /api/cluster', {}, REFRESH_MS).data?.brokers.find(({ id }) => id === broker);
  const config = useAnswer('GET /api/broker-config', { broker });
  const facts = found && [
    brokerState(found),
    `${found.host}:${found.port}`,
    found.rack !== null && fact('Rack', found.rack),
    fact('Leaders', count(found.leaders)),
    fact('Replicas', count(found.replicas)),
  ];
  return [
    heading({ title: `Broker ${broker}`, parent: ['Cluster', link('/')], facts }),
    found && card('Disks', disks(found), whyButton({ question: 'disk', broker }, 'Why not emptier?')),
    configTable(config),
  ];
}

function disks({ disks }: BrokerRow): View {
  return 'absent' in disks
    ? empty('The disks are not known', disks.absent)
    : table('Disks', DISK_COLUMNS, disks);
}
