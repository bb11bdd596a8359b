import type { LeaderEpoch } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import { coordinatorPartitionOf } from './coordinator-partition.ts';
import type { CoordinatorRuntime } from './coordinator-runtime.ts';
import type { CoordinatorShard } from './coordinator-shard.ts';

/** The life cycle of the group, transaction and share coordinators. Each keeps its state in one internal topic. */
export abstract class Coordinator<S extends CoordinatorShard<R>, R> {
  protected abstract readonly shards: CoordinatorRuntime<S, R>;
  protected stopped = false;
  private readonly partitionCount: () => number;

  protected constructor(partitionCount: () => number) {
    this.partitionCount = partitionCount;
  }

  /** The partition of the topic that a group id, a transactional id or the key of a share partition belongs to. */
  partitionFor(key: string): number {
    return coordinatorPartitionOf(key, this.partitionCount());
  }

  /** Loads a partition of the topic that this broker now leads. Resolves when it is loaded. */
  onElection(partition: number, leaderEpoch: LeaderEpoch): Promise<void> {
    return this.stopped ? Promise.resolve() : this.shards.load(partition, leaderEpoch);
  }

  /** Another broker leads the partition from `leaderEpoch` on, or, without an epoch, the partition is deleted. */
  onResignation(partition: number, leaderEpoch?: LeaderEpoch): void {
    this.shards.unload(partition, leaderEpoch);
  }

  /** Confirms that this broker still leads its shards, before a listing. Rejects with `COORDINATOR_NOT_AVAILABLE`. */
  confirmAll(): Promise<void> {
    return this.shards.confirmAll();
  }

  /**
   * Runs the steps of `visit` on each active shard, over as many turns as they need. Returns the partitions that this
   * broker has coordinated from the first step to the last, and whether another one is still loading.
   */
  async survey(
    turns: LoopShare,
    visit: (shard: S) => Iterable<void>,
  ): Promise<{ readonly readPartitions: number[]; readonly isLoading: boolean }> {
    const { shards } = this;
    const isLoading = shards.isLoading();
    const activeShard = (partition: number): S | undefined =>
      shards.activePartitions().includes(partition) ? shards.read(partition, shard => shard) : undefined;
    const visited = new Map<number, S>();
    for (const partition of shards.activePartitions()) {
      const shard = activeShard(partition);
      if (shard === undefined) continue;
      visited.set(partition, shard);
      await turns.each(visit(shard), () => {});
    }
    const refusals = await shards.confirmEach([...visited.keys()], partition => partition);
    const isRead = (partition: number) =>
      !refusals.has(partition) && activeShard(partition) === visited.get(partition);
    return { readPartitions: [...visited.keys()].filter(isRead), isLoading };
  }

  /** Unloads all partitions; nothing is served afterwards. */
  shutdown(): void {
    this.stopped = true;
    this.shards.close();
  }

  protected activePartition(key: string): number {
    if (this.stopped) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
    return this.partitionFor(key);
  }
}
