import { withClient } from '../../frame/with-cluster.ts';
import { isConsumerGroup, listGroups, type ListedGroup } from '../../../../common/client/admin/groups.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { UsageError } from '../common/option-parser.ts';

const TYPES = ['classic', 'consumer', 'share', 'streams'];
const KINDS = ['consumer', 'share', 'streams'] as const;

/** `kafka-groups.sh` */
export const groupsTool = kafkaTool({
  about: 'Lists groups of all types',
  options: {
    ...CONNECTION_OPTIONS,
    list: { describe: 'List the groups.' },
    'group-type': { argument: 'type', describe: `Only groups of this type: ${TYPES.join(', ')}.` },
    protocol: { argument: 'protocol', describe: 'Only groups with this protocol.' },
    consumer: { describe: 'Only groups of consumers, of whatever type.' },
    share: { describe: 'Only share groups.' },
    streams: { describe: 'Only streams groups.' },
  },
  async run(context, options) {
    if (!options.has('bootstrap-server'))
      throw new UsageError('Missing required option(s) [bootstrap-server]');
    options.action(['list'], 'Command must include exactly one action: --list.');
    for (const [index, kind] of KINDS.entries()) {
      options.refuse(kind, ['group-type', 'protocol', ...KINDS.slice(index + 1)]);
    }
    const type = options.value('group-type')?.toLowerCase();
    if (type !== undefined && !TYPES.includes(type)) {
      throw new UsageError(`--group-type: '${type}' must be one of ${TYPES.join(', ')}`);
    }
    const protocol = options.value('protocol');
    const isWanted = (group: ListedGroup): boolean => {
      if (options.has('consumer')) return isConsumerGroup(group);
      const wanted = options.has('share') ? 'share' : options.has('streams') ? 'streams' : type;
      const isOfType = wanted === undefined || group.type.toLowerCase() === wanted;
      return isOfType && (protocol === undefined || group.protocolType === protocol);
    };
    const groups = (await withClient(context, connectionOf(options), listGroups)).filter(isWanted);
    const rows = groups.map(({ id, type: own, protocolType }) => [
      id,
      own[0]!.toUpperCase() + own.slice(1),
      protocolType,
    ]);
    const width = Math.max(20, ...rows.flat().map(cell => cell.length));
    const lineOf = (row: readonly string[]): string => row.map(cell => cell.padEnd(width)).join(' ');
    context.print(lineOf(['GROUP', 'TYPE', 'PROTOCOL']));
    // Apache Kafka's tool ends these lines with a space.
    for (const row of rows) context.print(`${lineOf(row)} `);
    return 0;
  },
});
