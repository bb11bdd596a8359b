import type { LeaderEpoch } from '../../../common/base/int64.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { coordinatorErrorOf } from './coordinator-errors.ts';
import type { CoordinatorPartition, PartitionReader } from './partition-writer.ts';

interface Shard {
  readonly partition: CoordinatorPartition;
  readonly epoch: LeaderEpoch;
}

interface Confirmation {
  readonly epoch: LeaderEpoch;
  /** Monotonic clock, ms. */
  readonly askedMs: number;
  /** `undefined` once it has succeeded. */
  result: Promise<void> | undefined;
}

/**
 * Asks whether this broker still leads its shards. The answer holds for every request that had arrived before the
 * question. So the requests that wait behind each other on a connection share a round trip.
 */
export class ShardConfirmations {
  private readonly clock: Clock;
  private readonly reader: Pick<PartitionReader, 'confirmLeadership'>;
  private readonly servedShards: () => Iterable<Shard>;
  private readonly latest = new WeakMap<Shard, Confirmation>();
  private askedMs = Number.NEGATIVE_INFINITY;

  constructor(
    clock: Clock,
    reader: Pick<PartitionReader, 'confirmLeadership'>,
    servedShards: () => Iterable<Shard>,
  ) {
    this.clock = clock;
    this.reader = reader;
    this.servedShards = servedShards;
  }

  /** See `CoordinatorRuntime.confirm`. Without `arrivedMs`, no earlier question counts. */
  confirm(shard: Shard, arrivedMs = Number.POSITIVE_INFINITY): Promise<void> | undefined {
    if (this.isAskedAfter(shard, arrivedMs)) return this.latest.get(shard)!.result;
    // This request has waited while another one was confirmed, so more may wait behind it, for any shard.
    if (this.askedMs > arrivedMs) {
      for (const other of this.servedShards())
        if (other !== shard && !this.isAskedAfter(other, arrivedMs)) this.askInAdvance(other);
    }
    return this.ask(shard);
  }

  private isAskedAfter(shard: Shard, timeMs: number): boolean {
    const latest = this.latest.get(shard);
    return latest?.epoch === shard.epoch && latest.askedMs > timeMs;
  }

  private askInAdvance(shard: Shard): void {
    try {
      void this.ask(shard);
    } catch (error) {
      // The first request for this shard asks again, and gets the refusal.
      if (!(error instanceof KafkaError)) throw error;
    }
  }

  private ask(shard: Shard): Promise<void> | undefined {
    const { partition, epoch } = shard;
    const askedMs = this.clock.monotonicMs();
    let result: Promise<void> | undefined;
    try {
      result = this.reader.confirmLeadership(partition, epoch)?.catch(refuse);
    } catch (error) {
      refuse(error);
    }
    if (result === undefined) return undefined;
    const confirmation: Confirmation = { epoch, askedMs, result };
    this.latest.set(shard, confirmation);
    this.askedMs = askedMs;
    result.then(
      () => {
        confirmation.result = undefined;
      },
      () => {},
    );
    return result;
  }
}

function refuse(error: unknown): never {
  throw new KafkaError(coordinatorErrorOf(error));
}
