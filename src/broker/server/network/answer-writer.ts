import type { Clock, FileRange } from '../../../common/runtime/runtime.ts';
import type { ConnectionDeadlines } from './connection-deadlines.ts';
import type { Exchange } from './in-flight-requests.ts';
import type { RequestRecorder } from './request-recorder.ts';
import type { ResponseSender } from './response-sender.ts';

/** Gathers the answers of a connection that are ready at one moment into one write, and records their times. */
export class AnswerWriter {
  private readonly clock: Clock;
  private readonly sender: ResponseSender;
  private readonly deadlines: ConnectionDeadlines;

  constructor(clock: Clock, sender: ResponseSender, deadlines: ConnectionDeadlines) {
    this.clock = clock;
    this.sender = sender;
    this.deadlines = deadlines;
  }

  write(done: readonly Exchange[], isNode: boolean, metrics: RequestRecorder | undefined): void {
    let chunks: (Buffer | FileRange)[] | undefined;
    let callbacks: (() => void)[] | undefined;
    for (let index = 0; index < done.length; index++) {
      const { outcome, context } = done[index]!;
      if (typeof outcome !== 'object') continue;
      chunks ??= [];
      for (const chunk of outcome) chunks.push(chunk);
      if (context.sentCallback !== undefined) (callbacks ??= []).push(context.sentCallback);
    }
    if (chunks !== undefined) this.send(chunks, callbacks, isNode);
    if (metrics === undefined) return;
    const sentMs = metrics.nowMs();
    const writtenMs = chunks === undefined ? sentMs : this.deadlines.activeMs;
    for (const { context } of done) metrics.record(context, isNode, writtenMs, sentMs);
  }

  private send(
    chunks: (Buffer | FileRange)[],
    callbacks: readonly (() => void)[] | undefined,
    isNode: boolean,
  ): void {
    const nowMs = this.clock.monotonicMs();
    if (this.sender.heldBytes === 0) this.deadlines.onPeerRead(nowMs);
    else this.deadlines.onActive(nowMs);
    const onWritten =
      callbacks &&
      ((): void => {
        for (const callback of callbacks) callback();
      });
    this.sender.send(chunks, onWritten, isNode);
  }
}
