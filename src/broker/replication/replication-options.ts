import type { BrokerEpoch } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { SendAlterPartition } from './partition/alter-partition-manager.ts';
import type { LeaderEndPoint } from './follower/leader-end-point.ts';
import type { LeadershipEvidence } from './append/acknowledgement-guard.ts';
import type { TransactionVerifier } from './append/transaction-verifier.ts';

/** The dependencies of the replica manager. */
export interface ReplicaManagerOptions {
  readonly brokerId: number;
  /** The configuration in force of a topic. */
  readonly topicConfig: (topic: string) => LogConfig;
  /** The latest metadata: brokers that may join an ISR, racks, partitions that are elsewhere. */
  readonly metadata: () => MetadataImage;
  /** The broker's configuration in force: `replica.*`, `num.replica.fetchers`, the throttle rates. */
  readonly config: () => KafkaConfig;
  /** This broker's epoch, assigned by the controller; -1 before registration. */
  readonly brokerEpoch: () => BrokerEpoch;
  readonly incarnationId?: Uuid | undefined;
  /**
   * Creates an end point to a leader, with its own connection because fetches long-poll. Each fetcher calls this once
   * and closes the end point.
   */
  readonly leaderEndPoint: (leaderId: number, fetcherId: number) => LeaderEndPoint;
  /**
   * Verifies with the transaction coordinator the records that begin a transaction in a partition. Omit it only if
   * `transaction.partition.verification.enable` is permanently off: otherwise such records are rejected.
   */
  readonly transactionVerifier?: TransactionVerifier;
  /** See `PartitionContext`. Without it, equal sequences make a batch a duplicate. */
  readonly mayShareProducerIds?: () => boolean;
  /** Without it, `acks=1` is always acknowledged after the write. */
  readonly leadership?: LeadershipEvidence;
  /** Brings an AlterPartition request to the active controller. */
  readonly alterPartition: SendAlterPartition;
  /**
   * A replica was put in another log directory than the one that the metadata names for it: the controller has to be
   * told (AssignReplicasToDirs).
   */
  readonly onDirectoryAssigned?: (topicId: Uuid, partition: number, directoryId: Uuid) => void;
}

/** Where brokers listen for each other: the end point of `listenerName` (`inter.broker.listener.name`) in `image`. */
export function brokerEndPoint(
  { cluster }: MetadataImage,
  brokerId: number,
  listenerName: string,
): HostAndPort | undefined {
  const endPoint = cluster.broker(brokerId)?.listeners.get(listenerName);
  return endPoint === undefined ? undefined : { host: endPoint.host, port: endPoint.port, brokerId };
}
