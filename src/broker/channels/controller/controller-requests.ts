import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { BrokerKeyName } from '../../../common/config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { internalReplicationFactor, internalTopic } from '../../controller/topics/internal-topics.ts';
import type { ProducerIdBlock } from '../../coordinator/transaction/producer-id-manager.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../common/protocol/messages/19-create-topics.ts';
import { ALLOCATE_PRODUCER_IDS } from '../../../common/protocol/messages/67-allocate-producer-ids.ts';
import type { BrokerToControllerChannel } from './broker-to-controller-channel.ts';

/** Requests a block of producer ids for this broker from the controller. Rejects with `KafkaError`. */
export async function allocateProducerIds(
  channel: BrokerToControllerChannel,
  brokerId: number,
  brokerEpoch: BrokerEpoch,
  timeoutMs: number,
): Promise<ProducerIdBlock> {
  const { errorCode, producerIdStart, producerIdLen } = await channel.send(
    ALLOCATE_PRODUCER_IDS,
    { brokerId, brokerEpoch },
    { timeoutMs },
  );
  if (errorCode !== Errors.NONE) {
    throw new KafkaError(errorCode, 'the controller gave this broker no producer ids');
  }
  return { firstProducerId: producerIdStart, size: producerIdLen };
}

/**
 * Asks the controller to create topics with {@link onDemandCounts}; internal topics get their own settings, for
 * `brokerCount` registered brokers. Returns the error for each name, or `undefined` if the topic exists now.
 */
export async function createTopicsOnDemand(
  channel: BrokerToControllerChannel,
  names: Iterable<string>,
  config: KafkaConfig,
  brokerCount: number,
  timeoutMs: number,
): Promise<Map<string, KafkaError | undefined>> {
  const topics = Array.from(
    new Set(names),
    name => internalTopic(name, config, brokerCount) ?? { name, ...onDemandCounts(config) },
  );
  const answer = await channel.send(CREATE_TOPICS, { topics, timeoutMs }, { timeoutMs });
  return new Map(
    answer.topics.map(({ name, errorCode, errorMessage }) => {
      const isThere = errorCode === Errors.NONE || errorCode === Errors.TOPIC_ALREADY_EXISTS;
      if (isThere) return [name, undefined];
      const replication = internalReplicationFactor(name, config, brokerCount);
      const isFactor = errorCode === Errors.INVALID_REPLICATION_FACTOR && replication !== undefined;
      const remedy = isFactor
        ? `. The factor is that of ${replication.key}: lower it, or start more brokers`
        : '';
      return [name, new KafkaError(errorCode, `${errorMessage ?? errorName(errorCode)}${remedy}`)];
    }),
  );
}

/**
 * The counts of a topic that a broker creates on demand. Each is the broker's own if its configuration sets it, and else
 * -1, which stands for the controller's.
 */
export function onDemandCounts(config: KafkaConfig): { numPartitions: number; replicationFactor: number } {
  const own = (key: BrokerKeyName<'INT'>): number => (config.isSet(key) ? config.int(key) : -1);
  return { numPartitions: own('num.partitions'), replicationFactor: own('default.replication.factor') };
}
