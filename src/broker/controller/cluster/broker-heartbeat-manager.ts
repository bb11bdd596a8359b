import { type BrokerEpoch, max64, type Offset } from '../../../common/base/int64.ts';

interface BrokerHeartbeat {
  readonly epoch: BrokerEpoch;
  /** On the monotonic clock, ms. */
  lastContactMs: number;
  /** Whether this controller has heard from the broker. False for a session that was started from the image. */
  heard: boolean;
  /** The broker's process appears to have exited, which ends its session. */
  crashed: boolean;
  /** How far the broker has read the metadata log; -1 if it has not said. */
  metadataOffset: Offset;
  /** The offset that other brokers must reach before this one may stop; undefined unless it is shutting down. */
  controlledShutdownOffset: Offset | undefined;
}

/**
 * Tracks broker sessions by their last heartbeat. This is the only state of the active controller that is not in the
 * image: a new controller gives each broker of the image a full session.
 */
export class BrokerHeartbeatManager {
  private readonly sessionTimeoutMs: number;
  private readonly heartbeats = new Map<number, BrokerHeartbeat>();

  constructor(sessionTimeoutMs: number) {
    this.sessionTimeoutMs = sessionTimeoutMs;
  }

  clear(): void {
    this.heartbeats.clear();
  }

  /** Records contact with the broker in this broker epoch. */
  touch(brokerId: number, epoch: BrokerEpoch, nowMs: number, metadataOffset: Offset = -1): void {
    const heartbeat = this.sessionOf(brokerId, epoch, nowMs);
    heartbeat.heard = true;
    heartbeat.crashed = false;
    heartbeat.lastContactMs = nowMs;
    heartbeat.metadataOffset = max64(heartbeat.metadataOffset, metadataOffset);
  }

  /** Starts a session for a broker that the image shows as up, before its first heartbeat. */
  expect(brokerId: number, epoch: BrokerEpoch, nowMs: number): void {
    this.sessionOf(brokerId, epoch, nowMs);
  }

  /** Extends all sessions by `pauseMs`, during which this process was paused and could receive no heartbeats. */
  excuse(pauseMs: number): void {
    for (const heartbeat of this.heartbeats.values()) heartbeat.lastContactMs += pauseMs;
  }

  /** Whether this controller has heard from the broker in this broker epoch. */
  wasHeard(brokerId: number, epoch: BrokerEpoch): boolean {
    const heartbeat = this.heartbeats.get(brokerId);
    return heartbeat?.epoch === epoch && heartbeat.heard;
  }

  metadataOffsetOf(brokerId: number): Offset | undefined {
    return this.heartbeats.get(brokerId)?.metadataOffset;
  }

  remove(brokerId: number): void {
    this.heartbeats.delete(brokerId);
  }

  hasValidSession(brokerId: number, epoch: BrokerEpoch, nowMs: number): boolean {
    const heartbeat = this.heartbeats.get(brokerId);
    return heartbeat?.epoch === epoch && this.isInSession(heartbeat, nowMs);
  }

  /** Sets the offset that other brokers must reach before this broker may stop. Later calls advance it. */
  maintainControlledShutdown(brokerId: number, offset: Offset): void {
    const heartbeat = this.heartbeats.get(brokerId);
    if (heartbeat !== undefined) {
      heartbeat.controlledShutdownOffset = max64(heartbeat.controlledShutdownOffset ?? -1, offset);
    }
  }

  /** Whether the broker has a controlled shutdown offset. */
  isShuttingDown(brokerId: number): boolean {
    return this.heartbeats.get(brokerId)?.controlledShutdownOffset !== undefined;
  }

  /** Whether the other brokers have reached this broker's controlled shutdown offset. */
  mayShutDown(brokerId: number, others: Iterable<number>): boolean {
    const offset = this.heartbeats.get(brokerId)?.controlledShutdownOffset;
    // The shutdown began under an earlier controller, so the offset is unknown here.
    if (offset === undefined) return false;
    for (const other of others) {
      if (other === brokerId) continue;
      const heartbeat = this.heartbeats.get(other);
      if (heartbeat !== undefined && heartbeat.metadataOffset < offset) return false;
    }
    return true;
  }

  /** Yields the ids in `brokerIds` with an expired session. */
  *stale(brokerIds: Iterable<number>, nowMs: number): Iterable<number> {
    for (const id of brokerIds) {
      const heartbeat = this.heartbeats.get(id);
      if (heartbeat !== undefined && !this.isInSession(heartbeat, nowMs)) yield id;
    }
  }

  /** Whether the broker has a session in this epoch but has been silent for `silenceMs`. */
  isSilent(brokerId: number, epoch: BrokerEpoch, silenceMs: number, nowMs: number): boolean {
    const heartbeat = this.heartbeats.get(brokerId);
    if (heartbeat?.epoch !== epoch || heartbeat.crashed) return false;
    return nowMs - heartbeat.lastContactMs >= silenceMs;
  }

  /** Ends the broker's session in this epoch, until it makes contact again. */
  markCrashed(brokerId: number, epoch: BrokerEpoch): void {
    const heartbeat = this.heartbeats.get(brokerId);
    if (heartbeat?.epoch === epoch) heartbeat.crashed = true;
  }

  private isInSession({ crashed, lastContactMs }: BrokerHeartbeat, nowMs: number): boolean {
    return !crashed && nowMs - lastContactMs < this.sessionTimeoutMs;
  }

  private sessionOf(brokerId: number, epoch: BrokerEpoch, nowMs: number): BrokerHeartbeat {
    let heartbeat = this.heartbeats.get(brokerId);
    if (heartbeat === undefined || heartbeat.epoch !== epoch) {
      heartbeat = {
        epoch,
        lastContactMs: nowMs,
        heard: false,
        crashed: false,
        metadataOffset: -1,
        controlledShutdownOffset: undefined,
      };
      this.heartbeats.set(brokerId, heartbeat);
    }
    return heartbeat;
  }
}
