import { beforeEach, describe, expect, test } from 'vitest';
import { LimitedLogger, MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type {
  Socket,
  SocketHandlers,
  TlsPeer,
  TlsSettings,
} from '../../../../../src/common/runtime/runtime.ts';
import { TlsHandshakes } from '../../../../../src/broker/server/network/tls-handshakes.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

let runtime: ManualRuntime;
let logger: MemoryLogger;
let handshakes: TlsHandshakes;
let dropped: number;
let secured: string[];

/** A connection whose client does its part of the handshake when it is told to. */
class Client {
  destroyed = false;
  finish: (peer: TlsPeer) => void = () => {};
  fail: (error: Error) => void = () => {};
  private handlers: SocketHandlers | undefined;

  begin(): this {
    const socket = {
      remoteAddress: '10.0.0.1',
      handshake: () =>
        new Promise<TlsPeer>((resolve, reject) => {
          this.finish = resolve;
          this.fail = reject;
        }),
      setHandlers: (handlers: SocketHandlers) => {
        this.handlers = handlers;
      },
      destroy: () => {
        if (this.destroyed) return;
        this.destroyed = true;
        this.handlers?.onClose(undefined);
      },
    } as Partial<Socket> as Socket;
    const security = {
      settings: () => ({}) as TlsSettings,
      principalOf: (certificate: Buffer | undefined) =>
        certificate === undefined ? 'User:ANONYMOUS' : undefined,
    };
    handshakes.begin(socket, 'SSL', security, {
      secured: principal => secured.push(principal),
      dropped: () => dropped++,
    });
    return this;
  }
}

beforeEach(() => {
  runtime = new ManualRuntime();
  logger = new MemoryLogger();
  handshakes = new TlsHandshakes(runtime.timers, new LimitedLogger(logger, () => runtime.nowMs, 1_000));
  dropped = 0;
  secured = [];
});

const settle = () => new Promise(resolve => setImmediate(resolve));

describe('a TLS handshake', () => {
  test('that is done lets the connection in', async () => {
    const client = new Client().begin();
    client.finish({ certificate: undefined });
    await settle();
    runtime.advance(60_000);
    expect(secured).toEqual(['User:ANONYMOUS']);
    expect([client.destroyed, dropped]).toEqual([false, 0]);
  });

  test('that takes longer than ten seconds ends the connection', () => {
    const client = new Client().begin();
    runtime.advance(9_999);
    expect(client.destroyed).toBe(false);
    runtime.advance(1);
    expect([client.destroyed, dropped]).toEqual([true, 1]);
    expect(logger.entries[0]?.fields.reason).toBe('no handshake within 10000 ms');
  });

  test('that fails ends the connection and is told in the log', async () => {
    const client = new Client().begin();
    client.fail(new Error('no shared cipher'));
    await settle();
    expect([client.destroyed, dropped, secured]).toEqual([true, 1, []]);
    expect(logger.entries[0]?.fields).toMatchObject({ listener: 'SSL', reason: 'no shared cipher' });
    expect(handshakes.failureCount).toBe(1);
  });

  test('of a client that no rule has a name for ends the connection', async () => {
    const client = new Client().begin();
    client.finish({ certificate: Buffer.alloc(1) });
    await settle();
    expect([client.destroyed, dropped, secured]).toEqual([true, 1, []]);
  });

  test('gives way to newer ones when a thousand others are not done', async () => {
    const clients = Array.from({ length: 1_002 }, () => new Client().begin());
    expect(clients.map(({ destroyed }) => destroyed).indexOf(false)).toBe(2);
    expect(dropped).toBe(2);
    clients.at(-1)!.finish({ certificate: undefined });
    await settle();
    expect(secured).toHaveLength(1);
    handshakes.close();
    expect(dropped).toBe(1_001);
  });
});
