import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { listTopics, type TopicState } from '../../common/client/admin/topics.ts';
import { type ClusterClient, topLevel } from '../../common/client/cluster/cluster-client.ts';
import { DEAD_LETTER_PREFIX, defaultDeadLetterTopic } from '../../common/config/keys/group-keys.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { DESCRIBE_HEALTH } from '../../common/protocol/messages/30005-describe-health.ts';
import { counted } from '../diagnosis/counted.ts';
import { orRefusal } from '../diagnosis/refusals.ts';
import { someOf } from '../diagnosis/some-of.ts';
import type { Unchecked } from './erasure-report.ts';

const ENABLE_KEY = 'errors.deadletterqueue.group.enable';
const PLACE = 'dead letters in other topics';

export interface DeadLetterTopics {
  readonly topics: readonly (TopicState & { readonly isCompacted: boolean })[];
  /** Why there may be more such topics. */
  readonly unchecked: readonly Unchecked[];
}

/** The topics that may have dead letters of `source`. */
export async function deadLetterTopics(client: ClusterClient, source: string): Promise<DeadLetterTopics> {
  const [listed, hidden] = await Promise.all([listTopics(client), whyHidden(client)]);
  const others = listed.filter(({ name, isInternal }) => name !== source && !isInternal);
  const names = others.map(({ name }) => name);
  const options = { keys: [ENABLE_KEY, 'cleanup.policy'], skipsRefused: true };
  const configs = await describeConfigs(client, ConfigType.topic, names, options);
  const setting = (topic: string, key: string): string =>
    configs
      .get(topic)
      ?.find(({ name }) => name === key)
      ?.value?.trim()
      .toLowerCase() ?? '';
  const unknown = names.filter(name => !configs.has(name) && !hasUsualName(name));
  const reasons = [
    ...hidden,
    ...(unknown.length === 0
      ? []
      : [
          `the settings of ${someOf(unknown)} cannot be read. The search needs DescribeConfigs on all topics`,
        ]),
  ];
  return {
    topics: others
      .filter(({ name }) => hasUsualName(name) || setting(name, ENABLE_KEY) === 'true')
      .map(topic => ({ ...topic, isCompacted: setting(topic.name, 'cleanup.policy').includes('compact') })),
    unchecked: reasons.map(reason => ({ place: PLACE, reason })),
  };
}

/** A topic keeps its letters when its setting is removed, and the default topic, with any prefix, needs no setting. */
function hasUsualName(topic: string): boolean {
  return topic.startsWith(DEAD_LETTER_PREFIX) || topic.endsWith(defaultDeadLetterTopic(''));
}

/** A list of topics silently leaves out those that the user may not describe. Returns no reason if it is complete. */
async function whyHidden(client: ClusterClient): Promise<string[]> {
  const health = await orRefusal(
    client.ask('count the hidden topics', DESCRIBE_HEALTH, { withControllers: false }, topLevel),
  );
  if (health instanceof KafkaError)
    return [`the cluster does not say whether it hides topics from this login: ${health.message}`];
  if (health.hiddenTopics === 0) return [];
  const topics = counted(health.hiddenTopics, 'topic');
  return [`this login may not describe ${topics}. The search needs Describe on all topics`];
}
