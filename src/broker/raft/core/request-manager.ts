interface InFlight {
  readonly correlationId: number;
  readonly deadlineMs: number;
}

/** Allows one request in flight to each peer, with a timeout, and a pause after a failure. */
export class RequestManager {
  private readonly requestTimeoutMs: number;
  private readonly retryBackoffMs: number;
  private readonly inFlight = new Map<number, InFlight>();
  private readonly pausedUntilMs = new Map<number, number>();
  private nextCorrelationId: number;

  constructor(requestTimeoutMs: number, retryBackoffMs: number, firstCorrelationId: number) {
    this.requestTimeoutMs = requestTimeoutMs;
    this.retryBackoffMs = retryBackoffMs;
    this.nextCorrelationId = firstCorrelationId;
  }

  isReady(peer: number, nowMs: number): boolean {
    return !this.inFlight.has(peer) && (this.pausedUntilMs.get(peer) ?? 0) <= nowMs;
  }

  /** Records a request to `peer` as in flight and returns its correlation id. */
  send(peer: number, nowMs: number): number {
    const correlationId = this.nextCorrelationId;
    this.nextCorrelationId = (correlationId + 1) & 0x7fff_ffff;
    this.inFlight.set(peer, { correlationId, deadlineMs: nowMs + this.requestTimeoutMs });
    this.pausedUntilMs.delete(peer);
    return correlationId;
  }

  /** Returns whether `correlationId` is that of the request in flight, which is then no longer in flight. */
  complete(peer: number, correlationId: number): boolean {
    if (this.inFlight.get(peer)?.correlationId !== correlationId) return false;
    this.inFlight.delete(peer);
    return true;
  }

  /** Allows no request to `peer` for the retry backoff, and forgets the one in flight. */
  pause(peer: number, nowMs: number): void {
    this.inFlight.delete(peer);
    this.pausedUntilMs.set(peer, nowMs + this.retryBackoffMs);
  }

  /** Forgets the requests that have timed out. */
  expire(nowMs: number): void {
    for (const [peer, { deadlineMs }] of this.inFlight) if (deadlineMs <= nowMs) this.inFlight.delete(peer);
  }

  /** Forgets all requests and pauses. After a transition the replica sends other requests and needs no old response. */
  reset(): void {
    this.inFlight.clear();
    this.pausedUntilMs.clear();
  }

  /** When the next request to `peer` is allowed, if no response comes before. */
  readyAtMs(peer: number): number {
    return this.inFlight.get(peer)?.deadlineMs ?? this.pausedUntilMs.get(peer) ?? 0;
  }
}
