import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/** The broker keys that the transaction coordinator uses. Times are in ms. */
export type TransactionCoordinatorConfig = Readonly<ReturnType<typeof transactionCoordinatorConfigOf>>;

/** The coordinator's part of a broker configuration. */
export function transactionCoordinatorConfigOf(config: KafkaConfig) {
  return {
    /** Used when `__transaction_state` is created. */
    topicPartitions: config.int('transaction.state.log.num.partitions'),
    maxTimeoutMs: config.int('transaction.max.timeout.ms'),
    idExpirationMs: config.int('transactional.id.expiration.ms'),
    abortTimedOutIntervalMs: config.int('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
    removeExpiredIntervalMs: config.int('transaction.remove.expired.transaction.cleanup.interval.ms'),
    twoPhaseCommitEnabled: config.boolean('transaction.two.phase.commit.enable'),
    /** Applies to every write of the coordinator. */
    writeTimeoutMs: config.int('request.timeout.ms'),
  };
}
