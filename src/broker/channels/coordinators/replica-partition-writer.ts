import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type {
  ClientTransaction,
  CoordinatorAppendOptions,
  CoordinatorPartition,
  PartitionBounds,
  PartitionListener,
  PartitionReader,
  PartitionWriter,
} from '../../coordinator/runtime/partition-writer.ts';
import { topicPartitionKey } from '../../log/format/topic-partition.ts';
import type { VerificationGuard } from '../../log/producers/verification-guard.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { type Partition, requiredOffset } from '../../replication/partition/partition.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import { NO_SEQUENCE } from '../../../common/record/record.ts';
import type { TransactionVerifier } from '../../replication/append/transaction-verifier.ts';
import type { LeadershipConfirmer } from '../controller/leadership-confirmer.ts';

const ALL_REPLICAS = -1;
/** How long a coordinator's load waits at corruption that it may skip. */
const CORRUPTION_PATIENCE_MS = 15_000;

/** Gives coordinators access to the partitions of their internal topics, through the replica manager of this broker. */
export class ReplicaPartitionWriter implements PartitionWriter, PartitionReader {
  private readonly replicaManager: ReplicaManager;
  private readonly transactionVerifier: TransactionVerifier | undefined;
  private readonly confirmer: LeadershipConfirmer | undefined;
  /** `healing.coordinator.skip.enable` */
  private readonly skipsCorruption: () => boolean;
  /** The function that removes each listener from its replica, by partition. */
  private readonly listeners = new Map<string, Map<PartitionListener, () => void>>();

  /**
   * Without a `transactionVerifier` all appends that need a verification fail. Without a `confirmer` all confirmations
   * that need another node fail.
   */
  constructor(
    replicaManager: ReplicaManager,
    transactionVerifier?: TransactionVerifier,
    confirmer?: LeadershipConfirmer,
    skipsCorruption: () => boolean = () => false,
  ) {
    this.skipsCorruption = skipsCorruption;
    this.confirmer = confirmer;
    this.replicaManager = replicaManager;
    this.transactionVerifier = transactionVerifier;
  }

  registerListener(partition: CoordinatorPartition, listener: PartitionListener): void {
    const replica = this.replicaManager.partitionOrThrow(partition);
    // Ignore the high watermark of a follower: it covers records of another leader, not those that the shard has
    // written.
    const onHighWatermark = (offset: Offset) => {
      if (replica.isLeader) listener.onHighWatermarkUpdated(offset);
    };
    replica.addHighWatermarkListener(onHighWatermark);
    const key = topicPartitionKey(partition);
    const listeners = this.listeners.get(key) ?? new Map<PartitionListener, () => void>();
    listeners.set(listener, () => replica.removeHighWatermarkListener(onHighWatermark));
    this.listeners.set(key, listeners);
  }

  deregisterListener(partition: CoordinatorPartition, listener: PartitionListener): void {
    const key = topicPartitionKey(partition);
    const listeners = this.listeners.get(key);
    listeners?.get(listener)?.();
    listeners?.delete(listener);
    if (listeners?.size === 0) this.listeners.delete(key);
  }

  atEndOfTurn(append: () => void): void {
    this.replicaManager.beforeWrites(append);
  }

  maxBatchBytes(partition: CoordinatorPartition): number {
    return this.replicaManager.partitionOrThrow(partition).leaderLog().config.maxMessageBytes;
  }

  verifyTransaction(
    partition: CoordinatorPartition,
    transaction: ClientTransaction,
  ): Promise<VerificationGuard> | undefined {
    const { producerId, producerEpoch, operation } = transaction;
    const replica = this.replicaManager.partitionOrThrow(partition);
    // Coordinators write batches without sequence numbers.
    const guard = replica.maybeStartTransactionVerification(
      producerId,
      NO_SEQUENCE,
      producerEpoch,
      operation === 'addPartition',
    );
    return guard && this.askWhetherOpen(partition, transaction, guard);
  }

  /** Resolves with `guard` if the coordinator confirms that `partition` belongs to the transaction. */
  private async askWhetherOpen(
    partition: CoordinatorPartition,
    transaction: ClientTransaction,
    guard: VerificationGuard,
  ): Promise<VerificationGuard> {
    const codes = await this.transactionVerifier?.verify({ ...transaction, partitions: [partition] });
    const code = codes?.[0] ?? Errors.INVALID_TXN_STATE;
    if (code !== Errors.NONE) throw new KafkaError(code);
    return guard;
  }

  append(
    partition: CoordinatorPartition,
    leaderEpoch: LeaderEpoch,
    batch: Buffer,
    options?: CoordinatorAppendOptions,
  ): Offset {
    const replica = this.ledIn(partition, leaderEpoch);
    const info = replica.appendAsLeader(batch, ALL_REPLICAS, { ...options, origin: 'coordinator' });
    info.onWritten(error => {
      if (error === undefined) return;
      const listeners = this.listeners.get(topicPartitionKey(partition));
      for (const listener of [...(listeners?.keys() ?? [])]) listener.onWriteFailed(error.code);
    });
    return requiredOffset(info);
  }

  confirmLeadership(partition: CoordinatorPartition, leaderEpoch: LeaderEpoch): Promise<void> | undefined {
    const replica = this.ledIn(partition, leaderEpoch);
    if (replica.registration.replicas.length === 1) return undefined;
    if (this.confirmer === undefined) throw new KafkaError(Errors.REQUEST_TIMED_OUT);
    return this.confirmer.confirm(replica);
  }

  private ledIn(partition: CoordinatorPartition, leaderEpoch: LeaderEpoch): Partition {
    const replica = this.replicaManager.partitionOrThrow(partition);
    if (replica.isLeader && replica.leaderEpoch === leaderEpoch) return replica;
    throw new KafkaError(
      Errors.NOT_LEADER_OR_FOLLOWER,
      `${topicPartitionKey(partition)} is in leader epoch ${replica.leaderEpoch}, not ${leaderEpoch}`,
    );
  }

  deleteRecords(partition: CoordinatorPartition, offset: Offset): void {
    this.replicaManager.partitionOrThrow(partition).deleteRecordsOnLeader(offset);
  }

  bounds(partition: CoordinatorPartition): PartitionBounds | undefined {
    const replica = this.replicaManager.partition(partition.topic, partition.partition);
    const log = replica?.log;
    if (log === undefined || !replica?.isLeader) return undefined;
    const { logStartOffset, stagedEndOffset, highWatermark } = log;
    const { isHighWatermarkExact } = log.completeness;
    return {
      log,
      logStartOffset,
      logEndOffset: stagedEndOffset,
      highWatermark,
      isHighWatermarkExact,
      isUnderMinIsr: replica.isUnderMinIsr,
    };
  }

  async read(partition: CoordinatorPartition, offset: Offset, maxBytes: number): Promise<Buffer> {
    const leaderLog = () => this.replicaManager.partitionOrThrow(partition).leaderLog();
    // A new leader may still be writing batches that it has fetched as a follower.
    if (offset >= leaderLog().logEndOffset) await leaderLog().settled();
    const { slices } = leaderLog().read(offset, maxBytes, 'logEnd', true);
    const parts = await Promise.all(slices.map(slice => slice.load({ kind: 'urgent', name: 'coordinator' })));
    return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
  }

  suspect({ topic, partition }: CoordinatorPartition, offset: Offset): void {
    this.replicaManager.partition(topic, partition)?.log?.corruption.suspectAt(offset);
  }

  async afterCorruption(
    { topic, partition }: CoordinatorPartition,
    offset: Offset,
  ): Promise<Offset | undefined> {
    const replica = this.replicaManager.partition(topic, partition);
    if (replica?.awaitsRepair)
      throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, 'the log waits for a repair');
    // A shard without some records expires, prunes and ends transactions wrongly, and no later repair undoes that.
    return replica?.log?.corruption.checker?.outwait(
      offset,
      this.skipsCorruption() ? CORRUPTION_PATIENCE_MS : Infinity,
    );
  }
}
