import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/** The broker keys that the transaction coordinator uses. Times are in ms. */
export interface TransactionCoordinatorConfig {
  /** `transaction.state.log.num.partitions`, used when `__transaction_state` is created. */
  readonly topicPartitions: number;
  /** `transaction.max.timeout.ms`. */
  readonly maxTimeoutMs: number;
  /** `transactional.id.expiration.ms`. */
  readonly idExpirationMs: number;
  /** `transaction.abort.timed.out.transaction.cleanup.interval.ms`. */
  readonly abortTimedOutIntervalMs: number;
  /** `transaction.remove.expired.transaction.cleanup.interval.ms`. */
  readonly removeExpiredIntervalMs: number;
  /** `transaction.two.phase.commit.enable`. */
  readonly twoPhaseCommitEnabled: boolean;
  /** `request.timeout.ms`. It applies to every write of the coordinator. */
  readonly writeTimeoutMs: number;
}

/** The coordinator's part of a broker configuration. */
export function transactionCoordinatorConfigOf(config: KafkaConfig): TransactionCoordinatorConfig {
  return {
    topicPartitions: config.int('transaction.state.log.num.partitions'),
    maxTimeoutMs: config.int('transaction.max.timeout.ms'),
    idExpirationMs: config.int('transactional.id.expiration.ms'),
    abortTimedOutIntervalMs: config.int('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
    removeExpiredIntervalMs: config.int('transaction.remove.expired.transaction.cleanup.interval.ms'),
    twoPhaseCommitEnabled: config.boolean('transaction.two.phase.commit.enable'),
    writeTimeoutMs: config.int('request.timeout.ms'),
  };
}
