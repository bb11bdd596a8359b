import { BROKER_KEYS, isIntKey } from '../../../common/config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { KeyDefinition } from '../../../common/config/keys/key-definition.ts';
import { delayOf, validateTopicConfigs } from '../../../common/config/topic/topic-config.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { type ConfigResource, ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { OWN_NODE_FEATURE } from '../../metadata/features.ts';
import { InternalTopic, topicNameProblem } from '../../metadata/topic-name.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { type BrokerConfigChange, brokerConfigProblem } from './broker-config-validation.ts';
import { validateClientMetrics } from './client-metrics-validation.ts';
import { CLIENT_METRICS_KEYS, GROUP_RESOURCE_KEYS } from '../../../common/config/keys/resource-keys.ts';
import { valueProblem } from './value-problem.ts';

/** The definitions of a resource's keys; `undefined` for a type that has none. */
export function keysOf(resourceType: number): ReadonlyMap<string, KeyDefinition> | undefined {
  switch (resourceType) {
    case ConfigResourceType.TOPIC:
      return TOPIC_KEYS;
    case ConfigResourceType.BROKER:
      return BROKER_KEYS;
    case ConfigResourceType.CLIENT_METRICS:
      return CLIENT_METRICS_KEYS;
    case ConfigResourceType.GROUP:
      return GROUP_RESOURCE_KEYS;
    default:
      return undefined;
  }
}

/** `nodeId` is this node's. Throws INVALID_REQUEST, INVALID_TOPIC_EXCEPTION or UNKNOWN_TOPIC_OR_PARTITION. */
export function checkResource(
  image: MetadataImage,
  resource: ConfigResource,
  isNewTopic: boolean,
  nodeId: number,
): void {
  const { type, name } = resource;
  const invalid = (text: string): KafkaError => new KafkaError(Errors.INVALID_REQUEST, text);
  switch (type) {
    case ConfigResourceType.TOPIC: {
      if (name === '') throw invalid('topics have no common configuration: name a topic');
      const problem = topicNameProblem(name);
      if (problem !== undefined) throw new KafkaError(Errors.INVALID_TOPIC_EXCEPTION, problem);
      if (image.topics.topic(name) === undefined && !isNewTopic) {
        throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic '${name}'`);
      }
      return;
    }
    case ConfigResourceType.BROKER: {
      if (name === '') return;
      if (!/^\d{1,10}$/.test(name)) throw invalid(`'${name}' is not the id of a broker`);
      const id = Number(name);
      // A node that is only a controller has a configuration of this type too.
      const node = image.cluster.broker(id) ?? image.cluster.controllers.get(id);
      if (node === undefined && id !== nodeId) throw invalid(`broker ${name} is not registered`);
      return;
    }
    case ConfigResourceType.CLIENT_METRICS:
      if (name === '') throw invalid('a subscription to client metrics must have a name');
      return;
    case ConfigResourceType.GROUP:
      if (name === '') throw invalid('groups have no common configuration: name a group');
      return;
    default:
      throw invalid(`there is no configuration of resource type ${type}`);
  }
}

/** Throws INVALID_REQUEST unless the change can be made while brokers run. */
export function validateBrokerConfigs(change: BrokerConfigChange): void {
  fail(Errors.INVALID_REQUEST, brokerConfigProblem(change));
}

/**
 * Validates `values` for a resource other than a broker. Throws INVALID_CONFIG for topics and groups, and the errors of
 * {@link validateClientMetrics} for client metrics. `stored` holds the current values.
 */
export function validateConfigs(
  resource: ConfigResource,
  values: ReadonlyMap<string, string>,
  config: KafkaConfig,
  stored: ReadonlyMap<string, string>,
): void {
  switch (resource.type) {
    case ConfigResourceType.TOPIC:
      fail(Errors.INVALID_CONFIG, validateTopicConfigs(values, config, stored));
      break;
    case ConfigResourceType.GROUP:
      fail(Errors.INVALID_CONFIG, groupProblem(values, config, stored));
      break;
    default:
      validateClientMetrics(values);
  }
}

/** Throws INVALID_CONFIG if `values` give the topic a new delay that the cluster cannot keep, or cannot work with. */
export function checkDelay(image: MetadataImage, topic: string, values: ReadonlyMap<string, string>): void {
  const delayMs = delayOf(values);
  if (delayMs === 0 || delayMs === delayOf(image.configs.topic(topic))) return;
  if (topic === SCHEMAS_TOPIC || Object.values<string>(InternalTopic).includes(topic))
    fail(
      Errors.INVALID_CONFIG,
      `the cluster keeps its own state in ${topic}, so that topic cannot have delivery.delay.ms`,
    );
  const other = [...image.cluster.brokers.values()].find(
    each => !each.supportedFeatures.has(OWN_NODE_FEATURE),
  );
  if (other === undefined) return;
  fail(
    Errors.INVALID_CONFIG,
    `broker ${other.id} is registered as Apache Kafka, which would deliver the records at once. Set ` +
      'delivery.delay.ms when all brokers run Odradek',
  );
}

function fail(code: number, problem: string | undefined): void {
  if (problem !== undefined) throw new KafkaError(code, problem);
}

/** Values that are the same in `stored` are not checked: they must not prevent a change of another key. */
function groupProblem(
  values: ReadonlyMap<string, string>,
  config: KafkaConfig,
  stored: ReadonlyMap<string, string>,
): string | undefined {
  const changed = new Map([...values].filter(([name, value]) => stored.get(name) !== value));
  const timing = sessionProblem(values, config);
  return (
    tableProblem(GROUP_RESOURCE_KEYS, changed) ??
    groupLimitProblem(changed, config) ??
    assignorProblem(changed.get('streams.assignor.name'), config) ??
    (timing === sessionProblem(stored, config) ? undefined : timing)
  );
}

function assignorProblem(name: string | undefined, config: KafkaConfig): string | undefined {
  const known = new Set(['sticky', ...config.list('group.streams.assignors')]);
  if (name === undefined || known.has(name.trim())) return undefined;
  return `streams.assignor.name: there is no assignor '${name}'; the assignors are ${[...known].join(', ')}`;
}

/** Checks that the session of a member lasts longer than the time between its heartbeats. */
function sessionProblem(values: ReadonlyMap<string, string>, config: KafkaConfig): string | undefined {
  for (const kind of ['consumer', 'share', 'streams'] as const) {
    const [session, heartbeat] = [`${kind}.session.timeout.ms`, `${kind}.heartbeat.interval.ms`] as const;
    const numberOf = (name: typeof session | typeof heartbeat): number =>
      Number(values.get(name) ?? config.int(`group.${name}`));
    if (numberOf(session) > numberOf(heartbeat)) continue;
    return `${session}, ${numberOf(session)}, must be more than ${heartbeat}, ${numberOf(heartbeat)}`;
  }
  return undefined;
}

/** Checks group values against the broker's limits, such as `group.consumer.min.session.timeout.ms`. */
function groupLimitProblem(values: ReadonlyMap<string, string>, config: KafkaConfig): string | undefined {
  for (const [name, value] of values) {
    const brokerKey = GROUP_RESOURCE_KEYS.get(name)?.brokerKey;
    const parts = brokerKey === undefined ? null : /^(group\.[a-z]+)\.(.+)$/.exec(brokerKey);
    if (parts === null) continue;
    // num.standby.replicas is limited by max.standby.replicas.
    const what = parts[2]!.replace(/^num\./, '');
    const least = `${parts[1]}.min.${what}`;
    const most = `${parts[1]}.max.${what}`;
    if (isIntKey(least) && Number(value) < config.int(least)) {
      return `${name} may not be below the broker's ${least}, ${config.int(least)}`;
    }
    if (isIntKey(most) && Number(value) > config.int(most)) {
      return `${name} may not be above the broker's ${most}, ${config.int(most)}`;
    }
  }
  return undefined;
}

function tableProblem(
  keys: ReadonlyMap<string, KeyDefinition>,
  values: ReadonlyMap<string, string>,
): string | undefined {
  for (const [name, value] of values) {
    const key = keys.get(name);
    if (key === undefined) return `there is no configuration key '${name}' here`;
    const problem = valueProblem(key, value);
    if (problem !== undefined) return problem;
  }
  return undefined;
}
