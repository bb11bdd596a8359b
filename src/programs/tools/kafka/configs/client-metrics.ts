import { randomUuid } from '../../../../common/base/uuid.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import {
  alterConfigs,
  ConfigType,
  describeConfigs,
  listConfigResources,
} from '../../../../common/client/admin/configs.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { printLines } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { CONNECTION_OPTIONS, connectionOf } from '../common/common-options.ts';
import { joinedLines } from '../common/java-text.ts';
import { kafkaTool, reasonOf } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, UsageError } from '../common/option-parser.ts';

const OPTIONS = {
  ...CONNECTION_OPTIONS,
  alter: { describe: 'Make or change a subscription.' },
  delete: { describe: 'Delete a subscription.' },
  describe: { describe: 'Print subscriptions.' },
  list: { describe: 'List the names of subscriptions.' },
  name: { argument: 'name', describe: 'The name of the subscription.' },
  'generate-name': { describe: 'With --alter: a new name.' },
  interval: { argument: 'ms', describe: 'How often clients push metrics; empty for the default.' },
  metrics: { argument: 'prefixes', describe: 'What the names of metrics begin with, with commas between.' },
  match: {
    argument: 'key=regex,...',
    describe:
      'Only clients that match: client_id, client_instance_id, client_software_name, client_software_version, ' +
      'client_source_address, client_source_port.',
  },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;
const ACTIONS = ['alter', 'delete', 'describe', 'list'] as const;

/** `kafka-client-metrics.sh` */
export const clientMetricsTool = kafkaTool({
  about: 'Changes and prints which metrics clients push to the brokers',
  options: OPTIONS,
  async run(context, options) {
    const action = options.action(
      ACTIONS,
      'Command must include exactly one action: --alter, --delete, --describe or --list.',
    );
    if (!options.has('bootstrap-server')) throw new ArgumentError('--bootstrap-server must be specified.');
    if (action === 'alter' && options.has('name') === options.has('generate-name')) {
      throw new UsageError('One of --name or --generate-name must be specified with --alter.');
    }
    if (action === 'delete' && !options.has('name')) {
      throw new UsageError('A client metrics resource name must be specified with --delete.');
    }
    if (!/^[+-]?\d*$/.test(options.value('interval') ?? '')) {
      throw new UsageError('Invalid interval value. Enter an integer, or leave empty to reset.');
    }
    try {
      await withClient(context, connectionOf(options), client => RUN[action](context, client, options));
      return 0;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      context.print(`Error while executing client metrics command : ${reasonOf(error)}`);
      return 1;
    }
  },
});

const RUN: Readonly<
  Record<
    (typeof ACTIONS)[number],
    (context: ToolContext, client: ClusterClient, options: Options) => Promise<void>
  >
> = {
  async alter(context, client, options) {
    const name = options.value('name') ?? randomUuid(size => context.runtime.random.bytes(size));
    const changes = new Map<string, string | null>();
    for (const [option, key] of [
      ['interval', 'interval.ms'],
      ['metrics', 'metrics'],
      ['match', 'match'],
    ] as const) {
      const value = options.value(option);
      if (value !== undefined) changes.set(key, value === '' ? null : value);
    }
    await alterConfigs(client, ConfigType.clientMetrics, name, changes);
    context.print(`Altered client metrics config for ${name}.`);
  },

  async delete(context, client, options) {
    const name = options.value('name')!;
    const entries = (await describeConfigs(client, ConfigType.clientMetrics, [name])).get(name) ?? [];
    const changes = new Map(entries.map(entry => [entry.name, null]));
    if (changes.size > 0) await alterConfigs(client, ConfigType.clientMetrics, name, changes);
    context.print(`Deleted client metrics config for ${name}.`);
  },

  async describe(context, client, options) {
    const name = options.value('name');
    const known = await listConfigResources(client, ConfigType.clientMetrics);
    if (name !== undefined && !known.includes(name)) {
      context.print(`The client metric resource ${name} doesn't exist and doesn't have dynamic config.`);
      return;
    }
    const names = name === undefined ? known : [name];
    const described = await describeConfigs(client, ConfigType.clientMetrics, names);
    for (const each of names) {
      context.print(`Client metrics configs for ${each} are:`);
      for (const entry of described.get(each) ?? []) context.print(`  ${entry.name}=${entry.value}`);
    }
  },

  async list(context, client) {
    printLines(context, joinedLines(await listConfigResources(client, ConfigType.clientMetrics)));
  },
};
