import type { RaftMessage } from '../core/raft-message.ts';

/**
 * Sends messages to other replicas. It may lose messages: the core repeats a request that gets no response in time. A
 * transport that notices a failure calls `RaftDriver.requestFailed`, so that the core does not have to wait for that. A
 * quorum with one voter and no observers sends no messages.
 */
export interface RaftTransport {
  /** Sends a message and never throws. `records`: the bytes that go with a FetchResponse. */
  send(message: RaftMessage, records: Buffer | undefined): void;
}

/** The transport of a quorum with one voter. */
export const noTransport: RaftTransport = { send() {} };
