import type { KafkaRaftServer } from '../../../broker/server/wiring/kafka-raft-server.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../common/protocol/messages/19-create-topics.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import type { Variables } from './variables.ts';

const VARIABLE = 'KAFKA_CREATE_TOPICS';
const TIMEOUT_MS = 30_000;
/** A topic with several replicas must wait until the other brokers have started. */
const ATTEMPTS = 60;
const PAUSE_MS = 1_000;

/** A topic that a broker creates at startup if it is missing. A count of -1 stands for the default. */
export interface FirstTopic {
  readonly name: string;
  readonly numPartitions: number;
  readonly replicationFactor: number;
  readonly configs: { name: string; value: string }[];
}

/** Reads the list of `name:partitions:replicas:cleanup.policy` that wurstmeister's image takes. */
export function takeFirstTopics(variables: Variables): FirstTopic[] {
  const separator = variables.take(`${VARIABLE}_SEPARATOR`)?.replace("$'\\n'", '\n') ?? ',';
  const list = variables.take(VARIABLE)?.replace(/["']/g, '') ?? '';
  return list.split(separator).flatMap((entry, index) => {
    const [name, partitions = '', replicas = '', policy] = entry.split(':').map(each => each.trim());
    if (!name) return [];
    if (!/^[\w.-]{1,249}:\d{0,9}:\d{0,4}$/.test(`${name}:${partitions}:${replicas}`)) {
      variables.warn(VARIABLE, `entry ${index + 1} is skipped, because it is not name:partitions:replicas`);
      return [];
    }
    const configs = policy ? [{ name: 'cleanup.policy', value: policy }] : [];
    return {
      name,
      numPartitions: Number(partitions || -1),
      replicationFactor: Number(replicas || -1),
      configs,
    };
  });
}

/** Creates the topics with the broker's own permissions, and logs each one that it cannot create. */
export async function createFirstTopics(
  { services }: KafkaRaftServer,
  logger: Logger,
  wanted: readonly FirstTopic[],
): Promise<void> {
  if (services === undefined) return;
  const missing = new Map(wanted.map(topic => [topic.name, topic]));
  try {
    for (let attempt = 1; missing.size > 0; attempt++) {
      if (attempt > 1) await sleep(services.runtime.timers, PAUSE_MS);
      const request = { topics: [...missing.values()], timeoutMs: TIMEOUT_MS };
      const { topics } = await services.controllerChannel.send(CREATE_TOPICS, request, {
        timeoutMs: TIMEOUT_MS,
      });
      for (const { name: topic, errorCode, errorMessage } of topics) {
        if (errorCode === Errors.INVALID_REPLICATION_FACTOR && attempt < ATTEMPTS) continue;
        missing.delete(topic);
        if (errorCode === Errors.NONE) logger.info(`${VARIABLE}: created a topic`, { topic });
        else if (errorCode !== Errors.TOPIC_ALREADY_EXISTS)
          logger.error(`${VARIABLE}: a topic was not created`, {
            topic,
            reason: errorMessage ?? errorName(errorCode),
          });
      }
    }
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    logger.error(`${VARIABLE}: topics may be missing`, {
      topics: [...missing.keys()],
      reason: error.message,
    });
  }
}
