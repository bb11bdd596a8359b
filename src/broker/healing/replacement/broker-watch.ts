import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { BrokerHeartbeatManager } from '../../controller/cluster/broker-heartbeat-manager.ts';
import type { PartitionLookup } from '../../controller/partitions/partition-index.ts';

/** Each time a broker's disk fills up during a move, the broker needs this much more free space for the next, in %. */
const ROOM_STEP_PERCENT = 20;

/**
 * The brokers as the active controller has seen them since replacement was switched on. The metadata does not tell for
 * how long a broker has been away, so a new controller begins every count at 0.
 */
export class BrokerWatch {
  /** The brokers that have replicas and are fenced, shutting down or unregistered. */
  away: readonly number[] = [];
  /** The brokers that have registered for the first time since the look before. */
  joined: readonly number[] = [];
  private readonly heartbeats: BrokerHeartbeatManager;
  private readonly rooms = new Map<number, { readonly epoch: BrokerEpoch; readonly percent: number }>();
  private readonly overflows = new Map<number, number>();
  private states: Map<number, { readonly state: string; readonly sinceMs: number }> | undefined;
  private awayChangedMs: number;
  private nowMs: number;

  /** All times are on the monotonic clock. */
  constructor(heartbeats: BrokerHeartbeatManager, nowMs: number) {
    this.heartbeats = heartbeats;
    this.awayChangedMs = nowMs;
    this.nowMs = nowMs;
  }

  /** A late heartbeat of an earlier process does not count. */
  takeFreeSpace(brokerId: number, epoch: BrokerEpoch, percent: number): void {
    if (percent >= 0 && epoch >= (this.rooms.get(brokerId)?.epoch ?? -1))
      this.rooms.set(brokerId, { epoch, percent });
  }

  look({ cluster }: MetadataImage, index: PartitionLookup, nowMs: number): void {
    const before = this.states;
    const states: typeof before = new Map();
    for (const id of new Set([...cluster.brokers.keys(), ...index.brokersWithReplicas()])) {
      const epoch = cluster.broker(id)?.epoch ?? -1;
      const isActive = cluster.isActive(id);
      const state = `${epoch} ${isActive}`;
      // A fenced broker that sends heartbeats is on its way back.
      const isReturning = !isActive && this.heartbeats.hasValidSession(id, epoch, nowMs);
      const known = before?.get(id);
      states.set(id, known?.state === state && !isReturning ? known : { state, sinceMs: nowMs });
    }
    const away = [...index.brokersWithReplicas()].filter(id => !cluster.isActive(id)).sort((a, b) => a - b);
    if (away.join() !== this.away.join()) this.awayChangedMs = nowMs;
    this.away = away;
    this.joined = before === undefined ? [] : [...states.keys()].filter(id => !before.has(id));
    this.states = states;
    this.nowMs = nowMs;
  }

  /** For how long a broker has stayed up, or stayed away, in ms. */
  unchangedForMs(brokerId: number): number {
    return this.nowMs - (this.states?.get(brokerId)?.sinceMs ?? this.nowMs);
  }

  /** As {@link unchangedForMs}, but only the time in which no other broker has gone or returned. */
  settledForMs(brokerId: number): number {
    return Math.min(this.unchangedForMs(brokerId), this.nowMs - this.awayChangedMs);
  }

  /**
   * The free space of a broker's fullest log directory. `undefined` for Apache Kafka, which does not
   * tell it and would not throttle the copying either.
   */
  freePercent({ cluster }: MetadataImage, brokerId: number): number | undefined {
    const room = this.rooms.get(brokerId);
    return room?.epoch === cluster.broker(brokerId)?.epoch ? room?.percent : undefined;
  }

  /** The free space that a broker needs to get another replica, if the configuration asks for `minPercent`. */
  neededPercent(brokerId: number, minPercent: number): number {
    return Math.max(1, minPercent) + ROOM_STEP_PERCENT * (this.overflows.get(brokerId) ?? 0);
  }

  /** Notes that moves have filled a broker's disk. Cancelling them frees it, and they must not simply start again. */
  onOverflow(brokerId: number): void {
    this.overflows.set(brokerId, (this.overflows.get(brokerId) ?? 0) + 1);
  }
}
