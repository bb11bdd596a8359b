import { ConfigType, type ConfigEntry, isOwn } from '../../../common/client/admin/configs.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { topicDefaultText, validateTopicConfig } from '../../../common/config/topic/topic-config.ts';
import type { MirrorNote, MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { onDemandCounts } from '../../channels/controller/controller-requests.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { note } from '../shared/notes.ts';

const USUAL_REPLICAS = 3;

export const NO_SETTINGS = 'the login needs DescribeConfigs on this topic';

type Setting = MirrorSelection['localSettings'][number];

/** The problem of a selected topic that this cluster has too. A registry creates its topic when it starts. */
export function nameIsTaken(topic: string): string {
  return topic === SCHEMAS_TOPIC
    ? "a registry of this cluster has created it. If 'odradek schema list' shows no subjects here, delete the topic, and " +
        "restart the registry when the mirror has copied it. Otherwise leave it out with --exclude-topic, and use 'odradek schema import'"
    : 'this cluster has another topic of that name. Delete it, or leave it out with --exclude-topic';
}

/** The values that a copy needs to behave like its source: the source's own, and its defaults where ours differ. */
export function copiedSettings(
  config: KafkaConfig,
  topic: string,
  entries: readonly ConfigEntry[],
): { readonly settings: Setting[]; readonly notes: MirrorNote[] } {
  const settings: Setting[] = [];
  const notes: MirrorNote[] = [];
  for (const entry of entries) {
    const { name, value } = entry;
    if (value === null || !MIRRORED_KEYS.has(name)) continue;
    if (!isOwn(ConfigType.topic, topic, entry) && value === topicDefaultText(config, TOPIC_KEYS.get(name)!))
      continue;
    const problem = validateTopicConfig(name, value);
    if (problem === undefined) settings.push({ name, value });
    else notes.push(note('warning', `a setting is not copied. ${problem}`, { topic }));
  }
  return { settings, notes };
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
    Math.min(USUAL_REPLICAS, metadata().cluster.brokers.size),
  ];
  return { replicationFactor: factors.find(factor => factor > 0)!, settings: [...copied, ...local] };
}
