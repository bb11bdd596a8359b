import { atLeast } from './validators.ts';
import { boolean, int, short } from './key-definition.ts';
import { INTERNAL, NO_TWO_PHASE_COMMIT } from './statuses.ts';

const POSITIVE = { check: atLeast(1) };

/** Transactions and the coordinator of their state. */
export const TRANSACTION_KEYS = [
  int(
    'transaction.max.timeout.ms',
    900000,
    'HIGH',
    'The longest transaction timeout, in ms, that a producer may ask for.',
    POSITIVE,
  ),
  int(
    'transactional.id.expiration.ms',
    604800000,
    'HIGH',
    'The time in ms without use after which a transactional id is forgotten.',
    POSITIVE,
  ),
  boolean(
    'transaction.partition.verification.enable',
    true,
    'LOW',
    'Whether a leader checks with the coordinator that a partition belongs to the transaction before it ' +
      'accepts a transactional write.',
  ),
  boolean(
    'transaction.two.phase.commit.enable',
    false,
    'LOW',
    'Whether transactions may take part in a two-phase commit.',
    NO_TWO_PHASE_COMMIT,
  ),
  int(
    'transaction.abort.timed.out.transaction.cleanup.interval.ms',
    10000,
    'LOW',
    'The time in ms between two checks for transactions that are past their timeout.',
    POSITIVE,
  ),
  int(
    'transaction.remove.expired.transaction.cleanup.interval.ms',
    3600000,
    'LOW',
    'The time in ms between two checks for expired transactional ids.',
    POSITIVE,
  ),
  short(
    'transaction.state.log.replication.factor',
    3,
    'HIGH',
    'The number of replicas of __transaction_state. If it is not set, the topic gets one for each broker, up to 3.',
    POSITIVE,
  ),
  int(
    'transaction.state.log.min.isr',
    2,
    'HIGH',
    'The number of in-sync replicas that a write to __transaction_state needs. If the topic has fewer ' +
      'replicas, it needs all of them.',
    POSITIVE,
  ),
  int(
    'transaction.state.log.num.partitions',
    50,
    'HIGH',
    'The number of partitions with which __transaction_state is created.',
    POSITIVE,
  ),
  int(
    'transaction.state.log.segment.bytes',
    104857600,
    'HIGH',
    'The size in bytes of a segment of __transaction_state.',
    POSITIVE,
  ),
  int(
    'transaction.state.log.load.buffer.size',
    5242880,
    'HIGH',
    'The size in bytes of each read when a transaction coordinator loads its state.',
    { ...POSITIVE, ...INTERNAL },
  ),
  int(
    'add.partitions.to.txn.retry.backoff.ms',
    20,
    'HIGH',
    'The longest pause in ms between two attempts to add a partition to a transaction. The first pauses are shorter.',
    POSITIVE,
  ),
  int(
    'add.partitions.to.txn.retry.backoff.max.ms',
    100,
    'HIGH',
    'The time in ms for which the broker keeps trying to add a partition to a transaction while the previous ' +
      'transaction is still ending.',
    { check: atLeast(0) },
  ),
] as const;
