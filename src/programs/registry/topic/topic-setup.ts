import { copyRecordOf } from '../../../broker/metadata/mirrors.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { ConfigType, describeConfigs, isSet } from '../../../common/client/admin/configs.ts';
import { describeClassicGroup, isOfOtherType } from '../../../common/client/admin/groups.ts';
import { createTopics } from '../../../common/client/admin/topics.ts';
import { type ClusterClient, failOn, hasCode } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { MIRROR_STATE_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { MetadataResponse } from '../../../common/protocol/messages/03-metadata.ts';
import type { RegistrySettings } from '../registry-settings.ts';

const REPLICAS = 3;
const OFFSETS_FACTOR = 'offsets.topic.replication.factor';
const DEFAULT_FACTOR = 'default.replication.factor';
const EXISTS: ReadonlySet<number> = new Set([Errors.TOPIC_ALREADY_EXISTS]);

/** Creates the topic if it is missing. Throws `ToolError` if it cannot hold schemas, and otherwise `KafkaError`. */
export async function setUpTopic(
  client: ClusterClient,
  topic: string,
  settings: RegistrySettings,
): Promise<void> {
  const { logger, replicationFactor } = settings;
  const { found, brokers } = await look(client, topic);
  if (found.errorCode === Errors.UNKNOWN_TOPIC_OR_PARTITION) {
    if (await create(client, topic, replicationFactor ?? (await usualReplicas(client, settings, brokers)))) {
      logger.warn(
        'the topic of the schemas is new, so ids begin at 1. If records have ids of an earlier registry, restore its topic or give --first-id',
        { topic },
      );
      return;
    }
    // Another program has created it meanwhile.
    return await setUpTopic(client, topic, settings);
  }
  await checkTopic(client, topic);
}

/** Throws `ToolError` if the topic cannot hold schemas, and otherwise `KafkaError`. */
export async function checkTopic(client: ClusterClient, topic: string): Promise<void> {
  const [{ found }, configs] = await Promise.all([
    look(client, topic),
    describeConfigs(client, ConfigType.topic, [topic], { keys: ['cleanup.policy'] }),
  ]);
  failOn(`use topic ${topic}`, found);
  if (found.partitions.length > 1) {
    throw new ToolError(
      `the topic ${topic} has ${found.partitions.length} partitions, but the order of schemas needs one. ` +
        'If it is empty, delete it. Otherwise copy its records into a compacted topic with one partition, and name that with --topic',
    );
  }
  const policy = configs
    .get(topic)
    ?.find(({ name }) => name === 'cleanup.policy')
    ?.value?.trim();
  if (policy !== 'compact') {
    throw new ToolError(
      `the topic ${topic} has cleanup.policy=${policy}, under which schemas expire. ` +
        `Change that with: odradek topic alter ${topic} --config cleanup.policy=compact`,
    );
  }
}

/** The name of the mirror that fills the topic, if there is one. Only its `leader` is sure to know a new topic. */
export async function mirrorOf(
  client: ClusterClient,
  topic: string,
  leader: HostAndPort,
): Promise<string | undefined> {
  const options = { from: leader, keys: [MIRROR_STATE_KEY] };
  const configs = await describeConfigs(client, ConfigType.topic, [topic], options);
  const state = configs.get(topic)?.find(({ name }) => name === MIRROR_STATE_KEY)?.value;
  return copyRecordOf(state ?? undefined)?.mirror;
}

/** The hosts of the members of the group in which another registry elects its writer. */
export async function membersOf(client: ClusterClient, group: string): Promise<string[]> {
  // A question for a group would create this topic.
  const { found } = await look(client, '__consumer_offsets');
  if (found.errorCode === Errors.UNKNOWN_TOPIC_OR_PARTITION) return [];
  try {
    return (await describeClassicGroup(client, group)).members.map(({ host }) => host);
  } catch (error) {
    if (isOfOtherType(error)) return [];
    throw error;
  }
}

async function look(client: ClusterClient, name: string) {
  const { topics, brokers } = await client.metadata(`use topic ${name}`, [name]);
  return { found: topics[0]!, brokers };
}

/**
 * The replica count of the consumers' offsets. If it is unset or unreadable: the number of brokers, up to 3. Returns -1,
 * the cluster's default, where such a topic grows when brokers join.
 */
async function usualReplicas(
  client: ClusterClient,
  { logger, startingBrokers = 1 }: RegistrySettings,
  brokers: MetadataResponse['brokers'],
): Promise<number> {
  const [from] = brokers;
  if (from === undefined) throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'no broker serves yet');
  const options = { from, keys: [OFFSETS_FACTOR, DEFAULT_FACTOR], skipsRefused: true };
  const [entries] = (
    await describeConfigs(client, ConfigType.broker, [String(from.nodeId)], options)
  ).values();
  const [entry, usual] = [OFFSETS_FACTOR, DEFAULT_FACTOR].map(key =>
    entries?.find(({ name }) => name === key),
  );
  if (entry !== undefined && isSet(entry)) return Number(entry.value);
  const registered = (await describeCluster(client)).brokers.length;
  const replicas = Math.min(REPLICAS, Math.max(registered, startingBrokers));
  if (replicas === REPLICAS) return replicas;
  const grows = usual !== undefined && !isSet(usual) && Number(usual.value) === REPLICAS;
  // With a count, the creation fails until the brokers that are starting have registered.
  if (grows) return replicas <= registered ? -1 : replicas;
  logger.warn('the topic of the schemas gets a replica on each broker. Give it more when brokers join', {
    replicas,
  });
  return replicas;
}

/** Returns false if the topic exists. */
async function create(client: ClusterClient, name: string, replicationFactor: number): Promise<boolean> {
  const configs = new Map([
    ['cleanup.policy', 'compact'],
    // An id that was given must survive a power failure and the loss of a replica.
    ['flush.messages', '1'],
    ['unclean.leader.election.enable', 'false'],
  ]);
  if (replicationFactor > 0) configs.set('min.insync.replicas', replicationFactor >= REPLICAS ? '2' : '1');
  try {
    await createTopics(client, [{ name, partitions: 1, replicationFactor, configs }]);
    return true;
  } catch (error) {
    if (error instanceof KafkaError && error.code === Errors.INVALID_REPLICATION_FACTOR)
      throw new KafkaError(
        error.code,
        `${error.message} Start more brokers, or give a lower --replication-factor`,
      );
    if (!hasCode(error, EXISTS)) throw error;
    await client.pause(100);
    return false;
  }
}
