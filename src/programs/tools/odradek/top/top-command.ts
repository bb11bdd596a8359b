import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import {
  type ByteRates,
  type ClusterTraffic,
  describeTraffic,
  type TrafficList,
  type UserTraffic,
} from '../../../../common/client/admin/traffic.ts';
import { command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';

type Rates = ByteRates & { readonly requestsPerSecond?: number };

const totalOf = (row: Rates): number => row.bytesInPerSecond + row.bytesOutPerSecond;
const SORT_KEYS = {
  total: totalOf,
  in: (row: Rates) => row.bytesInPerSecond,
  out: (row: Rates) => row.bytesOutPerSecond,
  requests: (row: Rates) => row.requestsPerSecond ?? 0,
} as const;

export const topCommand = command({
  usage: 'top',
  summary: 'show the clients, users and topics with the most traffic',
  options: {
    ...READ_OPTIONS,
    sort: {
      type: 'string',
      choices: ['total', 'in', 'out', 'requests'],
      default: 'total',
      describe: 'Sort by the bytes in both directions, in one, or by requests',
    },
    limit: { alias: 'n', type: 'number', default: 10, describe: 'The most rows of each table' },
  },
  async run(context, args) {
    if (!Number.isInteger(args.limit) || args.limit < 1)
      throw new ToolError('--limit needs a whole number above 0.');
    const traffic = await withCluster(context, args, describeTraffic);
    const { brokers, missingBrokers } = traffic;
    if (brokers.length === 0)
      throw new ToolError(
        ['No broker has reported its traffic.', ...missingBrokers.map(each => each.reason)].join('\n'),
      );
    const key = SORT_KEYS[args.sort as keyof typeof SORT_KEYS];
    const top = <Row extends Rates>({ rows }: TrafficList<Row>): Row[] =>
      rows.toSorted((a, b) => key(b) - key(a) || totalOf(b) - totalOf(a)).slice(0, args.limit);
    const clients = traffic.clients && top(traffic.clients);
    const users = traffic.users && top(traffic.users);
    const topics = top(traffic.topics);
    if (args.json) {
      const errorBytesPerSecond = {
        clients: traffic.clients?.errorBytesPerSecond ?? null,
        users: traffic.users?.errorBytesPerSecond ?? null,
        topics: traffic.topics.errorBytesPerSecond,
      };
      const lists = { clients: clients ?? null, users: users ?? null, topics };
      printJson(context, { ...lists, errorBytesPerSecond, brokers, missingBrokers });
    } else {
      const counted = `${brokers.length === 1 ? 'broker' : 'brokers'} ${brokers.join(', ')}`;
      context.print(`Averages of the last 30 to 60 s on ${counted}, without replication.`);
      const clientRows = clients?.map(row => [row.clientId || '(none)', ...userCells(row)]);
      printPart(context, ['client', 'user', 'in', 'out', 'requests/s'], clientRows);
      printPart(context, ['user', 'in', 'out', 'requests/s'], users?.map(userCells));
      const topicRows = topics.map(row => [row.name, ...byteCells(row)]);
      printPart(context, ['topic', 'in', 'out'], topicRows);
    }
    for (const note of notesOf(traffic)) context.complain(note);
    return missingBrokers.length > 0 || clients === undefined ? INCOMPLETE : 0;
  },
});

function printPart(
  context: ToolContext,
  head: readonly string[],
  rows: (string | number)[][] | undefined,
): void {
  if (rows === undefined) return;
  context.print('');
  if (rows.length === 0) context.print(`No ${head[0]} has had traffic.`);
  else printTable(context, head, rows);
}

function userCells(row: UserTraffic): (string | number)[] {
  return [row.principal.replace(/^User:/, ''), ...byteCells(row), Math.ceil(row.requestsPerSecond)];
}

function byteCells(row: ByteRates): string[] {
  return [rateText(row.bytesInPerSecond), rateText(row.bytesOutPerSecond)];
}

/** It rounds up, so that only no traffic at all shows as 0. */
function rateText(bytesPerSecond: number): string {
  return `${bytesText(Math.ceil(bytesPerSecond))}/s`;
}

/** The sentences that say what the tables lack. */
function notesOf({ missingBrokers, clients, users, topics }: ClusterTraffic): string[] {
  const notes = missingBrokers.map(({ reason }) => `${reason} Its traffic is not counted.`);
  if (clients === undefined)
    notes.push('Clients and users are not shown: that needs DescribeConfigs on the cluster.');
  for (const [name, list] of Object.entries({ clients, users, topics })) {
    if (list === undefined || list.errorBytesPerSecond === 0) continue;
    const error = rateText(list.errorBytesPerSecond);
    notes.push(`There are too many ${name} to count them all. A rate may be too low by up to ${error}.`);
  }
  return notes;
}
