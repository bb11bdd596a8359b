import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { unregisterBroker, unregisterController } from '../../../../common/client/admin/unregister-nodes.ts';
import { type AdminArguments, withClient } from '../../frame/with-cluster.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { printApiVersions } from './broker-api-versions.ts';
import { type CommandTool, kafkaCommand } from '../common/command-tool.ts';
import { NODE_OPTIONS, nodeConnectionOf } from '../common/common-options.ts';
import type { ParsedOptions } from '../common/option-parser.ts';

const OPTIONS = {
  ...NODE_OPTIONS,
  'bootstrap-server': { ...NODE_OPTIONS['bootstrap-server'], short: 'b' },
  'bootstrap-controller': { ...NODE_OPTIONS['bootstrap-controller'], short: 'C' },
  config: { argument: 'file', short: 'c', describe: 'The old name of --command-config.' },
} as const;
const SERVERS = ['bootstrap-server', 'bootstrap-controller'] as const;

function connectionOf(context: ToolContext, options: ParsedOptions<keyof typeof OPTIONS>): AdminArguments {
  const connection = nodeConnectionOf(options);
  if (!options.has('config')) return connection;
  if (options.has('command-config')) {
    throw new ToolError('--config and --command-config cannot be specified together.');
  }
  context.print(
    'Option --config has been deprecated and will be removed in a future version. Use --command-config instead.',
  );
  return { ...connection, commandConfig: options.value('config') };
}

const clusterId = kafkaCommand({
  about: 'Print the id of the cluster',
  options: OPTIONS,
  oneOf: SERVERS,
  async run(context, options) {
    const connection = connectionOf(context, options);
    const cluster = await withClient(context, connection, client =>
      describeCluster(client, { withFenced: false }),
    );
    context.print(`Cluster ID: ${cluster.clusterId}`);
    return 0;
  },
});

function unregister(kind: 'broker' | 'controller') {
  return kafkaCommand({
    about: `Make the cluster forget a ${kind} that is stopped for good`,
    options: {
      ...OPTIONS,
      id: { argument: 'id', short: 'i', isRequired: true, describe: `The id of the ${kind}.` },
    },
    oneOf: SERVERS,
    async run(context, options) {
      const id = options.integer('id')!;
      const forget = kind === 'broker' ? unregisterBroker : unregisterController;
      try {
        await withClient(context, connectionOf(context, options), client => forget(client, id));
        context.print(`${kind === 'broker' ? 'Broker' : 'Controller'} ${id} is no longer registered.`);
      } catch (error) {
        if (!(error instanceof KafkaError) || error.code !== Errors.UNSUPPORTED_VERSION) throw error;
        context.print(`The target cluster does not support the ${kind} unregistration API.`);
      }
      return 0;
    },
  });
}

const listEndpoints = kafkaCommand({
  about: 'List the addresses of brokers or controllers',
  options: { ...OPTIONS, 'include-fenced-brokers': { describe: 'Also brokers that do not run.' } },
  oneOf: SERVERS,
  async run(context, options) {
    const withFenced = options.has('include-fenced-brokers');
    const isOfControllers = options.has('bootstrap-controller');
    if (withFenced && isOfControllers) {
      throw new ToolError(
        'The option --include-fenced-brokers is only supported with --bootstrap-server option',
      );
    }
    const { brokers: nodes } = await withClient(context, connectionOf(context, options), client =>
      describeCluster(client, { withFenced }),
    );
    const racks = nodes.flatMap(({ rack }) => (rack === null ? [] : [rack.length]));
    const widths = [
      ...[
        10,
        Math.max(...nodes.map(({ host }) => host.length)),
        10,
        racks.length === 0 ? 10 : Math.max(...racks),
      ],
      ...(isOfControllers ? [15] : [10, 15]),
    ];
    const rows = nodes.map(({ id, host, port, rack, fenced }) => [
      ...[id, host, port, rack],
      ...(isOfControllers ? ['controller'] : [fenced ? 'fenced' : 'unfenced', 'broker']),
    ]);
    const head = ['ID', 'HOST', 'PORT', 'RACK', ...(isOfControllers ? [] : ['STATE']), 'ENDPOINT_TYPE'];
    for (const row of [head, ...rows]) {
      context.print(row.map((cell, column) => String(cell).padEnd(widths[column]!)).join(' '));
    }
    return 0;
  },
});

const apiVersions = kafkaCommand({
  about: 'Print the APIs of each node, with their versions',
  options: OPTIONS,
  oneOf: SERVERS,
  async run(context, options) {
    await withClient(context, connectionOf(context, options), client => printApiVersions(context, client));
    return 0;
  },
});

/** `kafka-cluster.sh` */
export const clusterTool: CommandTool = {
  name: 'kafka-cluster',
  about: 'Shows the cluster, and makes it forget nodes',
  options: {},
  commands: {
    'cluster-id': clusterId,
    unregister: unregister('broker'),
    'unregister-controller': unregister('controller'),
    'list-endpoints': listEndpoints,
    'api-versions': apiVersions,
  },
};
