/** The time within which a frame must be complete, plus 1 ms for each received byte of it (1 kB/s). */
const PARTIAL_FRAME_MS = 30_000;
/** The time that a peer has to read the last answer before the connection is closed. */
const CLOSING_MS = 5_000;
/** The time for which a client may read nothing of its response while the memory of responses is scarce. */
const STALL_MS = 5_000;

/** The times at which the peer of one connection last made progress, and their limits. All are monotonic, in ms. */
export class ConnectionDeadlines {
  private lastActiveMs: number;
  private frameBegunMs: number;
  /** The last time at which the peer read something or had nothing to read. */
  private lastReadMs = 0;
  private lastUnsentBytes = 0;

  constructor(openedMs: number) {
    this.lastActiveMs = openedMs;
    this.frameBegunMs = openedMs;
  }

  /** The last time at which the peer sent or read something. */
  get activeMs(): number {
    return this.lastActiveMs;
  }

  onActive(nowMs: number): void {
    this.lastActiveMs = nowMs;
  }

  onFrameBegun(nowMs: number): void {
    this.frameBegunMs = nowMs;
  }

  /** The peer has read something, or has nothing left to read. */
  onPeerRead(nowMs: number): void {
    this.lastActiveMs = this.lastReadMs = nowMs;
  }

  /** Fewer unsent bytes than at the last call show that the peer reads. */
  observeUnsent(unsentBytes: number, nowMs: number): void {
    if (unsentBytes < this.lastUnsentBytes) this.onPeerRead(nowMs);
    this.lastUnsentBytes = unsentBytes;
  }

  isReadLate(nowMs: number): boolean {
    return nowMs - this.lastReadMs > STALL_MS;
  }

  isFrameLate(receivedBytes: number, nowMs: number): boolean {
    return nowMs - this.frameBegunMs > PARTIAL_FRAME_MS + receivedBytes;
  }

  isCloseLate(nowMs: number): boolean {
    return nowMs - this.lastActiveMs > CLOSING_MS;
  }

  /** A negative `maxIdleMs` means no limit. */
  isIdle(maxIdleMs: number, nowMs: number): boolean {
    return maxIdleMs >= 0 && nowMs - this.lastActiveMs > maxIdleMs;
  }
}
