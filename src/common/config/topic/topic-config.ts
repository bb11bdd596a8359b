import { brokerKeyFallbacks } from '../keys/broker-keys.ts';
import { parseConfigValue } from '../values/config-value.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import type { NameOf } from '../keys/key-definition.ts';
import type { ConfigValue } from '../keys/validators.ts';
import type { LogConfig, TopicValues } from './log-config.ts';
import { parseStoredValue } from '../values/stored-value.ts';
import { tierConfigOf, whyNoTier } from '../tier/tier-config.ts';
import {
  DELAY_MAX_MS,
  SUBJECT_STRATEGIES,
  TOPIC_KEYS,
  TOPIC_TABLE,
  type TopicKey,
  topicText,
} from '../keys/topic-keys.ts';

/**
 * Returns why `name` cannot be set to `value`, as a sentence for the client (INVALID_CONFIG), or `undefined`. `null`
 * removes the key, which is always valid.
 */
export function validateTopicConfig(name: string, value: string | null): string | undefined {
  const key = TOPIC_KEYS.get(name);
  if (key === undefined) return `Unknown topic config name: ${name}`;
  if (value === null) return undefined;
  const parsed = parseConfigValue(key, value);
  if (!parsed.ok) return `Invalid value ${value} for configuration ${name}: it ${parsed.problem}`;
  return undefined;
}

/**
 * Validates a topic's whole configuration. Returns the first invalid value, or a conflict between values, including
 * broker defaults. Values that are the same in `stored` are not checked: Apache Kafka may have stored them, and they
 * must not prevent a change of another key.
 */
export function validateTopicConfigs(
  configs: ReadonlyMap<string, string>,
  broker?: KafkaConfig,
  stored: ReadonlyMap<string, string> = new Map(),
): string | undefined {
  for (const [name, value] of configs) {
    const problem = stored.get(name) === value ? undefined : validateTopicConfig(name, value);
    if (problem !== undefined) return problem;
  }
  if (isTieredTopic(stored) && !isTieredTopic(configs) && !deletesOnDisable(configs)) {
    return (
      'remote.storage.enable must stay true: without it the records in the remote storage are lost. To give them up, ' +
      'set remote.log.delete.on.disable=true in the same request'
    );
  }
  const values = broker === undefined ? undefined : logConfigOf(broker, configs);
  if (broker !== undefined && isTieredTopic(configs)) {
    const problem = tieredTopicProblem(broker, configs);
    // A conflict that was there before must not prevent a change of another key.
    const isOld = isTieredTopic(stored) && problem === tieredTopicProblem(broker, stored);
    if (problem !== undefined && !isOld) return problem;
    const obstacle = isTieredTopic(stored) ? undefined : obstacleToTiering(broker);
    if (obstacle !== undefined) return obstacle;
  }
  const lag = (key: TopicKey): number => Number(configs.get(key.name) ?? key.defaultText);
  const shortest = values?.minCompactionLagMs ?? lag(TOPIC_TABLE.minCompactionLagMs);
  const longest = values?.maxCompactionLagMs ?? lag(TOPIC_TABLE.maxCompactionLagMs);
  if (shortest > longest) {
    return `min.compaction.lag.ms, ${shortest}, must not be more than max.compaction.lag.ms, ${longest}`;
  }
  if (broker === undefined) return undefined;
  const conflict = delayConflict(broker, configs);
  return conflict === delayConflict(broker, stored) ? undefined : conflict;
}

/** The `delivery.delay.ms` of a topic with these own keys: 0 if it has none, the longest if it cannot be read. */
export function delayOf(own: ReadonlyMap<string, string>): number {
  const parsed = parseStoredValue(
    TOPIC_KEYS.get('delivery.delay.ms')!,
    topicText(own, 'delivery.delay.ms') ?? '0',
  );
  return parsed.ok ? (parsed.value as number) : DELAY_MAX_MS;
}

/** The conflict between the delay of a topic and its other values. */
function delayConflict(broker: KafkaConfig, own: ReadonlyMap<string, string>): string | undefined {
  const delayMs = delayOf(own);
  if (delayMs === 0) return undefined;
  if (topicText(own, 'message.timestamp.type')?.trim() === 'CreateTime') {
    return (
      "delivery.delay.ms counts from the broker's timestamp, so message.timestamp.type cannot be CreateTime: delete " +
      'that key, or set it to LogAppendTime'
    );
  }
  const { cleanupPolicy, unreadableKeys } = logConfigOf(broker, own);
  const retentionMs = unreadableKeys.length > 0 ? -1 : (topicValue(broker, own, 'retention.ms') as number);
  if (!cleanupPolicy.has('delete') || retentionMs < 0 || retentionMs > delayMs) return undefined;
  return (
    `retention.ms, ${retentionMs}, must be more than delivery.delay.ms, ${delayMs}: both count from the append, so ` +
    'records would expire as soon as they are due'
  );
}

/** Why the active controller allows no new tiered topic. A node that is only a controller needs no store. */
function obstacleToTiering(node: KafkaConfig): string | undefined {
  if (!node.processRoles.has('broker') && node.boolean('remote.log.storage.system.enable')) return undefined;
  const reason = whyNoTier(node);
  return (
    reason &&
    `remote.storage.enable cannot be true: node ${node.nodeId} has no tiered storage (${reason}). All nodes need ` +
      'remote.log.storage.system.enable=true, and brokers need a store, such as remote.log.storage.url'
  );
}

/** The conflicts between the values of a tiered topic that Apache Kafka refuses (KIP-405, KIP-950, KIP-1241). */
function tieredTopicProblem(broker: KafkaConfig, own: ReadonlyMap<string, string>): string | undefined {
  if ((topicValue(broker, own, 'cleanup.policy') as readonly string[]).includes('compact')) {
    return 'remote.storage.enable cannot be true with cleanup.policy=compact: remote segments are never compacted';
  }
  for (const unit of ['bytes', 'ms'] as const) {
    const [total, local, lag] = (['retention', 'local.retention', 'remote.copy.lag'] as const).map(
      name => topicValue(broker, own, `${name}.${unit}`) as number,
    ) as [number, number, number];
    if (total > -1 && (local === -1 || local > total)) {
      const shown = local === -1 ? '-1 (no limit)' : local;
      return `local.retention.${unit}, ${shown}, must not be more than retention.${unit}, ${total}`;
    }
    if (isTrue(own, 'remote.log.copy.disable') && local !== -2 && local !== total) {
      return (
        `With remote.log.copy.disable=true, local.retention.${unit} must be -2 or equal to retention.${unit}: new ` +
        'records stay on the disk until they expire'
      );
    }
    const kept = local === -2 ? total : local;
    if (kept > -1 && lag > kept) {
      return `remote.copy.lag.${unit}, ${lag}, must not be more than the local retention, ${kept}`;
    }
  }
  return undefined;
}

/** The default of a topic key as text, in the units of the topic key. */
export function topicDefaultText(broker: KafkaConfig, key: TopicKey): string | null {
  if (key.inherits === undefined) return key.defaultText ?? null;
  const fallbacks = brokerKeyFallbacks(key.inherits.name);
  if (fallbacks.length === 1) return broker.text(key.inherits.name);
  for (const { key: name, factor } of fallbacks) {
    const text = broker.text(name);
    if (text === null) continue;
    if (factor === 1) return text;
    const value = BigInt(text);
    return String(value < 0n ? value : value * BigInt(factor));
  }
  return key.defaultText ?? null;
}

/** Whether a topic with these values of its own keeps records in tiered storage. */
export function isTieredTopic(own: ReadonlyMap<string, string>): boolean {
  return isTrue(own, 'remote.storage.enable');
}

/** Whether a topic with these own keys gives up its remote segments when its tier is switched off. */
export function deletesOnDisable(own: ReadonlyMap<string, string>): boolean {
  return isTrue(own, 'remote.log.delete.on.disable');
}

/** A topic's demand on the keys, or on the values, of its records. */
export interface PartDemand {
  readonly strategy: keyof typeof SUBJECT_STRATEGIES;
  /** The bytes must fit the schema. Otherwise only the schema's id is checked. */
  readonly checksBytes: boolean;
  /** The registry context that the topic names; `undefined` if its subject decides. */
  readonly context: string | undefined;
}

/** The demand of a topic with these own keys; `undefined` if it takes any bytes. */
export function demandOf(own: ReadonlyMap<string, string>, part: 'key' | 'value'): PartDemand | undefined {
  const checksBytes = isTrue(own, `${part}.schema.bytes.validation`);
  if (!checksBytes && !isTrue(own, `confluent.${part}.schema.validation`)) return undefined;
  const name = topicText(own, `confluent.${part}.subject.name.strategy`)?.trim();
  const strategy = (['record', 'topicRecord'] as const).find(each => SUBJECT_STRATEGIES[each] === name);
  return { strategy: strategy ?? 'topic', checksBytes, context: schemaContextOf(own) };
}

/** The registry context that a topic with these own keys names, if any. */
export function schemaContextOf(own: ReadonlyMap<string, string>): string | undefined {
  const name = topicText(own, 'confluent.schema.validation.context.name')?.trim();
  return name?.startsWith('.') ? name : undefined;
}

function isTrue(values: ReadonlyMap<string, string>, name: NameOf<TopicKey, 'BOOLEAN'>): boolean {
  return topicText(values, name)?.trim().toLowerCase() === 'true';
}

/** The broker keys that decide which records are deleted, each with the topic key that it is the default of. */
export const DELETION_BROKER_KEYS: ReadonlyMap<string, string> = new Map(
  (
    ['cleanupPolicy', 'deleteRetentionMs', 'minCompactionLagMs', 'retentionBytes', 'retentionMs'] as const
  ).map(field => [TOPIC_TABLE[field].inherits.name, TOPIC_TABLE[field].name]),
);

/**
 * The keys of a topic whose value cannot be read, each with the reason: any of its `own` values, and the inherited ones
 * among {@link DELETION_BROKER_KEYS}. Keys that Apache Kafka 4 has removed are ignored, as it ignores them.
 */
export function unreadableTopicKeys(
  broker: KafkaConfig,
  own: ReadonlyMap<string, string>,
): Map<string, string> {
  const unreadable = new Map<string, string>();
  for (const [name, text] of own) {
    const key = TOPIC_KEYS.get(name);
    const parsed = key && parseStoredValue(key, text);
    if (parsed?.ok === false) unreadable.set(name, `${JSON.stringify(text)} ${parsed.problem}`);
  }
  for (const [brokerKey, reason] of broker.unreadable) {
    const name = DELETION_BROKER_KEYS.get(brokerKey);
    if (name !== undefined && !own.has(name)) unreadable.set(name, `the broker's ${brokerKey}: ${reason}`);
  }
  return unreadable;
}

/** The topic's own value if it can be read, and else the broker's. */
function topicValue(
  broker: KafkaConfig,
  own: ReadonlyMap<string, string>,
  name: TopicKey['name'],
): ConfigValue {
  const key = TOPIC_KEYS.get(name)!;
  const given = own.get(name);
  if (given !== undefined) {
    const parsed = parseStoredValue(key, given);
    if (parsed.ok) return parsed.value;
  }
  const parsed = parseStoredValue(key, topicDefaultText(broker, key));
  // A broker's value applies even outside the topic key's limits (log.flush.interval.ms has none).
  return parsed.ok ? parsed.value : Number(topicDefaultText(broker, key));
}

/**
 * A broker's default can fall below the delay of a topic, and records would then expire before anybody has seen them.
 * Such a retention counts from the time at which a record is due.
 */
function retentionWithDelay(retentionMs: number, delayMs: number): number {
  if (retentionMs < 0) return -1;
  return retentionMs <= delayMs ? retentionMs + delayMs : retentionMs;
}

const TOPIC_ROWS = Object.entries(TOPIC_TABLE);

/**
 * The configuration of a log: `overrides` are the topic's own values, the broker gives the rest. The broker's value
 * also replaces one that cannot be read, but then no record is deleted: see {@link LogConfig.unreadableKeys}.
 */
export function logConfigOf(broker: KafkaConfig, overrides: ReadonlyMap<string, string>): LogConfig {
  // Appends read this object. Object.fromEntries gives all of them one hidden class in V8; a loop of stores does not.
  const values = Object.fromEntries(
    TOPIC_ROWS.map(([field, { name }]) => [field, topicValue(broker, overrides, name)]),
  ) as TopicValues;
  const unreadableKeys = [...unreadableTopicKeys(broker, overrides).keys()];
  const keepsAll =
    unreadableKeys.length > 0 || (values.remoteStorageEnable && tierConfigOf(broker) === undefined);
  const deliveryDelayMs = delayOf(overrides);
  const maxDecompressedBatchBytes = broker.int('batch.decompressed.max.bytes');
  const needsRecords =
    unreadableKeys.length > 0 ||
    values.cleanupPolicy.includes('compact') ||
    values.maxDecompressedMessageBytes < maxDecompressedBatchBytes ||
    (demandOf(overrides, 'key') ?? demandOf(overrides, 'value')) !== undefined;
  const derived = {
    deliveryDelayMs,
    segmentBytes: topicValue(broker, overrides, 'internal.segment.bytes') ?? values.segmentBytes,
    flushMessages: Math.max(1, values.flushMessages),
    retentionMs: retentionWithDelay(values.retentionMs, deliveryDelayMs),
    isRetentionSet:
      overrides.has('retention.ms') ||
      brokerKeyFallbacks('log.retention.ms').some(({ key }) => broker.unchecked.isSet(key)),
    messageTimestampType: deliveryDelayMs > 0 ? 'LogAppendTime' : values.messageTimestampType,
    ...(keepsAll && { retentionBytes: -1, retentionMs: -1, localRetentionBytes: -1, localRetentionMs: -1 }),
    cleanupPolicy: new Set(unreadableKeys.includes('cleanup.policy') ? [] : values.cleanupPolicy),
    durability: broker.string('log.durability'),
    compressedBatchValidation: needsRecords ? 'full' : broker.string('log.compressed.batch.validation'),
    maxDecompressedBatchBytes,
    unreadableKeys,
  } satisfies Partial<Record<keyof LogConfig, unknown>>;
  return Object.assign(values, derived) as LogConfig;
}
