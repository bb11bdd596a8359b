import type { TopicPartition } from '../cluster/topic-partition.ts';

/** A broker that may hold replicas. */
export interface PlannedBroker {
  readonly id: number;
  readonly rack: string | null;
  /** The advertised host; `undefined` if unknown. */
  readonly host?: string | undefined;
  /** The number of its replicas that belong to partitions outside the plan. Default: 0. */
  readonly otherReplicas?: number;
}

/** A partition before the plan. The first replica is the preferred leader. */
export interface PlannedPartition extends TopicPartition {
  /** Broker ids. */
  readonly replicas: readonly number[];
  /** The size of one replica. */
  readonly bytes: number;
}

const NONE = -1;

/**
 * The assignment of replicas to brokers while a plan is being made. Brokers, partitions and topics are array indexes
 * here, not ids.
 *
 * The rack rule: a partition's replicas are on as many racks as possible, and spread evenly over them. If any broker
 * has no rack, each host counts as a rack, because its brokers fail together.
 */
export class Placement {
  readonly brokers: readonly PlannedBroker[];
  readonly partitions: readonly PlannedPartition[];
  /** By partition: indexes of brokers. */
  readonly replicas: number[][];
  /** By broker: how many replicas it holds. */
  readonly counts: number[];
  /** By broker: the number of partitions that prefer it as leader. */
  readonly leaders: number[];
  /** By broker: bytes of the replicas that it holds. */
  readonly bytes: number[];
  /** By broker: indexes of the partitions that it holds. */
  private readonly held: Set<number>[];
  private readonly topicOf: number[];
  /** By topic and broker. */
  private readonly topicCounts: Int32Array;
  private readonly rackOf: number[];
  private readonly rackSizes: number[];
  private readonly hostOf: number[];

  /** Throws `RangeError` for a replica on a broker that is not in `brokers`. */
  constructor(brokers: readonly PlannedBroker[], partitions: readonly PlannedPartition[]) {
    this.brokers = [...brokers].sort((a, b) => a.id - b.id);
    this.partitions = partitions;
    const indexes = new Map(this.brokers.map((broker, index) => [broker.id, index]));
    const topics = new Map<string, number>();
    this.topicOf = partitions.map(({ topic }) => indexIn(topics, topic));
    this.topicCounts = new Int32Array(topics.size * this.brokers.length);
    this.counts = this.brokers.map(({ otherReplicas }) => otherReplicas ?? 0);
    this.leaders = this.brokers.map(() => 0);
    this.bytes = this.brokers.map(() => 0);
    this.held = this.brokers.map(() => new Set());

    const racks = new Map<string, number>();
    const hasRacks = this.brokers.every(broker => broker.rack !== null);
    const hosts = new Map<string, number>();
    this.hostOf = this.brokers.map(({ id, host }) => indexIn(hosts, host?.toLowerCase() ?? `broker ${id}`));
    this.rackOf = hasRacks ? this.brokers.map(({ rack }) => indexIn(racks, rack!)) : this.hostOf;
    this.rackSizes = [];
    for (const rack of this.rackOf) this.rackSizes[rack] = (this.rackSizes[rack] ?? 0) + 1;

    this.replicas = partitions.map(() => []);
    partitions.forEach((partition, at) => {
      for (const id of partition.replicas) {
        const broker = indexes.get(id);
        if (broker === undefined)
          throw new RangeError(`broker ${id} is not one of those that are planned for`);
        this.replicas[at]!.push(broker);
        this.hold(at, broker, 1);
      }
      const preferred = this.replicas[at]![0];
      if (preferred !== undefined) this.leaders[preferred]!++;
    });
  }

  /** The partitions with a replica on `broker`, in a deterministic order. */
  heldBy(broker: number): Iterable<number> {
    return this.held[broker]!;
  }

  holds(broker: number, partition: number): boolean {
    return this.held[broker]!.has(partition);
  }

  /** Moves a replica from one broker to another. It keeps its position in the replica list. */
  move(partition: number, from: number, to: number): void {
    const replicas = this.replicas[partition]!;
    const at = replicas.indexOf(from);
    replicas[at] = to;
    this.hold(partition, from, -1);
    this.hold(partition, to, 1);
    if (at === 0) {
      this.leaders[from]!--;
      this.leaders[to]!++;
    }
  }

  /** Gives `partition` one more replica, at the end of its list. */
  add(partition: number, broker: number): void {
    this.replicas[partition]!.push(broker);
    this.hold(partition, broker, 1);
  }

  /** Removes the replica of `partition` that is on `broker`. Another one must remain. */
  drop(partition: number, broker: number): void {
    const replicas = this.replicas[partition]!;
    this.leaders[replicas[0]!]!--;
    replicas.splice(replicas.indexOf(broker), 1);
    this.leaders[replicas[0]!]!++;
    this.hold(partition, broker, -1);
  }

  /** Makes `to`, which holds a replica of `partition`, its preferred leader. */
  prefer(partition: number, to: number): void {
    const replicas = this.replicas[partition]!;
    const at = replicas.indexOf(to);
    const from = replicas[0]!;
    replicas[0] = to;
    replicas[at] = from;
    this.leaders[from]!--;
    this.leaders[to]!++;
  }

  /** How many replicas of the topic of `partition` a broker holds. */
  topicCount(partition: number, broker: number): number {
    return this.topicCounts[this.topicOf[partition]! * this.brokers.length + broker]!;
  }

  /**
   * Whether moving a replica from `from` to `to` keeps the rack rule, or at least does not break it further. `to` must
   * not hold a replica of `partition`.
   */
  mayMove(partition: number, from: number, to: number): boolean {
    const fromRack = this.rackOf[from]!;
    const toRack = this.rackOf[to]!;
    if (fromRack === toRack) return true;
    const onFrom = this.onRack(partition, fromRack);
    const onTo = this.onRack(partition, toRack);
    // The partition would be on fewer racks than before.
    if (onFrom === 1 && onTo > 0) return false;
    return onTo + 1 <= this.rackCap(this.replicas[partition]!.length) || onTo + 1 < onFrom;
  }

  /** The replica that breaks the rack rule, and the brokers that may take it; `undefined` if no move helps. */
  rackViolation(
    partition: number,
  ): { readonly from: number; readonly targets: readonly number[] } | undefined {
    const replicas = this.replicas[partition]!;
    const cap = this.rackCap(replicas.length);
    const onRack = this.rackSizes.map((_, rack) => this.onRack(partition, rack));
    const most = Math.max(...onRack);
    const free = onRack.flatMap((count, rack) => (count === 0 ? [rack] : []));
    const tooMany = most > cap || (most > 1 && free.length > 0);
    if (!tooMany) return undefined;
    const crowded = onRack.indexOf(most);
    const targets = this.brokers.flatMap((_, broker) => {
      const rack = this.rackOf[broker]!;
      const fits = free.length > 0 ? onRack[rack] === 0 : onRack[rack]! < cap;
      return fits && !this.holds(broker, partition) ? [broker] : [];
    });
    if (targets.length === 0) return undefined;
    // Move a follower rather than the preferred leader.
    const onCrowded = replicas.filter(broker => this.rackOf[broker] === crowded);
    const followers = onCrowded.filter(broker => broker !== replicas[0]);
    return { from: this.fullest(followers.length > 0 ? followers : onCrowded), targets };
  }

  /** How many replicas of `partition` are on the rack of `broker`, not counting the one on `except`. */
  besides(partition: number, broker: number, except: number): number {
    const rack = this.rackOf[broker]!;
    return (
      this.onRack(partition, rack) - (this.rackOf[except] === rack && this.holds(except, partition) ? 1 : 0)
    );
  }

  /**
   * Compares the brokers `a` and `b` as places for the replica of `partition` that is on `except`. Positive if `a` has
   * more of the other replicas on its rack or, with as many, on its host.
   */
  compareCrowding(partition: number, a: number, b: number, except: number): number {
    let [racks, hosts] = [0, 0];
    for (const other of this.replicas[partition]!) {
      if (other === except) continue;
      racks += Number(this.rackOf[other] === this.rackOf[a]) - Number(this.rackOf[other] === this.rackOf[b]);
      hosts += Number(this.hostOf[other] === this.hostOf[a]) - Number(this.hostOf[other] === this.hostOf[b]);
    }
    return racks || hosts;
  }

  private fullest(brokers: readonly number[]): number {
    let best = NONE;
    for (const broker of brokers) {
      if (best === NONE || this.counts[broker]! > this.counts[best]!) best = broker;
    }
    return best;
  }

  private onRack(partition: number, rack: number): number {
    let count = 0;
    for (const broker of this.replicas[partition]!) if (this.rackOf[broker] === rack) count++;
    return count;
  }

  /** The most replicas of one partition on a rack, if they are spread as evenly as the racks allow. */
  private rackCap(replicationFactor: number): number {
    for (let cap = 1; cap < replicationFactor; cap++) {
      let room = 0;
      for (const size of this.rackSizes) room += Math.min(size, cap);
      if (room >= replicationFactor) return cap;
    }
    return replicationFactor;
  }

  private hold(partition: number, broker: number, change: 1 | -1): void {
    if (change === 1) this.held[broker]!.add(partition);
    else this.held[broker]!.delete(partition);
    this.counts[broker]! += change;
    this.bytes[broker]! += change * this.partitions[partition]!.bytes;
    this.topicCounts[this.topicOf[partition]! * this.brokers.length + broker]! += change;
  }
}

function indexIn(indexes: Map<string, number>, key: string): number {
  const known = indexes.get(key);
  if (known !== undefined) return known;
  indexes.set(key, indexes.size);
  return indexes.size - 1;
}
