import type { Socket, Timer, Timers } from '../../../common/runtime/runtime.ts';
import type { ConnectionRates } from '../quotas/connection-rates.ts';

/** The outcome for an accepted connection. One method is called once, unless the acceptor is closed first. */
export interface AcceptorTarget {
  /** The connection may be used. */
  open(socket: Socket): void;
  /** The connection is closed: by the client, or because its address opened too many. */
  dropped(socket: Socket): void;
  /** The endpoint accepts no connection for `ms`. */
  blocked?(ms: number): void;
}

/**
 * Limits how fast the connections of one endpoint are opened (KIP-612).
 *
 * ```text
 *             too fast for node or listener          too fast for its address
 *  accepted ───────────────────────────────► waits ──────────────────────────► held, then closed
 *     │                                        │ (in order)
 *     └────────────────► open ◄────────────────┘
 * ```
 *
 * Nothing is read from a connection that waits or is held. Clients reconnect later if their connection is held for a
 * moment before it is closed than if it is closed at once.
 */
export class ConnectionAcceptor {
  private readonly timers: Timers;
  private readonly rates: ConnectionRates;
  private readonly listenerName: string;
  private readonly target: AcceptorTarget;
  /** Connections that wait, in the order of arrival; {@link timer} opens the first. */
  private readonly waiting = new Set<Socket>();
  private readonly held = new Map<Socket, Timer>();
  private timer: Timer | undefined;

  constructor(timers: Timers, rates: ConnectionRates, listenerName: string, target: AcceptorTarget) {
    this.timers = timers;
    this.rates = rates;
    this.listenerName = listenerName;
    this.target = target;
  }

  accept(socket: Socket): void {
    if (this.timer === undefined) {
      if (!this.rates.isEnabled) {
        this.target.open(socket);
        return;
      }
      const delayMs = this.rates.recordAndGetDelayMs(this.listenerName);
      if (delayMs <= 0) {
        this.letIn(socket, false);
        return;
      }
      this.resumeAfter(delayMs);
    }
    this.waiting.add(socket);
    this.pause(socket, () => this.waiting.delete(socket));
  }

  /** Closes all connections that wait or are held. */
  close(): void {
    this.timer?.cancel();
    for (const timer of this.held.values()) timer.cancel();
    for (const socket of [...this.waiting, ...this.held.keys()]) socket.destroy();
  }

  private resumeAfter(delayMs: number): void {
    this.target.blocked?.(delayMs);
    this.timer = this.timers.after(delayMs, () => {
      this.timer = undefined;
      // The first connection was counted when it arrived, even if its client has closed it since.
      let isCounted = true;
      for (const socket of this.waiting) {
        const furtherMs = isCounted ? 0 : this.rates.recordAndGetDelayMs(this.listenerName);
        if (furtherMs > 0) {
          this.resumeAfter(furtherMs);
          return;
        }
        isCounted = false;
        this.waiting.delete(socket);
        this.letIn(socket, true);
      }
    });
  }

  private letIn(socket: Socket, isPaused: boolean): void {
    const throttleMs = this.rates.recordIpAndGetThrottleMs(this.listenerName, socket.remoteAddress);
    if (throttleMs <= 0) {
      if (isPaused) socket.resume();
      this.target.open(socket);
      return;
    }
    const timer = this.timers.after(throttleMs, () => socket.destroy());
    this.held.set(socket, timer);
    this.pause(socket, () => {
      timer.cancel();
      this.held.delete(socket);
    });
  }

  private pause(socket: Socket, onGone: () => void): void {
    socket.pause();
    socket.setHandlers({
      onData() {},
      onDrain() {},
      onClose: () => {
        onGone();
        this.target.dropped(socket);
      },
    });
  }
}
