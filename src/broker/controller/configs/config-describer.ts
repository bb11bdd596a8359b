import {
  BROKER_KEYS,
  brokerKeyFallbacks,
  brokerKeysOfOneThing,
  isSensitiveBrokerKey,
  recognizeBrokerKey,
} from '../../../common/config/keys/broker-keys.ts';
import { brokerKey, runningBrokerKey } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import type { ConfigSource, KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { KeyDefinition, KeyType } from '../../../common/config/keys/key-definition.ts';
import { normalText } from '../../../common/config/values/normal-text.ts';
import { NOT_APPLIED_NOTE } from '../../../common/config/values/stored-value.ts';
import { whyNoTier } from '../../../common/config/tier/tier-config.ts';
import {
  DELETION_BROKER_KEYS,
  delayOf,
  isTieredTopic,
  topicDefaultText,
  unreadableTopicKeys,
} from '../../../common/config/topic/topic-config.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { CLIENT_METRICS_KEYS, GROUP_RESOURCE_KEYS } from '../../../common/config/keys/resource-keys.ts';
import { MIN_ISR, UNSET_FOR_CLUSTER, UNSET_FOR_TOPIC } from './default-min-isr.ts';

/** Kafka's codes for the source of a config value. */
export const ConfigSourceCode = {
  UNKNOWN: 0,
  DYNAMIC_TOPIC_CONFIG: 1,
  DYNAMIC_BROKER_CONFIG: 2,
  DYNAMIC_DEFAULT_BROKER_CONFIG: 3,
  STATIC_BROKER_CONFIG: 4,
  DEFAULT_CONFIG: 5,
  DYNAMIC_BROKER_LOGGER_CONFIG: 6,
  CLIENT_METRICS_CONFIG: 7,
  GROUP_CONFIG: 8,
} as const;

/** Kafka's numbers for the type of a value. */
const TYPE_CODES: { readonly [T in KeyType]: number } = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9,
};

const LISTENER_KEY = /^listener\.name\.[^.]+\.(.+)$/;

export interface DescribedSynonym {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
}

/** One key of a resource as DescribeConfigs shows it. */
export interface DescribedConfig {
  readonly name: string;
  /** Null if the value is sensitive or absent. */
  readonly value: string | null;
  /** One of {@link ConfigSourceCode}. */
  readonly source: number;
  readonly readOnly: boolean;
  readonly isSensitive: boolean;
  /** The code of the value's type; 0 if unknown. */
  readonly type: number;
  readonly documentation: string | null;
  /** Every source that has a value, highest precedence first. */
  readonly synonyms: readonly DescribedSynonym[];
}

/** All keys of a topic with `own` values. `broker` gives the rest. CreateTopics shows them `asWritten`. */
export function describeTopicConfigs(
  broker: KafkaConfig,
  own: ReadonlyMap<string, string>,
  { asWritten = false } = {},
): DescribedConfig[] {
  const shown: typeof normal = asWritten ? (_, text) => text : normal;
  const described: DescribedConfig[] = [];
  for (const key of TOPIC_KEYS.values()) {
    // Tools copy the described keys to other clusters, and Apache Kafka refuses a key that it does not know.
    if ((key.internal || key.isOdradekOnly) && !own.has(key.name)) continue;
    const inherited = key.inherits === undefined ? [] : brokerSynonyms(broker, key.inherits.name);
    if (key.name === MIN_ISR && own.get(MIN_ISR) === UNSET_FOR_TOPIC) {
      const value = normalText(key, UNSET_FOR_TOPIC);
      described.push(
        entry(key, value, [{ name: MIN_ISR, value, source: ConfigSourceCode.DEFAULT_CONFIG }], false),
      );
      continue;
    }
    const value = shown(key, own.get(key.name));
    const synonyms =
      value === undefined
        ? inherited
        : [{ name: key.name, value, source: ConfigSourceCode.DYNAMIC_TOPIC_CONFIG }, ...inherited];
    const implied = key.name === 'message.timestamp.type' && delayOf(own) > 0 ? 'LogAppendTime' : undefined;
    described.push(
      entry(key, value ?? implied ?? shown(key, topicDefaultText(broker, key)), synonyms, false),
    );
  }
  const notes = new Map<string, string>();
  for (const [name, reason] of unreadableTopicKeys(broker, own))
    notes.set(name, `${reason}. The topic is ${SUSPENDED}`);
  const reason = isTieredTopic(own) ? whyNoTier(broker) : undefined;
  if (reason !== undefined) {
    notes.set(
      'remote.storage.enable',
      `this broker has no tiered storage, and does not serve the topic (${reason})`,
    );
  }
  return withNotes(described, notes);
}

const SUSPENDED = 'neither expired nor compacted';

/** Starts the documentation of each key in `notes` with the reason why its stored value is not in use. */
function withNotes(described: DescribedConfig[], notes: ReadonlyMap<string, string>): DescribedConfig[] {
  return described.map(config => {
    const note = notes.get(config.name);
    if (note === undefined) return config;
    return { ...config, documentation: `${NOT_APPLIED_NOTE}${note}.\n${config.documentation ?? ''}` };
  });
}

/** All keys of a broker. `config` has its dynamic values. */
export function describeBrokerConfigs(config: KafkaConfig): DescribedConfig[] {
  const names = new Set([...BROKER_KEYS.keys(), ...config.names(), ...config.unreadable.keys()]);
  const described: DescribedConfig[] = [];
  for (const name of names) {
    const key = brokerKey(name);
    if (key?.internal && !config.unchecked.isSet(name)) continue;
    const synonyms = brokerSynonyms(config, name);
    if (key !== undefined) {
      const text = shownText(config, name);
      // Kafka does not parse the keys that exist only while the cluster runs.
      described.push(
        entry(
          key,
          BROKER_KEYS.has(name) ? normal(key, text) : text,
          synonyms,
          key.updateMode === 'read-only',
        ),
      );
    } else if (recognizeBrokerKey(name).kind === 'listener') {
      const listenerKey = { ...runningBrokerKey(name)!, name };
      described.push(entry(listenerKey, config.unchecked.shownText(name), synonyms, false));
    } else {
      described.push(unknownEntry(name, config.unchecked.text(name), synonyms));
    }
  }
  const notes = new Map<string, string>();
  for (const [name, reason] of config.unreadable) {
    notes.set(
      name,
      DELETION_BROKER_KEYS.has(name) ? `${reason}. Topics that depend on it are ${SUSPENDED}` : reason,
    );
  }
  return withNotes(described, notes);
}

/** Describes only the cluster-wide dynamic values. */
export function describeDefaultBrokerConfigs(values: ReadonlyMap<string, string>): DescribedConfig[] {
  return [...values].map(([name, value]) => {
    const synonyms = [{ name, value, source: ConfigSourceCode.DYNAMIC_DEFAULT_BROKER_CONFIG }];
    const key = brokerKey(name);
    if (key === undefined) return unknownEntry(name, value, synonyms);
    return entry(key, value, synonyms, key.updateMode === 'read-only');
  });
}

export function describeGroupConfigs(
  broker: KafkaConfig,
  own: ReadonlyMap<string, string>,
): DescribedConfig[] {
  const shown = [...GROUP_RESOURCE_KEYS.values()].filter(key => !key.internal || own.has(key.name));
  return shown.map(key => {
    const brokerKey = key.brokerKey;
    const inherited = brokerKey === undefined ? [] : brokerSynonyms(broker, brokerKey);
    if (inherited.length === 0 && key.defaultText != null) {
      const value = key.defaultAt?.(broker) ?? key.defaultText;
      inherited.push({ name: key.name, value, source: ConfigSourceCode.DEFAULT_CONFIG });
    }
    const value = normal(key, own.get(key.name));
    const synonyms =
      value === undefined
        ? inherited
        : [{ name: key.name, value, source: ConfigSourceCode.GROUP_CONFIG }, ...inherited];
    return entry(key, normal(key, synonyms[0]?.value ?? null), synonyms, false);
  });
}

export function describeClientMetricsConfigs(own: ReadonlyMap<string, string>): DescribedConfig[] {
  return [...CLIENT_METRICS_KEYS.values()].map(key => {
    const value = normal(key, own.get(key.name));
    const source = ConfigSourceCode.CLIENT_METRICS_CONFIG;
    const synonyms = value === undefined ? [] : [{ name: key.name, value, source }];
    return entry(key, value ?? key.defaultText ?? null, synonyms, false);
  });
}

/**
 * Every value of a broker key and of its fallback keys (`log.retention.hours` for `log.retention.ms`, `max.connections`
 * for a listener's), highest precedence first. As in Kafka, fallback keys are listed only after a value of the key
 * itself.
 */
function brokerSynonyms(broker: KafkaConfig, name: string): DescribedSynonym[] {
  const ofAll = LISTENER_KEY.exec(name)?.[1];
  const names = ofAll === undefined ? brokerKeyFallbacks(name).map(({ key }) => key) : [name, ofAll];
  const synonyms: DescribedSynonym[] = [];
  for (const key of names) {
    for (const { text, reference, source } of broker.unchecked.layers(key)) {
      if (text !== null) synonyms.push({ name: key, value: reference ?? text, source: sourceCode(source) });
    }
  }
  if (name === 'broker.id' && !broker.isSet(name)) {
    const value = String(broker.nodeId);
    synonyms.push({ name, value, source: ConfigSourceCode.STATIC_BROKER_CONFIG });
  }
  synonyms.sort((a, b) => a.source - b.source);
  const first = synonyms.findIndex(synonym => synonym.name === name);
  return first < 0 ? [] : synonyms.slice(first);
}

/**
 * The value shown for a broker key. As in Kafka, a statically set key shows its default while a synonym is set
 * dynamically: `log.retention.hours` while `log.retention.ms` is set, for example.
 */
function shownText(config: KafkaConfig, name: string): string | null {
  if (name === 'broker.id') return String(config.nodeId);
  const isHidden =
    (config.unchecked.source(name).kind === 'file' || config.unchecked.source(name).kind === 'override') &&
    brokerKeysOfOneThing(name).some(other => config.unchecked.source(other).kind.startsWith('dynamic'));
  return isHidden ? (brokerKey(name)?.defaultText ?? null) : config.unchecked.shownText(name);
}

/** Kafka does not apply this to a broker's keys among the synonyms, or to the values for all brokers. */
function normal<None extends null | undefined>(key: KeyDefinition, text: string | None): string | None {
  return typeof text === 'string' ? normalText(key, text) : text;
}

function entry(
  key: KeyDefinition,
  value: string | null,
  synonyms: readonly DescribedSynonym[],
  readOnly: boolean,
): DescribedConfig {
  const isSensitive = key.type === 'PASSWORD';
  const shown = (text: string | null): string | null => {
    if (isSensitive || text === null) return null;
    if (key.name === MIN_ISR && text === UNSET_FOR_CLUSTER) return normalText(key, text);
    return key.type === 'CLASS' ? text.replace(/^class /, '') : text;
  };
  return {
    name: key.name,
    value: shown(value),
    source: synonyms[0]?.source ?? ConfigSourceCode.DEFAULT_CONFIG,
    readOnly,
    isSensitive,
    type: TYPE_CODES[key.type],
    documentation: key.documentation,
    synonyms: synonyms.map(synonym => ({ ...synonym, value: shown(synonym.value) })),
  };
}

/** Describes a key of a plugin class that this broker lacks. Its value may be a secret. */
function unknownEntry(
  name: string,
  value: string | null,
  synonyms: readonly DescribedSynonym[],
): DescribedConfig {
  const isSensitive = isSensitiveBrokerKey(name);
  return {
    name,
    value: isSensitive ? null : value,
    source: synonyms[0]?.source ?? ConfigSourceCode.STATIC_BROKER_CONFIG,
    readOnly: true,
    isSensitive,
    type: 0,
    documentation: null,
    synonyms: isSensitive ? synonyms.map(synonym => ({ ...synonym, value: null })) : synonyms,
  };
}

function sourceCode(source: ConfigSource): number {
  switch (source.kind) {
    case 'dynamic-broker':
      return ConfigSourceCode.DYNAMIC_BROKER_CONFIG;
    case 'dynamic-default':
      return ConfigSourceCode.DYNAMIC_DEFAULT_BROKER_CONFIG;
    case 'file':
    case 'override':
      return ConfigSourceCode.STATIC_BROKER_CONFIG;
    case 'default':
      return ConfigSourceCode.DEFAULT_CONFIG;
  }
}
