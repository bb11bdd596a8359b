import { allAtOnce } from '../../frame/all-at-once.ts';
import { compareText } from '../../../../common/base/collections/lists.ts';
import type { HostAndPort } from '../../../../common/client/connection/network-client.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster, nodeAddress } from '../../../../common/client/cluster/cluster-nodes.ts';
import {
  alterConfigs,
  ConfigType,
  describeConfigs,
  isOwn,
  listConfigResources,
} from '../../../../common/client/admin/configs.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { keyValues, OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';

/** The types of configuration resources, by their names on the command line. */
const KINDS: Readonly<Record<string, ConfigType>> = {
  topic: ConfigType.topic,
  broker: ConfigType.broker,
  group: ConfigType.group,
  logger: ConfigType.brokerLogger,
  metrics: ConfigType.clientMetrics,
};
/** Stands in place of a broker id for the cluster-wide default of all brokers. */
const ALL_BROKERS = 'all';

const TARGET = {
  kind: {
    type: 'string',
    demandOption: true,
    choices: Object.keys(KINDS),
    describe: 'The resource type; logger means broker loggers, and metrics means client metrics',
  },
  name: { type: 'string', demandOption: true, describe: 'Its name or id; "all" for the default of brokers' },
} as const;

/** The names of Kafka's config sources, by their numbers in the protocol. */
const SOURCES: readonly string[] = [
  ...['unknown', 'topic', 'broker', 'all brokers', 'file of the broker', 'default', 'logger'],
  ...['subscription', 'group'],
];

interface Target {
  readonly type: ConfigType;
  /** The name of the resource in requests. */
  readonly name: string;
  readonly from: HostAndPort | undefined;
}

async function targetOf(client: ClusterClient, kind: string, name: string): Promise<Target> {
  const type = typeNamed(kind);
  const isOfBroker = type === ConfigType.broker || type === ConfigType.brokerLogger;
  if (!isOfBroker) return { type, name, from: undefined };
  if (name === ALL_BROKERS && type === ConfigType.broker) return { type, name: '', from: undefined };
  const from = /^\d{1,10}$/.test(name) ? await nodeAddress(client, Number(name)) : undefined;
  if (from !== undefined) return { type, name, from };
  throw new ToolError(`there is no broker ${name} that runs; 'odradek cluster status' shows them`);
}

function typeNamed(kind: string): ConfigType {
  const type = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined;
  if (type === undefined) throw new ToolError(`${kind}: it must be one of ${Object.keys(KINDS).join(', ')}`);
  return type;
}

const show = command({
  usage: 'show <kind> [name]',
  summary: 'show what is set for a topic, broker or group, or for all of a kind',
  positionals: { ...TARGET, name: { type: 'string', describe: TARGET.name.describe } },
  options: {
    ...READ_OPTIONS,
    all: {
      alias: 'a',
      type: 'boolean',
      default: false,
      describe: 'Show defaults, and the file of the broker, too',
    },
  },
  async run(context, args) {
    const shown = await withCluster(context, args, async client => {
      const names = args.name === undefined ? await namesOf(client, args.kind) : [args.name];
      const entries = await allAtOnce(context, names, async name => {
        const { type, name: own, from } = await targetOf(client, args.kind, name);
        const configs = (await describeConfigs(client, type, [own], { from })).get(own) ?? [];
        return configs
          .filter(config => args.all || isOwn(type, own, config))
          .map(config => ({ name, config }));
      });
      return entries
        .flat()
        .sort((a, b) => compareText(a.name, b.name) || compareText(a.config.name, b.config.name));
    });
    const lines = shown.map(({ name, config }) => ({
      name,
      key: config.name,
      value: config.isSensitive ? null : config.value,
      source: SOURCES[config.configSource] ?? 'unknown',
      readOnly: config.readOnly,
    }));
    if (args.json) printJson(context, lines);
    else if (lines.length === 0) context.print('Nothing is set; --all shows the defaults.');
    else {
      printTable(
        context,
        [args.kind, 'key', 'value', 'from'],
        lines.map(({ name, key, value, source }) => [name, key, value ?? '(hidden)', source]),
      );
    }
    return 0;
  },
});

async function namesOf(client: ClusterClient, kind: string): Promise<string[]> {
  const type = typeNamed(kind);
  if (type === ConfigType.topic) return (await listTopics(client)).map(({ name }) => name);
  if (type !== ConfigType.broker && type !== ConfigType.brokerLogger)
    return listConfigResources(client, type);
  const { brokers } = await describeCluster(client, { withFenced: false });
  const ids = brokers.map(({ id }) => String(id));
  return type === ConfigType.broker ? [ALL_BROKERS, ...ids] : ids;
}

const set = command({
  usage: 'set <kind> <name> <values..>',
  summary: 'set keys: odradek config set topic orders retention.ms=86400000',
  positionals: {
    ...TARGET,
    values: { type: 'string', array: true, demandOption: true, describe: 'key=value' },
  },
  options: ADMIN_OPTIONS,
  async run(context, args) {
    const changes = keyValues('config set', args.values);
    await change(context, args, changes);
    return 0;
  },
});

const unset = command({
  usage: 'unset <kind> <name> <keys..>',
  summary: 'reset keys to their defaults',
  positionals: { ...TARGET, keys: { type: 'string', array: true, demandOption: true, describe: 'Keys' } },
  options: ADMIN_OPTIONS,
  async run(context, args) {
    await change(context, args, new Map(args.keys.map(key => [key, null])));
    return 0;
  },
});

async function change(
  context: Parameters<typeof withCluster>[0],
  args: Parameters<typeof withCluster>[1] & { readonly kind: string; readonly name: string },
  changes: ReadonlyMap<string, string | null>,
): Promise<void> {
  await withCluster(context, args, async client => {
    const { type, name, from } = await targetOf(client, args.kind, args.name);
    await alterConfigs(client, type, name, changes, from);
  });
  context.print(`Changed ${args.kind} ${args.name}`);
}

const JSON_OPTION = READ_OPTIONS.json;

const check = command({
  usage: 'check <file>',
  summary: 'validate a configuration file, and explain its settings',
  positionals: { file: { type: 'string', demandOption: true, describe: 'The properties file' } },
  options: {
    override: OVERRIDE_OPTION,
    all: { type: 'boolean', default: false, describe: 'Print keys that keep their defaults too' },
    json: JSON_OPTION,
  },
  async run(context, args) {
    const { checkConfig } = await import('./check-config.ts');
    return checkConfig(context, args.file, args);
  },
});

const diff = command({
  usage: 'diff',
  summary: 'show a file, the broker that runs with it and the cluster default side by side',
  options: {
    config: { type: 'string', demandOption: true, describe: 'The properties file' },
    override: OVERRIDE_OPTION,
    ...ADMIN_OPTIONS,
    broker: { type: 'number', describe: 'The broker to ask, if not the node.id of the file' },
    all: { type: 'boolean', default: false, describe: 'Show keys that are equal too' },
    json: JSON_OPTION,
  },
  async run(context, args) {
    const { diffConfig } = await import('./diff-config.ts');
    const { inspectKafkaConfig } = await import('../../../../common/config/loader/config-loader.ts');
    const { configInput } = await import('../../../nodes/configuration-files.ts');
    const report = inspectKafkaConfig(configInput(context, args.config, args.override));
    await withCluster(context, args, client => diffConfig(context, client, report, args));
    return 0;
  },
});

export const CONFIG_COMMANDS: readonly Command[] = [show, set, unset, check, diff];
