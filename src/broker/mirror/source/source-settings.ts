import { ConfigType, type ConfigEntry, isOwn, isSet } from '../../../common/client/admin/configs.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { LONG_MAX } from '../../../common/config/keys/key-definition.ts';
import { MIN_ISR, UNSET_FOR_CLUSTER } from '../../controller/configs/default-min-isr.ts';
import { placeableCount } from '../../controller/partitions/replica-placer.ts';
import { DEFAULT_REPLICAS } from '../../../common/config/keys/topic-and-replication-keys.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { topicDefaultText, validateTopicConfig } from '../../../common/config/topic/topic-config.ts';
import type { MirrorNote, MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { onDemandCounts } from '../../channels/controller/controller-requests.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { note } from '../shared/notes.ts';

const NO_LIMIT = String(LONG_MAX);

/** Before Apache Kafka 3.6 this key alone limits timestamps. Up to 3.9 it applies where its successors set no limit. */
const TIMESTAMP_KEY = 'message.timestamp.difference.max.ms';
const TIMESTAMP_SUCCESSORS = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms'];

/**
 * The values that keep all records. They replace a value that this broker does not take, because a default could delete
 * records that the source keeps. Redpanda, for one, says -1 for tombstones that stay for ever.
 */
const KEEPING_VALUES: ReadonlyMap<string, string> = new Map([
  ['cleanup.policy', ''],
  ['delete.retention.ms', NO_LIMIT],
  ['retention.bytes', '-1'],
  ['retention.ms', '-1'],
]);

/** The keys that put a topic into the tier of Apache Kafka, Redpanda and Confluent Server. */
export const TIER_KEYS = ['remote.storage.enable', 'redpanda.remote.write', 'confluent.tier.enable'];

/** The keys that {@link copiedSettings} needs. */
export const READ_KEYS = [...MIRRORED_KEYS, TIMESTAMP_KEY];

export const NO_SETTINGS = "the mirror's user needs DescribeConfigs on this topic";

type Setting = MirrorSelection['localSettings'][number];

/** The problem of a selected topic that this cluster has too. A registry creates its topic when it starts. */
export function nameIsTaken(topic: string): string {
  return topic === SCHEMAS_TOPIC
    ? "a registry of this cluster has created it. If 'odradek schema list' shows no subjects here, delete the topic, and " +
        "restart the registry when the mirror has copied it. Otherwise leave it out with --exclude-topic, and use 'odradek schema import'"
    : 'this cluster has another topic of that name. Delete it, or leave it out with --exclude-topic';
}

/**
 * The values that a copy needs to behave like its source: the source's own, and its defaults where ours differ. A note of
 * the level `info` names a translation that keeps the meaning.
 */
export function copiedSettings(
  config: KafkaConfig,
  topic: string,
  entries: readonly ConfigEntry[],
): { readonly settings: Setting[]; readonly notes: MirrorNote[] } {
  const settings: Setting[] = [];
  const notes: MirrorNote[] = [];
  const byName = new Map(entries.map(entry => [entry.name, entry]));
  const older = byName.get(TIMESTAMP_KEY);
  for (const name of TIMESTAMP_SUCCESSORS) {
    if (older?.value == null || (byName.get(name)?.value ?? NO_LIMIT) !== NO_LIMIT) continue;
    if (older.value !== NO_LIMIT) notes.push(note('info', `${TIMESTAMP_KEY} becomes ${name}`, { topic }));
    if (older.value !== NO_LIMIT || !byName.has(name)) byName.set(name, { ...older, name });
  }
  for (const entry of byName.values()) {
    const { name, value } = entry;
    if (value === null || !MIRRORED_KEYS.has(name)) continue;
    if (!isOwn(ConfigType.topic, topic, entry) && value === topicDefaultText(config, TOPIC_KEYS.get(name)!))
      continue;
    const problem = validateTopicConfig(name, value);
    const keeping = KEEPING_VALUES.get(name);
    if (problem === undefined) settings.push({ name, value });
    else if (keeping === undefined)
      notes.push(note('warning', `a topic config is not copied. ${problem}`, { topic }));
    else {
      settings.push({ name, value: keeping });
      const text = `${name}=${value} is not valid here. It becomes '${keeping}', which deletes nothing`;
      notes.push(note(Number(value) < 0 ? 'info' : 'warning', text, { topic }));
    }
  }
  return { settings, notes };
}

/** Names the keys that this broker does not have, and the local keys in which a new copy differs from its source. */
export function settingsLeftBehind(
  config: KafkaConfig,
  topic: string,
  entries: readonly ConfigEntry[],
  { localSettings }: MirrorSelection,
): MirrorNote[] {
  return entries.flatMap(entry => {
    const { name, value } = entry;
    const key = TOPIC_KEYS.get(name);
    if (value === null || key?.isMirrored || key?.isOdradekOnly) return [];
    if (name === TIMESTAMP_KEY || TIER_KEYS.includes(name)) return [];
    if (key === undefined) {
      const text = `${name}=${value} is not copied, because this cluster has no such config`;
      return isSet(entry) ? [note('warning', text, { topic })] : [];
    }
    const here = localSettings.find(each => each.name === name)?.value ?? topicDefaultText(config, key) ?? '';
    // The default is 1 or 2, by the replicas of the copy.
    const isDefault = name === MIN_ISR && here === UNSET_FOR_CLUSTER;
    if (isDefault && Number(value) <= 2) return [];
    const text = `${name} is '${value}' at the source, and ${isDefault ? 'at most 2' : `'${here}'`} for a new copy. --config sets it`;
    return value === here ? [] : [note('warning', text, { topic })];
  });
}

/** The replicas and all settings of a new copy. A compacted topic cannot be tiered, so it gets no keys of the tier. */
export function newCopy(
  { config, metadata }: MirrorBroker,
  selection: MirrorSelection,
  copied: readonly Setting[],
) {
  const policy =
    copied.find(({ name }) => name === 'cleanup.policy')?.value ??
    topicDefaultText(config(), TOPIC_KEYS.get('cleanup.policy')!);
  const local = selection.localSettings.filter(
    ({ name }) => !(policy?.includes('compact') && /^(remote|local)\./.test(name)),
  );
  const factors = [
    selection.replicationFactor,
    onDemandCounts(config()).replicationFactor,
    // In a smaller cluster the controller chooses, so that the copy grows when brokers join.
    placeableCount(metadata().cluster.brokers) >= DEFAULT_REPLICAS ? DEFAULT_REPLICAS : -1,
  ];
  return { replicationFactor: factors.find(factor => factor > 0) ?? -1, settings: [...copied, ...local] };
}
