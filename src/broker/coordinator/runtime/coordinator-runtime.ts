import { LatencyHistogram } from '../../../common/base/metrics/latency-histogram.ts';
import { invariant } from '../../../common/base/assert.ts';
import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import type { TransactionMarker } from '../../../common/record/transaction-marker.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { coordinatorErrorOf, coordinatorReasonOf } from './coordinator-errors.ts';
import type { VerifiedTransaction } from './coordinator-batch.ts';
import { CoordinatorContext, type CoordinatorOptions } from './coordinator-context.ts';
import { loadShard } from './coordinator-loader.ts';
import type { CoordinatorResult, CoordinatorShard, OperationOutcome } from './coordinator-shard.ts';
import { OperationTurns } from './operation-turns.ts';
import type { ClientTransaction, PartitionReader } from './partition-writer.ts';
import { ShardConfirmations } from './shard-confirmations.ts';
import { StateGate } from '../../memory/state-gate.ts';
import type { LastingPart } from '../../../common/runtime/memory-part.ts';

export interface CoordinatorRuntimeOptions<S extends CoordinatorShard<R>, R>
  extends CoordinatorOptions<S, R> {
  readonly reader: PartitionReader;
  /** The budget of the state of all shards. */
  readonly budget: LastingPart;
}

/** The pause before a shard is loaded again after a failed write, ms. */
const LOAD_AGAIN_MS = 1_000;
/** The most unreadable records that one load logs individually. Its summary counts all of them. */
const UNREADABLE_LINES_MAX = 20;

/**
 * The shards of a coordinator, one for each partition of its topic that this broker leads.
 *
 * A write operation runs in the shard at once, or in a later turn if the coordinator is busy ({@link OperationTurns}),
 * and gives records and a response. The records change the state at once, go to the log with those of other operations
 * as one batch, and the response is delivered when they are committed (G4). If the append fails, the state goes back
 * and the response is an error. A read operation sees the committed state only. Nothing is answered before a shard has
 * loaded, nor after it has been unloaded (G5).
 */
export class CoordinatorRuntime<S extends CoordinatorShard<R>, R> {
  /** For how long shards took to load. */
  readonly loadTimes = new LatencyHistogram();
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: CoordinatorRuntimeOptions<S, R>;
  private readonly contexts = new Map<number, CoordinatorContext<S, R>>();
  private readonly operationTurns: OperationTurns;
  private readonly confirmations: ShardConfirmations;
  private readonly memory: StateGate;

  constructor(runtime: Runtime, logger: Logger, options: CoordinatorRuntimeOptions<S, R>) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.memory = new StateGate(runtime, logger, options.budget, Errors.COORDINATOR_NOT_AVAILABLE);
    this.operationTurns = new OperationTurns(runtime);
    this.confirmations = new ShardConfirmations(runtime.clock, options.reader, () =>
      [...this.contexts.values()].filter(({ state }) => state === 'ACTIVE'),
    );
  }

  /**
   * Loads and then serves `partition`, which this broker leads in `epoch`. Does nothing if the epoch is not newer than
   * the known one. A shard that is loading or active only takes over the newer epoch. Resolves when the load has ended,
   * also if it has failed.
   */
  async load(partition: number, epoch: LeaderEpoch): Promise<void> {
    const present = this.contexts.get(partition);
    if (present !== undefined) {
      if (present.epoch >= epoch) return;
      if (present.state === 'ACTIVE' || present.state === 'LOADING') {
        present.epoch = epoch;
        return;
      }
      this.drop(present);
    }
    const { reader, serde, writer, topic } = this.options;
    const onFailed = (): void => this.loadAgainLater(context);
    const context: CoordinatorContext<S, R> = new CoordinatorContext(
      this.runtime,
      this.logger,
      { ...this.options, turns: this.operationTurns, memory: this.memory },
      partition,
      epoch,
      onFailed,
    );
    this.contexts.set(partition, context);
    context.state = 'LOADING';
    const startMs = this.runtime.clock.monotonicMs();
    let unreadable = 0;
    try {
      writer.registerListener(context.partition, context);
      const summary = await loadShard(this.runtime.turns.loads, reader, serde, {
        partition: context.partition,
        registry: context.registry,
        shard: context.shard,
        isWanted: () => context.state === 'LOADING',
        onUnreadable: (offset, reason) => {
          if (++unreadable > UNREADABLE_LINES_MAX) return;
          this.logger.error('skipped a record that a coordinator cannot read', {
            topic,
            partition,
            offset,
            reason,
          });
        },
        onWait: offset => {
          const message =
            'a coordinator shard waits for the repair of corrupt records: see odradek why healing';
          this.logger.warn(message, { topic, partition, offset });
        },
      });
      if (summary === undefined) return;
      context.activate(summary.endOffset, summary.highWatermark);
      if (context.state === 'LOADING' && this.lacksReplicas(partition)) {
        this.logger.warn('a coordinator shard can only be read: too few of its replicas are in sync', {
          topic,
          partition,
        });
      }
      const ms = Math.round(this.runtime.clock.monotonicMs() - startMs);
      this.loadTimes.record(ms);
      if (summary.records > 0) {
        this.logger.info('loaded a coordinator shard', {
          topic,
          partition,
          epoch: context.epoch,
          ms,
          ...summary,
        });
      }
    } catch (error) {
      if (context.state !== 'LOADING' && context.state !== 'ACTIVE') return;
      if (errorCodeOf(error) === Errors.REPLICA_NOT_AVAILABLE) this.loadAgainLater(context);
      else
        this.logger.error('a coordinator shard failed to load', {
          topic,
          partition,
          epoch,
          error: String(error),
        });
      context.fail();
    }
  }

  /**
   * Reloads a shard after a repair of its log, or after a failed write: a full disk may have room again while this
   * broker still leads. If the log is gone, the load fails and is not repeated.
   */
  private loadAgainLater(context: CoordinatorContext<S, R>): void {
    this.runtime.timers.after(LOAD_AGAIN_MS, () => {
      const { partition } = context.partition;
      if (this.contexts.get(partition) !== context || context.state !== 'FAILED') return;
      this.drop(context);
      void this.load(partition, context.epoch);
    });
  }

  /**
   * Unloads `partition`: another broker leads it from `epoch` on, or, without `epoch`, it is deleted. Does nothing if
   * the shard has a later epoch.
   */
  unload(partition: number, epoch?: LeaderEpoch): void {
    const context = this.contexts.get(partition);
    if (context === undefined || (epoch !== undefined && context.epoch > epoch)) return;
    this.drop(context);
    this.logger.info('unloaded a coordinator shard', { topic: this.options.topic, partition, epoch });
  }

  private drop(context: CoordinatorContext<S, R>): void {
    this.contexts.delete(context.partition.partition);
    this.options.writer.deregisterListener(context.partition, context);
    context.close();
  }

  /** Unloads all shards. */
  close(): void {
    for (const context of [...this.contexts.values()]) this.drop(context);
  }

  /**
   * Runs a write operation. Rejects with `KafkaError`: the operation's own, or `NOT_COORDINATOR`,
   * `COORDINATOR_LOAD_IN_PROGRESS`, `COORDINATOR_NOT_AVAILABLE`, `UNKNOWN_SERVER_ERROR` of the shard.
   *
   * The commit of its records proves that this broker is still the coordinator. An operation without records has no
   * such proof, so its answer or error waits for {@link confirm}, unless the answer `isRetried` by its client anyway.
   */
  write<T>(
    partition: number,
    operation: (shard: S) => OperationOutcome<T, R>,
    isRetried?: (response: T) => boolean,
  ): Promise<T> {
    return this.writeAs(undefined, partition, operation, isRetried);
  }

  /** As {@link write} without the confirmation: for heartbeats, and for callers that have other proof or need none. */
  writeUnconfirmed<T>(partition: number, operation: (shard: S) => OperationOutcome<T, R>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.active(partition).write(operation, completionOf(resolve, reject));
    });
  }

  private writeAs<T>(
    transaction: VerifiedTransaction | undefined,
    partition: number,
    operation: (shard: S) => OperationOutcome<T, R>,
    isRetried?: (response: T) => boolean,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const answer = completionOf(resolve, reject);
      let needsProof = false;
      const watched = (shard: S): OperationOutcome<T, R> => {
        needsProof = true;
        return observed(operation(shard), ({ records, response }) => {
          needsProof = records.length === 0 && isRetried?.(response) !== true;
        });
      };
      const complete: typeof answer = (...outcome) => {
        try {
          const confirmation = needsProof ? this.confirm(partition) : undefined;
          if (confirmation === undefined) answer(...outcome);
          else confirmation.then(() => answer(...outcome), reject);
        } catch (error) {
          reject(error);
        }
      };
      this.active(partition).write(watched, complete, transaction);
    });
  }

  /**
   * Runs a write operation whose records belong to `transaction`. They take effect with its commit marker. The
   * operation runs once the transaction is verified to be open, and at once if no verification is needed. Rejects as
   * {@link write} does, and with `INVALID_PRODUCER_EPOCH`, `INVALID_TXN_STATE` or the transaction coordinator's error.
   */
  async writeTransactional<T>(
    partition: number,
    transaction: ClientTransaction,
    operation: (shard: S) => CoordinatorResult<T, R>,
  ): Promise<T> {
    const { producerId, producerEpoch } = transaction;
    invariant(producerId >= 0, 'T7', 'a transaction without a producer id');
    const context = this.active(partition);
    try {
      const verification = this.options.writer.verifyTransaction(context.partition, transaction);
      const verificationGuard = verification && (await verification);
      // Checked after the verification, whose error is more precise if the producer id is wrong too.
      if (producerEpoch < 0) throw new KafkaError(Errors.INVALID_PRODUCER_EPOCH);
      return await this.writeAs({ producerId, producerEpoch, verificationGuard }, partition, operation);
    } catch (error) {
      throw new KafkaError(coordinatorErrorOf(error), coordinatorReasonOf(error));
    }
  }

  /**
   * Ends the transaction of a producer in `partition`. Resolves when the marker is committed. Rejects as {@link write},
   * and with `INVALID_PRODUCER_EPOCH` or `TRANSACTION_COORDINATOR_FENCED` where the marker comes too late.
   */
  completeTransaction(partition: number, marker: TransactionMarker): Promise<void> {
    return new Promise((resolve, reject) => {
      this.active(partition).completeTransaction(marker, completionOf<void>(resolve, reject));
    });
  }

  /**
   * Runs a read operation on the committed state (G4). Throws `KafkaError`: the operation's own, or `NOT_COORDINATOR`,
   * `COORDINATOR_LOAD_IN_PROGRESS`. A result for a client needs {@link confirm} first.
   *
   * A loaded shard with too few replicas in sync is read although it is not active, because the replicas may be away
   * for hours. Unless its high watermark is exact, only values that no later record changes can be read.
   */
  read<T>(partition: number, operation: (shard: S, committedOffset: Offset) => T): T {
    const context = this.readable(partition);
    const isExact =
      context.state === 'ACTIVE' ||
      this.options.reader.bounds(context.partition)?.isHighWatermarkExact === true;
    return isExact ? context.read(operation) : context.readUndisputed(operation);
  }

  /** As {@link read}, for an operation that itself leaves out the values that uncommitted records change. */
  readAtHighWatermark<T>(partition: number, operation: (shard: S, committedOffset: Offset) => T): T {
    return this.readable(partition).read(operation);
  }

  /**
   * Confirms that no other broker has replaced this one as the coordinator of `partition`. A later read then sees all
   * writes that were acknowledged before `arrivedMs`, by default before this call. Returns `undefined` if there is
   * nothing to wait for. Throws or rejects with `NOT_COORDINATOR`, or with `COORDINATOR_NOT_AVAILABLE` if no other node
   * can tell.
   */
  confirm(partition: number, arrivedMs?: number): Promise<void> | undefined {
    const context = this.contexts.get(partition);
    if (context === undefined) throw new KafkaError(Errors.NOT_COORDINATOR);
    return this.confirmations.confirm(context, arrivedMs);
  }

  /** Runs {@link confirm} for the shards of `keys`. Returns the error of each key whose shard is not confirmed. */
  async confirmEach<K>(
    keys: readonly K[],
    partitionOf: (key: K) => number,
    arrivedMs?: number,
  ): Promise<Map<K, KafkaError>> {
    const confirmations = new Map<number, Promise<void> | undefined>();
    const refusals = new Map<K, KafkaError>();
    const confirmOne = async (key: K): Promise<void> => {
      try {
        const partition = partitionOf(key);
        if (!confirmations.has(partition)) confirmations.set(partition, this.confirm(partition, arrivedMs));
        await confirmations.get(partition);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        refusals.set(key, error);
      }
    };
    await Promise.all(keys.map(confirmOne));
    return refusals;
  }

  /** Runs {@link confirm} for all shards that serve or load. Rejects with `COORDINATOR_NOT_AVAILABLE`. */
  async confirmAll(): Promise<void> {
    const isKept = (partition: number): boolean => {
      const state = this.contexts.get(partition)?.state;
      return state === 'ACTIVE' || state === 'LOADING';
    };
    const refusals = await this.confirmEach(this.partitions().filter(isKept), partition => partition);
    // A shard that was unloaded meanwhile is listed by its new leader.
    if ([...refusals.keys()].some(isKept)) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
  }

  /** Whether the shard has records that cannot be committed before more replicas of its partition are in sync. */
  lacksReplicas(partition: number): boolean {
    const context = this.contexts.get(partition);
    if (context === undefined || !context.awaitsCommit) return false;
    return this.options.reader.bounds(context.partition)?.isUnderMinIsr === true;
  }

  /** The partitions that have a shard on this broker, in any state. */
  partitions(): number[] {
    return [...this.contexts.keys()];
  }

  /** The partitions whose shard is active. */
  activePartitions(): number[] {
    return this.partitions().filter(partition => this.contexts.get(partition)!.state === 'ACTIVE');
  }

  isLoading(): boolean {
    for (const context of this.contexts.values()) if (context.state === 'LOADING') return true;
    return false;
  }

  private readable(partition: number): CoordinatorContext<S, R> {
    const context = this.contexts.get(partition);
    return context?.state === 'LOADING' && this.lacksReplicas(partition) ? context : this.active(partition);
  }

  private active(partition: number): CoordinatorContext<S, R> {
    const context = this.contexts.get(partition);
    if (context?.state === 'ACTIVE') return context;
    throw new KafkaError(
      context?.state === 'LOADING' ? Errors.COORDINATOR_LOAD_IN_PROGRESS : Errors.NOT_COORDINATOR,
    );
  }
}

/** Returns `outcome`, and shows its result to `observe` as soon as there is one. */
function observed<T, R>(
  outcome: OperationOutcome<T, R>,
  observe: (result: CoordinatorResult<T, R>) => void,
): OperationOutcome<T, R> {
  if ('records' in outcome) {
    observe(outcome);
    return outcome;
  }
  return (function* () {
    const result = yield* outcome;
    observe(result);
    return result;
  })();
}

function completionOf<T>(resolve: (response: T) => void, reject: (error: KafkaError) => void) {
  return (code: number | undefined, response?: T, reason?: string): void => {
    if (code === undefined) resolve(response as T);
    else reject(new KafkaError(code, reason));
  };
}
