import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { HostAndPort } from '../../../src/common/config/listeners.ts';
import type { Api } from '../../../src/common/protocol/api.ts';
import { FrameDecoder } from '../../../src/common/protocol/frame-decoder.ts';
import { SASL_HANDSHAKE } from '../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { SASL_AUTHENTICATE } from '../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import type { Infer, Input, Message } from '../../../src/common/protocol/schema.ts';
import { PlainClient } from '../../../src/common/security/sasl/plain.ts';
import { decodeAnswer, requestFrame } from './frames.ts';

/** A patience for checks in which silence is an outcome. It is longer than any answer of a broker without load takes. */
export const BRIEF_PATIENCE_MS = 4_000;

const FRAME_BYTES_MAX = 0x7fff_ffff;

/** The broker has closed the connection, or has not answered in time. */
export class NoAnswer extends Error {
  readonly kind: 'closed' | 'silence';

  constructor(kind: 'closed' | 'silence', what: string) {
    super(`${what}: ${kind}`);
    this.kind = kind;
  }
}

export interface WireOptions {
  /** The time after which a missing answer counts as silence. Default: only the test's own time limit applies. */
  readonly patienceMs?: number;
  /** Default: `wire`. */
  readonly clientId?: string;
}

type Arrival = Buffer | NoAnswer['kind'];

/**
 * One connection on which a test names the version of each request, or sends bytes of its own. It never negotiates,
 * retries or reconnects, so the test sees exactly what the broker does. Requests may overlap.
 */
export class WireClient {
  readonly socket: Socket;
  /** Whether the connection has ended. Answers that came before can still be received. */
  closed = false;
  private readonly patienceMs: number | undefined;
  private readonly clientId: string;
  private readonly decoder = new FrameDecoder(FRAME_BYTES_MAX);
  /** The callers that wait for a frame, in the order of their calls. */
  private readonly waiting = new Set<(arrival: Arrival) => void>();
  private correlationId = 0;

  /** `socket` is connected, with or without TLS. */
  constructor(socket: Socket, { patienceMs, clientId = 'wire' }: WireOptions = {}) {
    this.socket = socket;
    this.patienceMs = patienceMs;
    this.clientId = clientId;
    socket.on('data', (chunk: Buffer) => {
      this.decoder.push(chunk);
      this.deliver();
    });
    // A reset is one of the ways in which a broker closes.
    socket.on('error', () => {});
    socket.on('close', () => {
      this.closed = true;
      this.deliver();
    });
  }

  /** Connects to a port of 127.0.0.1, or to an address. `localAddress` is the address that the client comes from. */
  static open(
    to: number | HostAndPort,
    options: WireOptions & { readonly localAddress?: string | undefined } = {},
  ): Promise<WireClient> {
    const { host, port } = typeof to === 'number' ? { host: '127.0.0.1', port: to } : to;
    return WireClient.over(connect({ host, port, localAddress: options.localAddress }), options);
  }

  /** Waits until `socket`, which is still connecting, has its TCP connection. */
  static async over(socket: Socket, options: WireOptions = {}): Promise<WireClient> {
    await once(socket, 'connect');
    return new WireClient(socket.setNoDelay(true), options);
  }

  /** Sends a request and decodes its answer. Rejects with {@link NoAnswer} if none comes. */
  async send<Q extends Message, R extends Message>(
    api: Api<Q, R>,
    version: number,
    body: Input<Q>,
    clientId: string | null = this.clientId,
  ): Promise<Infer<R>> {
    const correlationId = this.write(api, version, body, clientId);
    const frame = await this.next();
    if (typeof frame === 'string') throw new NoAnswer(frame, `${api.request.name} v${version}`);
    if (frame.readInt32BE(0) !== correlationId) throw new Error('the answer belongs to another request');
    return decodeAnswer(api.response, version, frame);
  }

  /** As {@link send}, but returns `undefined` if the broker closes the connection. */
  trySend<Q extends Message, R extends Message>(
    api: Api<Q, R>,
    version: number,
    body: Input<Q>,
  ): Promise<Infer<R> | undefined> {
    return this.send(api, version, body).catch(error => {
      if (error instanceof NoAnswer && error.kind === 'closed') return undefined;
      throw error;
    });
  }

  /** Sends a request without waiting for an answer. Returns its correlation id. */
  write<Q extends Message>(
    { request }: Api<Q>,
    version: number,
    body: Input<Q>,
    clientId: string | null = this.clientId,
  ): number {
    this.writeBytes(requestFrame(request, version, body, ++this.correlationId, clientId));
    return this.correlationId;
  }

  writeBytes(...chunks: Uint8Array[]): void {
    for (const chunk of chunks) this.socket.write(chunk);
  }

  /** Returns the next frame without its length, or `undefined` if the connection closes first. Rejects on silence. */
  async receive(): Promise<Buffer | undefined> {
    const frame = await this.next();
    if (frame === 'silence') throw new NoAnswer(frame, 'the next frame');
    return frame === 'closed' ? undefined : frame;
  }

  /** Waits until the broker has closed the connection. Rejects if an answer comes first. */
  async expectClosed(): Promise<void> {
    const frame = await this.receive();
    if (frame !== undefined) throw new Error(`an answer came: ${frame.subarray(0, 100).toString('hex')}`);
  }

  /** Logs in by PLAIN. Rejects if the broker refuses. */
  async logIn(user: string, password: string): Promise<void> {
    await this.send(SASL_HANDSHAKE, 1, { mechanism: 'PLAIN' });
    const authBytes = new PlainClient(user, password).initialResponse();
    const answer = await this.send(SASL_AUTHENTICATE, 2, { authBytes });
    if (answer.errorCode !== 0) throw new Error(`${user} cannot log in: ${answer.errorMessage}`);
  }

  close(): void {
    this.socket.destroy();
  }

  private next(): Promise<Arrival> {
    return new Promise(resolve => {
      const take = (arrival: Arrival): void => {
        clearTimeout(timer);
        this.waiting.delete(take);
        resolve(arrival);
      };
      const timer = this.patienceMs === undefined ? undefined : setTimeout(take, this.patienceMs, 'silence');
      this.waiting.add(take);
      this.deliver();
    });
  }

  private deliver(): void {
    for (const take of this.waiting) {
      const frame = this.decoder.next();
      if (frame === undefined && !this.closed) return;
      take(frame ?? 'closed');
    }
  }
}

/** Sends one request on a connection of its own. */
export async function sendOnce<Q extends Message, R extends Message>(
  port: number,
  api: Api<Q, R>,
  version: number,
  body: Input<Q>,
): Promise<Infer<R>> {
  const client = await WireClient.open(port);
  return client.send(api, version, body).finally(() => client.close());
}
