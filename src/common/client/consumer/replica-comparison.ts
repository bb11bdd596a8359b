import { diff64, max64, type Offset } from '../../base/int64.ts';
import { errorName, Errors, KafkaError } from '../../protocol/errors.ts';
import { DEBUGGING_CONSUMER } from '../../protocol/messages/01-fetch.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import { storedBatchesOf } from '../../record/stored-batch.ts';
import { type ClusterClient, REQUEST_TIMEOUT_MS } from '../cluster/cluster-client.ts';
import { fetchFrom, type PartitionAnswer } from '../cluster/fetch.ts';
import type { Position } from '../cluster/list-offsets.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import type { HostAndPort } from '../connection/network-client.ts';

/** A partition whose replicas are compared from `offset` on. */
export interface ComparedPartition extends Position {
  readonly replicas: readonly number[];
}

/** A batch as one replica has it. */
export interface ReplicaBatch {
  readonly replica: number;
  readonly lastOffset: Offset;
  readonly crc: number;
}

/** A finding of {@link ReplicaComparison}. `partition` is a {@link partitionKey}. */
export type ReplicaFinding = { readonly partition: string } & (
  | { readonly kind: 'offset' | 'checksum'; readonly first: ReplicaBatch; readonly other: ReplicaBatch }
  /** The batch does not match its own checksum. */
  | { readonly kind: 'corrupt'; readonly batch: ReplicaBatch }
  | { readonly kind: 'unreadable'; readonly replica: number; readonly reason: string }
);

/** How far the comparison of a partition is behind its high watermark. */
export interface ComparisonLag {
  readonly partition: string;
  readonly offset: Offset;
  /** `undefined` if no replica has answered. */
  readonly lag: number | undefined;
}

export interface ComparisonOptions {
  /** The most bytes of one partition in one fetch. */
  readonly fetchBytes: number;
  readonly maxWaitMs: number;
}

interface Progress extends ComparedPartition {
  readonly key: string;
  offset: Offset;
  /** The highest one that any replica has reported. */
  highWatermark: Offset;
  /** The high watermark after the first round in which all replicas have answered. */
  firstEnd?: Offset;
  /** The committed batches of the last round, or the reason why there are none; by replica. */
  readonly fetched: Map<number, readonly RecordBatch[] | string>;
}

const ANSWER_BYTES = 32 * 1024 * 1024;
/** The pause after a round without progress. Brokers answer at once if only some replicas have new records. */
const IDLE_MS = 100;

/** Reads all replicas of partitions, and compares their batches below the high watermark. */
export class ReplicaComparison {
  private readonly client: ClusterClient;
  private readonly options: ComparisonOptions;
  private readonly partitions: ReadonlyMap<string, Progress>;
  /** Undefined at first, and after a broker has failed. */
  private brokers: ReadonlyMap<number, HostAndPort> | undefined;

  /** `partitions` must not be empty. */
  constructor(client: ClusterClient, partitions: readonly ComparedPartition[], options: ComparisonOptions) {
    this.client = client;
    this.options = options;
    this.partitions = new Map(
      partitions.map(each => {
        const key = partitionKey(each.topic, each.partition);
        return [key, { ...each, key, highWatermark: each.offset, fetched: new Map() }];
      }),
    );
  }

  /** A lag that is not known counts as the largest. */
  get largestLag(): ComparisonLag {
    return Array.from(this.partitions.values(), ({ key, offset, highWatermark, fetched }) => ({
      partition: key,
      offset,
      lag: isUnanswered(fetched) ? undefined : diff64(highWatermark, offset),
    })).reduce((largest, each) => ((each.lag ?? Infinity) > (largest.lag ?? Infinity) ? each : largest));
  }

  /** The partitions that are not yet compared up to the end that they had in the beginning. */
  get unfinished(): string[] {
    const all = [...this.partitions.values()];
    return all.filter(({ offset, firstEnd }) => offset < (firstEnd ?? Infinity)).map(({ key }) => key);
  }

  /**
   * Fetches once from each broker, and compares the batches that all replicas of a partition have sent. A partition
   * does not advance past a finding of the kind `offset` or `unreadable`. Rejects if no broker answers.
   */
  async next(): Promise<ReplicaFinding[]> {
    const brokers = (this.brokers ??= await this.client.brokers());
    const partitions = [...this.partitions.values()];
    const copies = partitions.flatMap(progress => progress.replicas.map(replica => ({ replica, progress })));
    await Promise.all(
      Array.from(
        Map.groupBy(copies, ({ replica }) => replica),
        ([replica, own]) =>
          this.fetch(
            replica,
            brokers.get(replica),
            own.map(({ progress }) => progress),
          ),
      ),
    );
    const before = partitions.map(({ offset }) => offset);
    const findings = partitions.flatMap(progress => [...compare(progress)]);
    if (partitions.every(({ offset }, index) => offset === before[index])) await this.client.pause(IDLE_MS);
    return findings;
  }

  private async fetch(
    replica: number,
    address: HostAndPort | undefined,
    partitions: readonly Progress[],
  ): Promise<void> {
    for (const { fetched } of partitions) fetched.delete(replica);
    const { fetchBytes, maxWaitMs } = this.options;
    const query = {
      positions: partitions,
      replicaId: DEBUGGING_CONSUMER,
      maxWaitMs,
      maxBytes: ANSWER_BYTES,
      partitionMaxBytes: fetchBytes,
    };
    let answers: PartitionAnswer[];
    try {
      if (address === undefined)
        throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'its broker is not running');
      const timeoutMs = REQUEST_TIMEOUT_MS + maxWaitMs;
      answers = await fetchFrom(this.client, 'read replicas', address, query, { timeoutMs });
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      for (const { fetched } of partitions) fetched.set(replica, error.message);
      this.brokers = undefined;
      return;
    }
    for (const { topic, partition, errorCode, highWatermark, bytes } of answers) {
      const progress = this.partitions.get(partitionKey(topic, partition));
      if (progress === undefined) continue;
      progress.highWatermark = max64(progress.highWatermark, highWatermark);
      const committed = [...storedBatchesOf(bytes)].filter(({ lastOffset }) => lastOffset < highWatermark);
      progress.fetched.set(replica, errorCode === Errors.NONE ? committed : errorName(errorCode));
    }
  }
}

function isUnanswered(fetched: Progress['fetched']): boolean {
  return [...fetched.values()].every(each => typeof each === 'string');
}

/** Advances a partition over the batches that all of its replicas have sent. */
function* compare(progress: Progress): Generator<ReplicaFinding> {
  const { key: partition, replicas, fetched } = progress;
  const lists: (readonly RecordBatch[])[] = [];
  for (const replica of replicas) {
    const batches = fetched.get(replica) ?? [];
    if (typeof batches === 'string') yield { kind: 'unreadable', partition, replica, reason: batches };
    lists.push(typeof batches === 'string' ? [] : batches);
  }
  if (replicas.every(replica => Array.isArray(fetched.get(replica))))
    progress.firstEnd ??= progress.highWatermark;
  const count = Math.min(...lists.map(({ length }) => length));
  for (let index = 0; index < count; index++) {
    let first: ReplicaBatch | undefined;
    for (const [at, replica] of replicas.entries()) {
      const batch = lists[at]![index]!;
      const other = { replica, lastOffset: batch.lastOffset, crc: batch.crc };
      first ??= other;
      if (!batch.isValid()) yield { kind: 'corrupt', partition, batch: other };
      if (other.lastOffset !== first.lastOffset) return yield { kind: 'offset', partition, first, other };
      if (other.crc !== first.crc) yield { kind: 'checksum', partition, first, other };
    }
    progress.offset = lists[0]![index]!.nextOffset;
  }
}
