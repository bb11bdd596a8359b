import { Errors, KafkaError } from '../../protocol/errors.ts';

/** A broker is `down`, a disk is `full`, or the copy is too `slow` for the writes. */
export type StallCause = 'down' | 'full' | 'slow' | 'unknown';

/** Why partitions cannot be moved. A caller chooses its advice by this. */
export type PlanObstacle =
  /** The cluster has no such broker. */
  | { readonly kind: 'unknown-broker'; readonly broker: number }
  /** A broker that holds replicas is not running. */
  | { readonly kind: 'broker-down'; readonly broker: number }
  /** The cluster lists a broker as running, but this client cannot reach it. */
  | { readonly kind: 'unreachable' }
  /** A broker does not catch up with the metadata. */
  | { readonly kind: 'broker-behind'; readonly broker: number }
  /** The broker that is to leave still runs: it gets new partitions, or registers again. */
  | { readonly kind: 'broker-active'; readonly broker: number }
  /** Fewer brokers would remain than a partition has replicas. */
  | { readonly kind: 'too-few-brokers' }
  /** A replication factor is higher than the number of running brokers. */
  | { readonly kind: 'factor-too-high' }
  /** A replication factor is lower than the topic's `min.insync.replicas`. */
  | { readonly kind: 'factor-too-low'; readonly topic: string; readonly factor: number }
  /** A partition has no leader to copy from. */
  | { readonly kind: 'partition-offline' }
  /** Other reassignments are in progress. */
  | { readonly kind: 'already-moving' }
  /** Since the plan was made, a partition has changed, or the placement rule has come to refuse a target. */
  | { readonly kind: 'outdated' }
  /** The placement rule refuses the brokers that could hold a replica. */
  | { readonly kind: 'no-place' }
  /** The placement rule refuses the brokers that could keep a partition's zones and hosts apart. */
  | { readonly kind: 'crowded' }
  /** The cluster has refused to start or to throttle a move. */
  | { readonly kind: 'refused' }
  /** A move cannot end. Unless it is cancelled, it stays in progress. */
  | { readonly kind: 'stalled'; readonly cause: StallCause; readonly isCancelled: boolean }
  /** A voter that was removed has added itself again. */
  | { readonly kind: 'voter-rejoined' }
  /** Another client has changed or cancelled the moves. */
  | { readonly kind: 'overridden' };

/** A reassignment cannot be planned or finished. The message says what happened, and has no advice. */
export class PlanError extends KafkaError {
  readonly obstacle: PlanObstacle;

  constructor(obstacle: PlanObstacle, message: string) {
    super(Errors.INVALID_REPLICA_ASSIGNMENT, message);
    this.obstacle = obstacle;
  }
}
