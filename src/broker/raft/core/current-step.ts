import type { Offset } from '../../../common/base/int64.ts';
import type { LogEntry } from './log-summary.ts';
import type { RaftMessage, RaftRequest, RaftResponse } from './raft-message.ts';
import type { RaftCoreOptions, Ready } from './ready.ts';
import { RequestManager } from './request-manager.ts';

/** A message without the fields that {@link CurrentStep} fills in: sender, receiver and correlation id. */
export type Unaddressed<M> = M extends unknown ? Omit<M, 'from' | 'to' | 'correlationId'> : never;

/**
 * The step that the core is executing: the time at which it runs, and the orders collected for its `Ready`. All parts
 * of a core share one `CurrentStep`; {@link begin} empties it for the next step.
 */
export class CurrentStep {
  nowMs: number;
  /** The new end of the log if the step cuts it off; exclusive. */
  truncateTo: Offset | undefined;
  appends: LogEntry[] = [];
  /** The part of the leader's snapshot that the step received. */
  snapshotChunk: Ready['snapshotChunk'];
  messages: RaftMessage[] = [];
  /** The requests in flight, which live on from step to step. */
  readonly requests: RequestManager;
  private readonly nodeId: number;

  constructor(options: RaftCoreOptions, nowMs: number) {
    this.nowMs = nowMs;
    this.nodeId = options.self.id;
    this.requests = new RequestManager(
      options.requestTimeoutMs,
      options.retryBackoffMs,
      options.firstCorrelationId ?? 0,
    );
  }

  /** Begins the next step. The time of a step is never before that of the step before it. */
  begin(nowMs: number): void {
    this.nowMs = Math.max(this.nowMs, nowMs);
    this.truncateTo = undefined;
    this.appends = [];
    this.snapshotChunk = undefined;
    this.messages = [];
  }

  request(to: number, message: Unaddressed<RaftRequest>): void {
    const correlationId = this.requests.send(to, this.nowMs);
    this.messages.push({ ...message, from: this.nodeId, to, correlationId } as RaftRequest);
  }

  respond({ from: to, correlationId }: RaftRequest, message: Unaddressed<RaftResponse>): void {
    this.messages.push({ ...message, from: this.nodeId, to, correlationId } as RaftResponse);
  }

  /** Whether a request may be sent to `peer` now: none is in flight, and no pause after a failure is under way. */
  isReady(peer: number): boolean {
    return this.requests.isReady(peer, this.nowMs);
  }

  /** The time of the first later step in which a request may be sent to `peer`. */
  readyAtMs(peer: number): number {
    return Math.max(this.requests.readyAtMs(peer), this.nowMs + 1);
  }

  /** Sends no request to `peer` for the retry backoff and `extraMs`, and ignores the response to the one in flight. */
  pause(peer: number, extraMs = 0): void {
    this.requests.pause(peer, this.nowMs + extraMs);
  }
}
