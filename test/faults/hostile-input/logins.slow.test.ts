import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import * as tls from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { SASL_HANDSHAKE } from '../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { API_VERSIONS, ApiVersionsRequest } from '../../../src/common/protocol/messages/18-api-versions.ts';
import {
  SASL_AUTHENTICATE,
  SaslAuthenticateRequest,
} from '../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import { framed, requestFrame } from '../../support/wire/frames.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { connectTls, HostileHarness, logIn, securedListeners } from './hostile-harness.ts';

/** Handshakes of TLS and logins by SASL that are not what they should be. */

const FAILURE_DELAY_MS = 20;
/** One failed login of an address is logged in this time. */
const LOG_PERIOD_MS = 10_000;

let harness: HostileHarness;

beforeAll(async () => {
  harness = await HostileHarness.start({
    ...securedListeners(),
    'connection.failed.authentication.delay.ms': String(FAILURE_DELAY_MS),
  });
});

afterAll(async () => {
  await harness?.close();
});

function warnings(message: string): Record<string, unknown>[] {
  return harness.logger.entries
    .filter(entry => entry.level === 'warn' && entry.message === message)
    .map(({ fields }) => fields ?? {});
}

async function open(listener: string): Promise<Socket> {
  const socket = connect({ port: harness.broker.portOf(listener), host: '127.0.0.1', noDelay: true });
  socket.on('error', () => {});
  await once(socket, 'connect');
  return socket;
}

/** The first message of a client that speaks TLS. */
async function clientHello(): Promise<Buffer> {
  let first: Buffer | undefined;
  const recorder = new Duplex({
    read() {},
    write(chunk, _encoding, done) {
      first ??= chunk;
      done();
    },
  });
  const client = tls.connect({ socket: recorder });
  client.on('error', () => {});
  while (first === undefined) await new Promise(resolve => setImmediate(resolve));
  client.destroy();
  return first;
}

/** The socket as a stream that sends each byte by itself. */
function byteByByte(socket: Socket): Duplex {
  const stream = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      for (const byte of chunk) socket.write(Buffer.from([byte]));
      done();
    },
  });
  socket.on('data', chunk => stream.push(chunk)).on('close', () => stream.destroy());
  return stream;
}

describe('a listener with TLS', () => {
  test('serves others while many handshakes stop halfway', async () => {
    const hello = await clientHello();
    const sockets: Socket[] = [];
    await harness.survives(async () => {
      for (let i = 0; i < 100; i++) {
        const socket = await open('SSL');
        // Half a message, and a whole one without the next.
        socket.write(i % 2 === 0 ? hello.subarray(0, hello.length / 2) : hello);
        sockets.push(socket);
      }
      const client = await connectTls(harness.broker.portOf('SSL'));
      expect((await client.send(API_VERSIONS, 0, {})).errorCode).toBe(0);
      client.close();
    });
    for (const socket of sockets) socket.destroy();
  });

  test('takes a handshake that comes byte by byte', async () => {
    const socket = await open('SSL');
    const secured = tls.connect({ socket: byteByByte(socket), rejectUnauthorized: false });
    await once(secured, 'secureConnect');
    const client = new WireClient(secured as unknown as Socket);
    expect((await client.send(API_VERSIONS, 0, {})).errorCode).toBe(0);
    client.close();
    socket.destroy();
  });

  test('closes connections without TLS, and says so in one line', async () => {
    await harness.survives(async () => {
      for (let i = 0; i < 20; i++) {
        const client = await WireClient.open(harness.broker.portOf('SSL'));
        client.writeBytes(requestFrame(ApiVersionsRequest, 0, {}));
        await client.expectClosed();
      }
    });
    const lines = warnings('a TLS connection is closed before its first request');
    expect(lines).toEqual([
      {
        listener: 'SSL',
        address: '127.0.0.1',
        reason: 'the client does not use TLS: is its security.protocol right? (wrong version number)',
      },
    ]);
  });

  test('is unharmed by noise in the place of a handshake, and behind half of one', async () => {
    const hello = await clientHello();
    await harness.survives(async () => {
      for (const size of [0, 1, 5, 6, 50, hello.length]) {
        const socket = await open('SASL_SSL');
        socket.write(Buffer.concat([hello.subarray(0, size), Buffer.alloc(20_000, 0x16)]));
        await once(socket.resume(), 'close');
      }
    });
  });
});

describe.each(['SASL_PLAINTEXT', 'SASL_SSL'])('a login on a listener with %s', listener => {
  const start = (): Promise<WireClient> => {
    const port = harness.broker.portOf(listener);
    return listener === 'SASL_SSL' ? connectTls(port) : WireClient.open(port);
  };

  test.each(['PLAIN', 'SCRAM-SHA-256'])('by %s ends with a token that is too large', async mechanism => {
    await harness.survives(async () => {
      for (const size of [600_000, 100_000_000]) {
        const client = await start();
        await client.send(SASL_HANDSHAKE, 1, { mechanism });
        const token = requestFrame(SaslAuthenticateRequest, 2, { authBytes: Buffer.alloc(600_000, 'a') });
        token.writeInt32BE(size, 0);
        client.writeBytes(token);
        await client.expectClosed();
      }
    }, 8);
  });

  test('fails with a token that is no message of the mechanism', async () => {
    for (const mechanism of ['PLAIN', 'SCRAM-SHA-256']) {
      for (const authBytes of [Buffer.alloc(0), Buffer.alloc(500_000), Buffer.from('n,,n=\ud800,r=')]) {
        const client = await start();
        await client.send(SASL_HANDSHAKE, 1, { mechanism });
        const answer = await client.send(SASL_AUTHENTICATE, 2, { authBytes });
        expect(answer.errorCode).toBe(Errors.SASL_AUTHENTICATION_FAILED);
        await client.expectClosed();
      }
    }
  });

  test('by a mechanism that is not enabled is told those that are', async () => {
    for (const mechanism of ['GSSAPI', 'plain', '', '__proto__', 'x'.repeat(32_767), '\u0000\n']) {
      const client = await start();
      const answer = await client.send(SASL_HANDSHAKE, 1, { mechanism });
      expect(answer).toEqual({
        errorCode: Errors.UNSUPPORTED_SASL_MECHANISM,
        mechanisms: ['PLAIN', 'SCRAM-SHA-256'],
      });
      await client.expectClosed();
    }
  });

  test('that fails many times is answered late, and logged once', async () => {
    const countBefore = warnings('an authentication has failed').length;
    const beginMs = performance.now();
    await harness.survives(async () => {
      const attempts = Array.from({ length: 50 }, async (_, turns) => {
        // A client's first message of TLS takes milliseconds of the loop that the test shares with the broker.
        for (let turn = 0; turn < turns; turn++) await new Promise(resolve => setImmediate(resolve));
        const client = await start();
        const startMs = performance.now();
        expect(await logIn(client, 'a guess')).toBe(Errors.SASL_AUTHENTICATION_FAILED);
        expect(performance.now() - startMs).toBeGreaterThanOrEqual(FAILURE_DELAY_MS - 1);
        // What else the client has to say is not heard.
        client.writeBytes(framed(Buffer.alloc(100)));
        await client.expectClosed();
      });
      await Promise.all(attempts);
    });
    const periods = 1 + Math.ceil((performance.now() - beginMs) / LOG_PERIOD_MS);
    expect(warnings('an authentication has failed').length - countBefore).toBeLessThanOrEqual(periods);
    expect(JSON.stringify(harness.logger.entries)).not.toContain('a guess');
    const client = await start();
    expect(await logIn(client)).toBe(0);
    client.close();
  });
});
