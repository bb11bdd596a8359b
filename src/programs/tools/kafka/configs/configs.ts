import { allAtOnce } from '../../frame/all-at-once.ts';
import {
  QuotaEntityType,
  IP_QUOTA_KEYS,
  USER_AND_CLIENT_QUOTA_KEYS,
} from '../../../../common/config/keys/quota-keys.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import {
  SCRAM_ITERATIONS_MIN,
  SCRAM_MECHANISMS,
  saltedPassword,
  scramMechanism,
  scramSalt,
} from '../../../../common/security/sasl/scram-credential.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster, nodeAddress } from '../../../../common/client/cluster/cluster-nodes.ts';
import {
  alterConfigs,
  type ConfigEntry,
  ConfigType,
  describeConfigs,
  isOwn,
  listConfigResources,
} from '../../../../common/client/admin/configs.ts';
import { alterQuotas, describeQuotas, type QuotaMatch } from '../../../../common/client/admin/quotas.ts';
import { alterScramCredentials, describeScramUsers } from '../../../../common/client/admin/scram-users.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { listGroups } from '../../../../common/client/admin/groups.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { NODE_OPTIONS, nodeConnectionOf } from '../common/common-options.ts';
import { ENTITY_OPTIONS, ENTITY_TYPES, entitiesOf, type Entity, type EntityType } from './config-entities.ts';
import { doubleText } from '../../../../common/base/text/float-text.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { ArgumentError, type ParsedOptions, withoutEffect } from '../common/option-parser.ts';

const OPTIONS = {
  ...NODE_OPTIONS,
  ...ENTITY_OPTIONS,
  alter: { describe: 'Change the configuration.' },
  describe: { describe: 'Print the configuration.' },
  all: { describe: 'With --describe: what is in the file of the broker, and the defaults too.' },
  'add-config': { argument: 'key=value,...', describe: 'With --alter: what to set; lists as key=[a,b].' },
  'add-config-file': { argument: 'file', describe: 'With --alter: a properties file with what to set.' },
  'delete-config': { argument: 'keys', describe: 'With --alter: keys that go back to their defaults.' },
  force: withoutEffect(),
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-configs.sh` */
export const configsTool = kafkaTool({
  about: 'Prints and changes the configuration of topics, clients, users, brokers, addresses and groups',
  options: OPTIONS,
  async run(context, options) {
    const action = options.action(
      ['alter', 'describe'],
      'Command must include exactly one action: --describe, --alter',
    );
    options.refuse('describe', ['add-config', 'delete-config']);
    const isChange = action === 'alter';
    const entities = entitiesOf(options, isChange);
    checkOptions(options, isChange);
    const changes = isChange ? await changesOf(context, options) : new Map<string, string | null>();
    await withClient(context, nodeConnectionOf(options), async client => {
      if (isChange) await alter(context, client, entities, changes);
      else await describe(context, client, entities, options.has('all'));
    });
    return 0;
  },
});

function checkOptions(options: Options, isChange: boolean): void {
  const servers = (['bootstrap-server', 'bootstrap-controller'] as const).filter(name => options.has(name));
  if (servers.length === 0) {
    throw new ArgumentError('Either --bootstrap-server or --bootstrap-controller must be specified.');
  }
  if (servers.length > 1) {
    throw new ArgumentError('Only one of --bootstrap-server or --bootstrap-controller can be specified');
  }
  if (!isChange) return;
  if (options.has('add-config') && options.has('add-config-file')) {
    throw new ArgumentError('Only one of --add-config or --add-config-file must be specified');
  }
  if (!(['add-config', 'add-config-file', 'delete-config'] as const).some(name => options.has(name))) {
    throw new ArgumentError(
      'At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter',
    );
  }
}

/** Keys with their new values; `null` for those that go back to their defaults. */
async function changesOf(context: ToolContext, options: Options): Promise<Map<string, string | null>> {
  const changes = new Map<string, string | null>();
  const file = options.value('add-config-file');
  if (file !== undefined) {
    const { readProperties } = await import('../../frame/command-config.ts');
    for (const [key, value] of readProperties(context, file)) changes.set(key, value);
  }
  for (const [key, value] of addedConfigs(options.value('add-config'))) changes.set(key, value);
  for (const key of changes.keys()) {
    if (!/^[a-zA-Z0-9._-]*$/.test(key)) {
      throw new ArgumentError(`Invalid character found for config key: ${key}`);
    }
  }
  const deleted = options.values('delete-config').flatMap(keys => keys.split(','));
  for (const key of deleted) changes.set(key.trim(), null);
  return changes;
}

/** `a=1,b=[2,3]`: commas within brackets do not separate. */
function addedConfigs(text: string | undefined): [string, string][] {
  if (text === undefined) return [];
  const words = text.split(/,(?=[^\]]*(?:\[|$))/);
  while (words.at(-1) === '') words.pop();
  return words.map(word => {
    const [key, value, more] = word.split(/\s*=\s*(?=[^\]]*(?:\[|$))/);
    if (value === undefined || more !== undefined) {
      throw new ArgumentError(
        'Invalid entity config: all configs to be added must be in the format "key=val" or  "key=[val1,val2]" ' +
          'to group values which contain commas.',
      );
    }
    return [key!.trim(), value.replace(/\[?\]?/g, '').trim()];
  });
}

async function alter(
  context: ToolContext,
  client: ClusterClient,
  entities: readonly Entity[],
  changes: ReadonlyMap<string, string | null>,
): Promise<void> {
  const [{ type, name = '' }] = entities as [Entity];
  const configType = ENTITY_TYPES[type];
  if (configType === undefined) {
    await alterQuotasOrUsers(context, client, entities, changes);
  } else {
    if (type === 'broker-loggers') {
      const entries = await configOf(client, type, name, { withAll: false });
      const known = entries.map(entry => entry.name);
      refuseUnknown('broker logger', [...changes.keys()], known);
    }
    await alterConfigs(client, configType, name, changes, await ownerOf(client, configType, name));
  }
  context.print(
    name === ''
      ? `Completed updating default config for ${type} in the cluster.`
      : `Completed updating config for ${type.slice(0, -1)} ${name}.`,
  );
}

function deletedKeys(changes: ReadonlyMap<string, string | null>): string[] {
  return [...changes].filter(([, value]) => value === null).map(([key]) => key);
}

function refuseUnknown(what: string, keys: readonly string[], known: readonly string[]): void {
  const unknown = keys.filter(key => !known.includes(key));
  if (unknown.length > 0) throw new ArgumentError(`Invalid ${what}(s): ${unknown.join(',')}`);
}

/** The broker to ask for its own configuration or loggers; `undefined` if any node can answer. */
async function ownerOf(client: ClusterClient, type: ConfigType, name: string) {
  const isOfNode = name !== '' && (type === ConfigType.broker || type === ConfigType.brokerLogger);
  if (!isOfNode) return undefined;
  const address = await nodeAddress(client, Number(name));
  if (address === undefined) {
    throw new KafkaError(Errors.REQUEST_TIMED_OUT, `node ${name} is not running, or does not exist`);
  }
  return address;
}

/** Returns the entries by key: either those set on this resource itself, or all of them. */
async function configOf(
  client: ClusterClient,
  type: EntityType,
  name: string,
  { withAll }: { readonly withAll: boolean },
): Promise<ConfigEntry[]> {
  const configType = ENTITY_TYPES[type]!;
  const from = await ownerOf(client, configType, name);
  const entries =
    (await describeConfigs(client, configType, [name], { from, synonyms: true })).get(name) ?? [];
  return entries
    .filter(entry => withAll || type === 'broker-loggers' || isOwn(configType, name, entry))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

async function describe(
  context: ToolContext,
  client: ClusterClient,
  entities: readonly Entity[],
  withAll: boolean,
): Promise<void> {
  const [{ type, name }] = entities as [Entity];
  if (ENTITY_TYPES[type] === undefined) {
    await describeQuotasAndUsers(context, client, entities);
    return;
  }
  const singular = type.slice(0, -1);
  if (name !== undefined && name !== '' && !withAll && !(await namesOf(client, type)).includes(name)) {
    context.print(`The ${singular} '${name}' doesn't exist and doesn't have dynamic config.`);
    return;
  }
  await allAtOnce(context, name === undefined ? await namesOf(client, type) : [name], async (each, own) => {
    own.print(
      each === ''
        ? `Default configs for ${type} in the cluster are:`
        : `${withAll ? 'All' : 'Dynamic'} configs for ${singular} ${each} are:`,
    );
    for (const entry of await configOf(client, type, each, { withAll })) own.print(entryLine(entry));
  });
}

const SOURCE_NAMES: ReadonlyMap<number, string> = new Map([
  [1, 'DYNAMIC_TOPIC_CONFIG'],
  [2, 'DYNAMIC_BROKER_CONFIG'],
  [3, 'DYNAMIC_DEFAULT_BROKER_CONFIG'],
  [4, 'STATIC_BROKER_CONFIG'],
  [5, 'DEFAULT_CONFIG'],
  [6, 'DYNAMIC_BROKER_LOGGER_CONFIG'],
  [7, 'DYNAMIC_CLIENT_METRICS_CONFIG'],
  [8, 'DYNAMIC_GROUP_CONFIG'],
]);

function entryLine({ name, value, isSensitive, synonyms }: ConfigEntry): string {
  const others = synonyms.map(
    each => `${SOURCE_NAMES.get(each.source) ?? 'UNKNOWN'}:${each.name}=${each.value}`,
  );
  return `  ${name}=${value} sensitive=${isSensitive} synonyms={${others.join(', ')}}`;
}

/** All entities of a type; for brokers the default is the last one. */
async function namesOf(client: ClusterClient, type: EntityType): Promise<string[]> {
  switch (type) {
    case 'topics':
      return (await listTopics(client)).map(({ name }) => name);
    case 'client-metrics':
      return listConfigResources(client, ConfigType.clientMetrics);
    case 'groups': {
      const groups = (await listGroups(client)).map(({ id }) => id);
      const configured = await listConfigResources(client, ConfigType.group).catch((error: unknown) => {
        if (error instanceof KafkaError && error.code === Errors.UNSUPPORTED_VERSION) return [];
        throw error;
      });
      return [...new Set([...groups, ...configured])].sort();
    }
    default: {
      const { brokers } = await describeCluster(client, { withFenced: false });
      return [...brokers.map(({ id }) => String(id)), ''];
    }
  }
}

/** The types of entities that have quotas, by Kafka's names in requests. */
const QUOTA_TYPES: Readonly<Partial<Record<EntityType, string>>> = {
  users: QuotaEntityType.USER,
  clients: QuotaEntityType.CLIENT_ID,
  ips: QuotaEntityType.IP,
};

function matchesOf(entities: readonly Entity[]): QuotaMatch[] {
  return entities.map(({ type, name }) => ({ type: QUOTA_TYPES[type]!, name: name === '' ? null : name }));
}

async function alterQuotasOrUsers(
  context: ToolContext,
  client: ClusterClient,
  entities: readonly Entity[],
  changes: ReadonlyMap<string, string | null>,
): Promise<void> {
  const { isAboutScram } = checkKeys(entities, changes);
  if (isAboutScram) {
    await alterUser(context, client, entities[0]!.name!, changes);
    return;
  }
  const matches = matchesOf(entities);
  const [current] = await describeQuotas(client, matches);
  refuseUnknown('config', deletedKeys(changes), [...(current?.values.keys() ?? [])]);
  const values = new Map(
    Array.from(changes, ([key, value]) => {
      if (value !== null && (value === '' || Number.isNaN(Number(value)))) {
        throw new ArgumentError(`Cannot parse quota configuration value for ${key}: ${value}`);
      }
      return [key, value === null ? null : Number(value)];
    }),
  );
  await alterQuotas(client, new Map(matches.map(({ type, name }) => [type, name ?? null])), values);
}

/** Throws if the keys are not those of quotas, or of credentials of one user. */
function checkKeys(
  entities: readonly Entity[],
  changes: ReadonlyMap<string, string | null>,
): { readonly isAboutScram: boolean } {
  const isAddress = entities[0]!.type === 'ips';
  const isUser = entities.every(({ type }) => type === 'users');
  const quotaKeys: ReadonlyMap<string, unknown> = isAddress ? IP_QUOTA_KEYS : USER_AND_CLIENT_QUOTA_KEYS;
  const credentials = [...changes.keys()].filter(key => scramMechanism(key) !== undefined);
  const wrong = [...changes].filter(([key]) => !quotaKeys.has(key) && !(isUser && credentials.includes(key)));
  if (wrong.length > 0) {
    const kinds = isAddress ? 'connection quota' : isUser ? 'quota and SCRAM credential' : 'quota';
    const verb = isAddress || wrong.some(([, value]) => value !== null) ? 'added' : 'deleted';
    const of = isAddress ? 'ips' : isUser ? 'users' : 'clients';
    throw new ArgumentError(
      `Only ${kinds} configs can be ${verb} for '${of}' using --bootstrap-server. Unexpected config names: ` +
        wrong.map(([key]) => key).join(','),
    );
  }
  if (!isUser || credentials.length === 0) return { isAboutScram: false };
  if (entities[0]!.name === '') {
    throw new ArgumentError(
      'The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.',
    );
  }
  if (credentials.length < changes.size) {
    throw new ArgumentError(
      "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.",
    );
  }
  return { isAboutScram: true };
}

async function alterUser(
  { runtime }: ToolContext,
  client: ClusterClient,
  name: string,
  changes: ReadonlyMap<string, string | null>,
): Promise<void> {
  const given = Array.from(changes, ([key, value]) => ({ mechanism: scramMechanism(key)!, value }));
  await alterScramCredentials(
    client,
    given.flatMap(({ mechanism, value }) => {
      if (value === null) return [];
      const { iterations, password } = credentialOf(mechanism.name, value);
      const salt = scramSalt(size => runtime.random.bytes(size));
      return [
        {
          name,
          mechanism: mechanism.type,
          iterations,
          salt,
          saltedPassword: saltedPassword(mechanism, password, salt, iterations),
        },
      ];
    }),
    given.flatMap(({ mechanism, value }) => (value === null ? [{ name, mechanism: mechanism.type }] : [])),
  );
}

/** Parses `iterations=8192,password=secret`. */
function credentialOf(mechanism: string, text: string): { iterations: number; password: string } {
  const [, number, password] = /^(?:iterations=(-?\d*),)?password=(.*)$/s.exec(text) ?? [];
  if (password === undefined) throw new ArgumentError(`Invalid credential property for ${mechanism}`);
  const iterations = number === undefined || number === '-1' ? SCRAM_ITERATIONS_MIN : Number(number);
  if (iterations < SCRAM_ITERATIONS_MIN) {
    throw new ArgumentError(
      `Iterations ${iterations} is less than the minimum ${SCRAM_ITERATIONS_MIN} required for ${mechanism}`,
    );
  }
  return { iterations, password };
}

const QUOTA_WORDS: ReadonlyMap<string, string> = new Map([
  [QuotaEntityType.USER, 'user-principal'],
  [QuotaEntityType.CLIENT_ID, 'client-id'],
  [QuotaEntityType.IP, 'ip'],
]);

async function describeQuotasAndUsers(
  context: ToolContext,
  client: ClusterClient,
  entities: readonly Entity[],
): Promise<void> {
  for (const { entity, values } of await describeQuotas(client, matchesOf(entities))) {
    const names = Array.from(QUOTA_WORDS).flatMap(([type, word]) => {
      const name = entity.get(type);
      if (name === undefined) return [];
      return name === null ? [`the default ${word}`] : [`${word} '${name}'`];
    });
    const quotas = Array.from(values, ([key, value]) => `${key}=${doubleText(value)}`);
    context.print(`Quota configs for ${names.join(', ')} are ${quotas.join(', ')}`);
  }
  const isAboutUsers = entities.every(({ type, name }) => type === 'users' && name !== '');
  if (!isAboutUsers) return;
  const names = entities.flatMap(({ name }) => (name === undefined ? [] : [name]));
  for (const { user, credentials } of await describeScramUsers(client, names)) {
    const texts = credentials.map(({ mechanism, iterations }) => {
      const known = SCRAM_MECHANISMS.find(({ type }) => type === mechanism);
      return `${known?.name ?? 'UNKNOWN'}=iterations=${iterations}`;
    });
    context.print(`SCRAM credential configs for user-principal '${user}' are ${texts.join(', ')}`);
  }
}
