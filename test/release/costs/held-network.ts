import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { ByteReader } from '../../../src/common/base/bytes/byte-reader.ts';
import { ApiKeys } from '../../../src/common/protocol/api-keys.ts';
import { codecOf } from '../../../src/common/protocol/codec.ts';
import { FrameDecoder } from '../../../src/common/protocol/frame-decoder.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { RequestHeader } from '../../../src/common/protocol/records/data.ts';
import { inVersions } from '../../../src/common/protocol/schema.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { decodeAnswer, framed } from '../../support/wire/frames.ts';

const FRAME_BYTES_MAX = 0x7fff_ffff;

/** The kind of program that sends the requests on a listener. */
export type Sender = 'client' | 'node';

interface Request {
  readonly name: string;
  readonly version: number;
  /** The request is a heartbeat, or the probe of a link. */
  readonly isPeriodic: boolean;
  /** The time at which a follower's fetch stops waiting for records; `undefined` for other requests. */
  readonly expiresMs?: number;
}

/**
 * Proxies in front of all listeners, which hold each request and answer until {@link deliver}, and count the requests.
 *
 * The traffic of idle nodes is passed on too, but is not counted: heartbeats, the probes of links, and fetches that have
 * waited in vain.
 */
export class HeldNetwork {
  /** The answered requests of each kind of sender, by the name of their API. */
  readonly requests = { client: new Map<string, number>(), node: new Map<string, number>() };
  /** Grows whenever a socket has done something. */
  events = 0;
  private held: { readonly isIdle: boolean; readonly pass: () => void }[] = [];
  private readonly servers: Server[] = [];
  private readonly sockets = new Set<Socket>();
  private readonly nowMs: () => number;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  get isHolding(): boolean {
    return this.held.length > 0;
  }

  /** Opens a proxy for a port of 127.0.0.1, and returns the proxy's port. */
  async inFrontOf(target: number, sender: Sender): Promise<number> {
    const port = await freePort();
    const server = createServer({ noDelay: true }, socket => this.relay(socket, target, sender));
    this.servers.push(server);
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return port;
  }

  /** Passes on all that is held. Returns whether that was more than idle traffic. */
  deliver(): boolean {
    const messages = this.held;
    this.held = [];
    for (const { pass } of messages) pass();
    return messages.some(({ isIdle }) => !isIdle);
  }

  close(): void {
    for (const server of this.servers) server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private relay(near: Socket, port: number, sender: Sender): void {
    const far = connect({ host: '127.0.0.1', port, noDelay: true });
    const unanswered = new Map<number, Request>();
    /** A fetch that only replaces an idle one is idle on its way to the leader. */
    let wasIdle = false;
    this.events++;
    this.carry(near, far, frame => {
      const request = requestOf(frame, sender, this.nowMs());
      unanswered.set(frame.readInt32BE(4), request);
      return request.isPeriodic || (wasIdle && request.expiresMs !== undefined);
    });
    this.carry(far, near, frame => {
      const {
        name,
        version,
        isPeriodic,
        expiresMs = Number.POSITIVE_INFINITY,
      } = unanswered.get(frame.readInt32BE(0))!;
      unanswered.delete(frame.readInt32BE(0));
      wasIdle = isPeriodic || (this.nowMs() > expiresMs && !hasRecords(frame, version));
      if (!wasIdle) this.requests[sender].set(name, (this.requests[sender].get(name) ?? 0) + 1);
      return wasIdle;
    });
  }

  /** Holds the frames of one direction, and its end. `note` returns whether a frame is idle traffic. */
  private carry(from: Socket, to: Socket, note: (frame: Buffer) => boolean): void {
    const decoder = new FrameDecoder(FRAME_BYTES_MAX);
    this.sockets.add(from);
    from.on('data', (chunk: Buffer) => {
      this.events++;
      decoder.push(chunk);
      for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) {
        const bytes = framed(frame);
        this.held.push({ isIdle: note(frame), pass: () => to.write(bytes) });
      }
    });
    for (const event of ['connect', 'drain', 'error']) from.on(event, () => this.events++);
    from.on('close', () => {
      this.sockets.delete(from);
      this.held.push({ isIdle: true, pass: () => to.end() });
    });
  }
}

const API_NAMES = new Map<number, string>(Object.entries(ApiKeys).map(([name, key]) => [key, name]));

function requestOf(frame: Buffer, sender: Sender, nowMs: number): Request {
  const [key, version] = [frame.readInt16BE(0), frame.readInt16BE(2)];
  const request = {
    name: API_NAMES.get(key) ?? `API ${key}`,
    version,
    isPeriodic: key === ApiKeys.BROKER_HEARTBEAT,
  };
  if (key !== ApiKeys.FETCH || sender === 'client') return request;
  const reader = new ByteReader(frame);
  codecOf(RequestHeader, inVersions(FETCH.request.flexible, version) ? 2 : 1).decode(reader);
  const { maxWaitMs, sessionId, topics } = codecOf(FETCH.request, version).decode(reader);
  if (maxWaitMs > 0) return { ...request, expiresMs: nowMs + maxWaitMs };
  return { ...request, isPeriodic: sessionId === 0 && topics.length === 0 };
}

function hasRecords(fetchAnswer: Buffer, version: number): boolean {
  const { responses } = decodeAnswer(FETCH.response, version, fetchAnswer);
  return responses.some(({ partitions }) =>
    partitions.some(({ records }) => (records as Buffer | null)?.length),
  );
}
