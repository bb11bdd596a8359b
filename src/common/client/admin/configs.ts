import {
  MIRROR_STATE_KEY,
  RESTORE_MARK_KEY,
  RESTORED_FROM_KEY,
  RETENTION_PAUSED_KEY,
  TAKE_OVER_VALUE,
} from '../../config/dynamic/dynamic-broker-keys.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import {
  DESCRIBE_CONFIGS,
  type DescribeConfigsResponse,
} from '../../protocol/messages/32-describe-configs.ts';
import {
  INCREMENTAL_ALTER_CONFIGS,
  type IncrementalAlterConfigsRequest,
} from '../../protocol/messages/44-incremental-alter-configs.ts';
import { LIST_CONFIG_RESOURCES } from '../../protocol/messages/74-list-config-resources.ts';
import type { Infer } from '../../protocol/schema.ts';
import { type ClusterClient, failOn, topLevel } from '../cluster/cluster-client.ts';
import { type Refusals, refusalsOf, throwFirst } from './refusals.ts';

/** The resource types of DescribeConfigs. */
export const ConfigType = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const;
export type ConfigType = (typeof ConfigType)[keyof typeof ConfigType];

export interface ConfigResource {
  readonly type: ConfigType;
  readonly name: string;
}

/** One key of a resource with its value. In a change, `null` resets the key to its default. */
export interface ConfigSetting extends ConfigResource {
  readonly key: string;
  readonly value: string | null;
}

/** The config source of a default value. */
export const DEFAULT_SOURCE = 5;
const SET = 0;
const DELETE = 1;

export type ConfigEntry = Infer<typeof DescribeConfigsResponse>['results'][number]['configs'][number];

/** Whether the value is set anywhere: on the resource, as a cluster default, or in the broker's file. */
export function isSet({ configSource }: ConfigEntry): boolean {
  return configSource !== DEFAULT_SOURCE;
}

/** For each resource type, the config source of values that are set on the resource itself. */
const OWN_SOURCES: Readonly<Record<ConfigType, number>> = {
  [ConfigType.topic]: 1,
  [ConfigType.broker]: 2,
  [ConfigType.brokerLogger]: 6,
  [ConfigType.clientMetrics]: 7,
  [ConfigType.group]: 8,
};
const ALL_BROKERS_SOURCE = 3;

/** Whether the value is set on the resource itself. The broker with the name '' stands for the cluster default. */
export function isOwn(type: ConfigType, name: string, { configSource }: ConfigEntry): boolean {
  const isOfAll = type === ConfigType.broker && name === '';
  return configSource === (isOfAll ? ALL_BROKERS_SOURCE : OWN_SOURCES[type]);
}

/**
 * The names of all resources of a type that have a configuration of their own. Rejects with UNSUPPORTED_VERSION if the
 * broker cannot list the type.
 */
export async function listConfigResources(client: ClusterClient, type: ConfigType): Promise<string[]> {
  const { configResources } = await client.ask(
    'list configurations',
    LIST_CONFIG_RESOURCES,
    version => {
      if (version >= 1) return { resourceTypes: [type] };
      // Version 0 lists only client metrics, and has no field for the type.
      if (type === ConfigType.clientMetrics) return {};
      throw new KafkaError(
        Errors.UNSUPPORTED_VERSION,
        'this broker is too old to list resources of that type',
      );
    },
    topLevel,
  );
  return configResources.map(({ resourceName }) => resourceName).sort();
}

export interface DescribeOptions {
  readonly from?: HostAndPort | undefined;
  /** Default: all keys. */
  readonly keys?: readonly string[];
  readonly synonyms?: boolean;
  readonly documentation?: boolean;
  /** Leaves out a resource that is missing or denied, instead of rejecting. */
  readonly skipsRefused?: boolean;
}

/** The configurations of resources of one type, by name. For a broker, `from` must be that broker's address. */
export async function describeConfigs(
  client: ClusterClient,
  type: ConfigType,
  names: readonly string[],
  { from, keys, synonyms = false, documentation = false, skipsRefused = false }: DescribeOptions = {},
): Promise<Map<string, readonly ConfigEntry[]>> {
  if (names.length === 0) return new Map();
  const { results } = await client.askAt(
    from,
    'describe configurations',
    DESCRIBE_CONFIGS,
    {
      resources: names.map(resourceName => ({
        resourceType: type,
        resourceName,
        configurationKeys: keys === undefined ? null : [...keys],
      })),
      includeSynonyms: synonyms,
      includeDocumentation: documentation,
    },
    () => undefined,
  );
  const wanted = skipsRefused ? results.filter(({ errorCode }) => errorCode === Errors.NONE) : results;
  for (const result of wanted) failOn(`describe the configuration of ${ownerOf(result)}`, result);
  return new Map(wanted.map(({ resourceName, configs }) => [resourceName, configs]));
}

/** Returns the `keys` that are set on the resources themselves. For a broker, `from` must be its address. */
export async function ownSettings(
  client: ClusterClient,
  resources: readonly ConfigResource[],
  keys: readonly string[],
  from?: HostAndPort,
): Promise<ConfigSetting[]> {
  const { results } = await client.askAt(
    from,
    `describe configurations of ${from === undefined ? 'topics' : `${from.host}:${from.port}`}`,
    DESCRIBE_CONFIGS,
    {
      resources: resources.map(({ type, name }) => ({
        resourceType: type,
        resourceName: name,
        configurationKeys: [...keys],
      })),
      includeSynonyms: false,
      includeDocumentation: false,
    },
    () => undefined,
  );
  return results.flatMap(({ resourceType, resourceName: name, configs }) => {
    const type = resourceType as ConfigType;
    return configs
      .filter(entry => isOwn(type, name, entry))
      .map(({ name: key, value }) => ({ type, name, key, value }));
  });
}

/** Changes keys of one resource. `null` resets a key to its default. */
export function alterConfigs(
  client: ClusterClient,
  type: ConfigType,
  name: string,
  changes: ReadonlyMap<string, string | null>,
  from?: HostAndPort,
): Promise<void> {
  return alterResources(client, [{ type, name, changes }], from);
}

/** Rejects if the cluster would refuse {@link alterConfigs}. It changes nothing. */
export function checkConfigs(
  client: ClusterClient,
  type: ConfigType,
  name: string,
  changes: ReadonlyMap<string, string | null>,
): Promise<void> {
  return alterResources(client, [{ type, name, changes }], undefined, true);
}

/** Changes keys of many resources in one request. */
export function applySettings(
  client: ClusterClient,
  settings: readonly ConfigSetting[],
  from?: HostAndPort,
): Promise<void> {
  const resources = new Map<string, ConfigResource & { changes: Map<string, string | null> }>();
  for (const { type, name, key, value } of settings) {
    const id = `${type} ${name}`;
    const resource = resources.get(id) ?? { type, name, changes: new Map() };
    resources.set(id, resource);
    resource.changes.set(key, value);
  }
  return alterResources(client, [...resources.values()], from);
}

/** The last step of a take-over. A broker refuses it unless the store names its cluster as the owner. */
export function endReadOnlyState(client: ClusterClient): Promise<void> {
  const configs = [{ name: RESTORED_FROM_KEY, configOperation: DELETE, value: TAKE_OVER_VALUE }];
  return alterOne(client, 'end the read-only state', {
    resourceType: ConfigType.broker,
    resourceName: '',
    configs,
  });
}

/** The marks of those of `topics` whose restore is not complete, by topic. */
export async function restoreMarks(
  client: ClusterClient,
  topics: readonly string[],
): Promise<Map<string, string>> {
  const resources = topics.map(name => ({ type: ConfigType.topic, name }));
  const settings = await ownSettings(client, resources, [RESTORE_MARK_KEY]);
  return new Map(settings.map(({ name, value }) => [name, value ?? '']));
}

/** The value of `odradek.mirror.state` of each of `topics` that is a copy, and whose configuration may be read. */
export async function mirrorStates(
  client: ClusterClient,
  topics: readonly string[],
): Promise<Map<string, string>> {
  const resources = [...new Set(topics)].map(name => ({ type: ConfigType.topic, name }));
  const settings = await ownSettings(client, resources, [MIRROR_STATE_KEY]);
  return new Map(settings.map(({ name, value }) => [name, value ?? '']));
}

/** Asks the controller, since a broker's metadata may be old. It refuses to set any mark but the present one. */
export async function confirmRestoreMark(client: ClusterClient, topic: string, mark: string): Promise<void> {
  const configs = [{ name: RESTORE_MARK_KEY, configOperation: SET, value: mark }];
  const resource = { resourceType: ConfigType.topic, resourceName: topic, configs };
  await alterOne(client, `confirm the restore of ${topic}`, resource, true);
}

/** The last step of a topic's restore, which opens it to clients. The controller refuses it if the topic has another mark. */
export function endTopicRestore(
  client: ClusterClient,
  topic: string,
  mark: string,
  pausesRetention: boolean,
): Promise<void> {
  const configs = [{ name: RESTORE_MARK_KEY, configOperation: DELETE, value: mark }];
  if (pausesRetention) configs.push({ name: RETENTION_PAUSED_KEY, configOperation: SET, value: 'true' });
  return alterOne(client, `open ${topic} to clients`, {
    resourceType: ConfigType.topic,
    resourceName: topic,
    configs,
  });
}

/** The defaults of all brokers are a resource without a name. */
function ownerOf({ resourceType, resourceName }: { resourceType: number; resourceName: string }): string {
  return resourceType === ConfigType.broker && resourceName === '' ? 'all brokers' : resourceName;
}

async function alterOne(
  client: ClusterClient,
  what: string,
  resource: IncrementalAlterConfigsRequest['resources'][number],
  validateOnly = false,
): Promise<void> {
  await client.ask(
    what,
    INCREMENTAL_ALTER_CONFIGS,
    { resources: [resource], validateOnly },
    ({ responses }) => responses[0],
  );
}

async function alterResources(...args: Parameters<typeof tryAlterResources>): Promise<void> {
  throwFirst(await tryAlterResources(...args));
}

/** Changes keys of many resources in one request, and returns the errors by the resources' names. */
export async function tryAlterResources(
  client: ClusterClient,
  resources: readonly (ConfigResource & { readonly changes: ReadonlyMap<string, string | null> })[],
  from?: HostAndPort,
  validateOnly = false,
): Promise<Refusals> {
  const { responses } = await client.askAt(
    from,
    'change configurations',
    INCREMENTAL_ALTER_CONFIGS,
    {
      resources: resources.map(({ type, name, changes }) => ({
        resourceType: type,
        resourceName: name,
        configs: Array.from(changes, ([key, value]) => ({
          name: key,
          configOperation: value === null ? DELETE : SET,
          value,
        })),
      })),
      validateOnly,
    },
    () => undefined,
  );
  return refusalsOf(
    responses,
    ({ resourceName }) => resourceName,
    (_, response) => `change the configuration of ${ownerOf(response)}`,
  );
}
