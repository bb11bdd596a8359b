import { ConfigType, ownSettings } from '../../../common/client/admin/configs.ts';
import { listTopics } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { OWN_TOPIC_KEY_NAMES } from '../../../common/config/keys/topic-keys.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { someOf } from '../some-of.ts';
import type { Finding } from './finding.ts';

/** The topics that MirrorMaker 2 creates in its source and target clusters. */
const MIRROR_TOPIC = /^mm2-(offset-syncs|offsets|configs|status)\b|.checkpoints.internal$/;
/** MirrorMaker excludes these keys by default. A list in its configuration replaces that default. */
const EXCLUDED_BY_DEFAULT = [
  '.*.replication.throttled.replicas',
  'message.timestamp.*',
  'min.insync.replicas',
  'unclean.leader.election.enable',
];

/** The line of MirrorMaker's configuration that keeps it from copying the keys that Apache Kafka does not have. */
export const MIRROR_EXCLUSION = `config.properties.exclude=${[...EXCLUDED_BY_DEFAULT, ...OWN_TOPIC_KEY_NAMES].join(',')}`;

/** Warns if MirrorMaker 2 uses a cluster whose topics have such keys. */
export async function checkMirroring(client: ClusterClient): Promise<Finding[]> {
  const warning = { check: 'mirroring', target: 'cluster', result: 'warning' } as const;
  try {
    const topics = await listTopics(client);
    if (!topics.some(({ name }) => MIRROR_TOPIC.test(name))) return [];
    const resources = topics.map(({ name }) => ({ type: ConfigType.topic, name }));
    const settings = await ownSettings(client, resources, [...OWN_TOPIC_KEY_NAMES]);
    if (settings.length === 0) return [];
    const names = someOf([...new Set(settings.map(({ name }) => name))]);
    const detail = `MirrorMaker 2 uses this cluster, and these topics have keys that can stop its tasks: ${names}`;
    return [{ ...warning, detail, advice: `Check that MirrorMaker's configuration has ${MIRROR_EXCLUSION}` }];
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return [{ ...warning, detail: `the topics were not checked: ${error.message}` }];
  }
}
