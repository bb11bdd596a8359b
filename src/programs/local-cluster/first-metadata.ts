import type { QuorumController } from '../../broker/controller/quorum-controller.ts';
import { Errors, errorName } from '../../common/protocol/errors.ts';
import type { CreateTopicsRequest } from '../../common/protocol/messages/19-create-topics.ts';
import type { ClusterOptions, TopicOptions } from './cluster.ts';
import type { ClusterSecurity } from './cluster-security.ts';
import { checkOptions, shown } from './option-check.ts';

const TOPIC_OPTIONS: readonly (keyof TopicOptions)[] = ['partitions', 'replicationFactor', 'configs'];
const TIMEOUT_MS = 30_000;
/** Kafka's value for "use the cluster's default". */
const DEFAULT_COUNT = -1;

type CreatableTopic = CreateTopicsRequest['topics'][number];

/** The topics that the options ask for. Throws RangeError. */
export function firstTopics({ topics = {} }: ClusterOptions): CreatableTopic[] {
  if (typeof topics !== 'object' || topics === null || Array.isArray(topics)) {
    throw new RangeError(
      `topics: ${shown(topics)}: it is an object such as { orders: 3 }, with partitions by topic`,
    );
  }
  return Object.entries(topics).map(([name, given]) => {
    const owner = `topics.${name}`;
    const options = typeof given === 'number' ? { partitions: given } : given;
    checkOptions(owner, options, TOPIC_OPTIONS);
    const { partitions = DEFAULT_COUNT, replicationFactor = DEFAULT_COUNT, configs = {} } = options;
    for (const [option, value] of Object.entries({ partitions, replicationFactor })) {
      if (value === DEFAULT_COUNT || (Number.isInteger(value) && value >= 1)) continue;
      throw new RangeError(`${owner}: ${shown(value)} ${option}: it is a whole number from 1 on`);
    }
    return {
      name,
      numPartitions: partitions,
      replicationFactor,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value: String(value) })),
    };
  });
}

/**
 * Writes the first users, ACLs and topics of a cluster. Topics from an earlier cluster on the same directory stay
 * unchanged. Rejects with RangeError if the controller refuses a topic, and with NOT_CONTROLLER if it is no longer
 * active.
 */
export async function writeFirstMetadata(
  controller: QuorumController,
  topics: readonly CreatableTopic[],
  security: ClusterSecurity | undefined,
): Promise<void> {
  const upsertions = security?.credentials() ?? [];
  const acls = security?.acls ?? [];
  const [created] = await Promise.all([
    topics.length === 0
      ? []
      : controller.createTopics({ topics: [...topics], timeoutMs: TIMEOUT_MS, validateOnly: false }),
    upsertions.length === 0 ? [] : controller.alterUserScramCredentials({ deletions: [], upsertions }),
    acls.length === 0 ? [] : controller.createAcls(acls),
  ]);
  for (const { name, errorCode, errorMessage } of created) {
    if (errorCode === Errors.NONE || errorCode === Errors.TOPIC_ALREADY_EXISTS) continue;
    throw new RangeError(`topics.${name}: ${errorMessage ?? errorName(errorCode)}`);
  }
}
