import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as net from 'node:net';
import { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import * as tls from 'node:tls';
import { promisify } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, describe, expect, test } from 'vitest';
import { NodeNetwork } from '../../../../../../src/common/runtime/node/network/node-network.ts';
import { ClosedByPeerError } from '../../../../../../src/common/runtime/closed-by-peer.ts';
import type {
  ServerSocket,
  Socket,
  TlsPeer,
  TlsSettings,
} from '../../../../../../src/common/runtime/runtime.ts';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';

const authority = new CertificateAuthority();
const broker = authority.issue({ subject: [['CN', 'broker']], hosts: ['localhost', '127.0.0.1'] });
const client = authority.issue({ subject: [['CN', 'client']] });
const stranger = new CertificateAuthority('Stranger').issue({ subject: [['CN', 'client']] });
const HOUR_MS = 3_600_000;
const names = { subject: [['CN', 'late']], hosts: ['127.0.0.1'] } as const;
const expired = authority.issue({ ...names, notAfter: new Date(Date.now() - HOUR_MS) });
const future = authority.issue({ ...names, notBefore: new Date(Date.now() + HOUR_MS) });
const network = new NodeNetwork();
const servers: ServerSocket[] = [];
const opened: { destroy(): void }[] = [];

afterEach(async () => {
  for (const socket of opened.splice(0)) socket.destroy();
  for (const server of servers.splice(0)) await server.close();
});

function settings(changes: Partial<TlsSettings> = {}): TlsSettings {
  return {
    privateKey: broker.privateKey,
    certificateChain: broker.certificate,
    trustedCertificates: authority.certificate,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    cipherSuites: undefined,
    clientAuthentication: 'none',
    checksServerName: true,
    ...changes,
  };
}

const asClient = { privateKey: client.privateKey, certificateChain: client.certificate };

/** Listens, and gives the port with what the next handshake comes to. */
async function listen(current: () => TlsSettings) {
  const handshakes: Promise<{ socket: Socket; peer: TlsPeer }>[] = [];
  const waiting: ((handshake: Promise<{ socket: Socket; peer: TlsPeer }>) => void)[] = [];
  const options = { host: '127.0.0.1', port: 0, backlog: 5, tls: current };
  const server = await network.listen(options, socket => {
    opened.push(socket);
    const handshake = socket.handshake!().then(peer => ({ socket, peer }));
    handshake.catch(() => {});
    const take = waiting.shift();
    if (take === undefined) handshakes.push(handshake);
    else take(handshake);
  });
  servers.push(server);
  const next = (): Promise<{ socket: Socket; peer: TlsPeer }> =>
    handshakes.shift() ?? new Promise((resolve, reject) => waiting.push(made => made.then(resolve, reject)));
  return { port: server.port, next };
}

function received(socket: Socket, length: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  return new Promise((resolve, reject) => {
    socket.setHandlers({
      onData(chunk) {
        chunks.push(Buffer.from(chunk));
        const all = Buffer.concat(chunks);
        if (all.length >= length) resolve(all);
      },
      onDrain() {},
      onClose: error => reject(error ?? new Error('closed')),
    });
  });
}

async function connect(port: number, tlsSettings: TlsSettings, host = '127.0.0.1'): Promise<Socket> {
  const socket = await network.connect({ host, port, timeoutMs: 5_000, tls: tlsSettings });
  opened.push(socket);
  return socket;
}

describe('a listener with TLS', () => {
  test.each(['TLSv1.2', 'TLSv1.3'] as const)('carries bytes both ways with %s', async version => {
    const { port, next } = await listen(() => settings({ minVersion: version, maxVersion: version }));
    const [{ socket: server }, from] = await Promise.all([next(), connect(port, settings())]);
    const message = Buffer.alloc(3_000_000, 'abcdefg');
    const atServer = received(server, message.length);
    const atClient = received(from, 5);
    from.write([message.subarray(0, 10), message.subarray(10, 1_000_000), message.subarray(1_000_000)]);
    expect((await atServer).equals(message)).toBe(true);
    server.write([Buffer.from('he'), Buffer.from('llo')]);
    expect(String(await atClient)).toBe('hello');
  });

  test('reads bulk data into one buffer, in order, also when the reader pauses at each chunk', async () => {
    const { port, next } = await listen(() => settings());
    const [{ socket: server }, from] = await Promise.all([next(), connect(port, settings())]);
    const message = randomBytes(3_000_000);
    const chunks: Buffer[] = [];
    const memories = new Set<ArrayBufferLike>();
    const closed = new Promise(onClose => {
      const onData = (chunk: Buffer): void => {
        chunks.push(Buffer.from(chunk));
        memories.add(chunk.buffer);
        server.pause();
        setImmediate(() => server.resume());
      };
      server.setHandlers({ onData, onDrain() {}, onClose });
    });
    from.write([message]);
    from.end();
    expect(await closed).toBeUndefined();
    expect(Buffer.concat(chunks).equals(message)).toBe(true);
    // A record has 16 KiB at most: with an allocation for each there would be 184.
    expect(memories.size).toBeLessThan(20);
  });

  test('reads small messages into one buffer too, after the first one', async () => {
    const { port, next } = await listen(() => settings());
    const [{ socket: server }, from] = await Promise.all([next(), connect(port, settings())]);
    const texts: string[] = [];
    const memories = new Set<ArrayBufferLike>();
    const closed = new Promise(onClose => {
      const onData = (chunk: Buffer): void => {
        texts.push(String(chunk));
        memories.add(chunk.buffer);
        if (texts.length < 5) from.write([Buffer.from(String(texts.length))]);
        else from.end();
      };
      server.setHandlers({ onData, onDrain() {}, onClose });
    });
    from.write([Buffer.from('0')]);
    expect(await closed).toBeUndefined();
    expect(texts).toEqual(['0', '1', '2', '3', '4']);
    expect(memories.size).toBe(2);
  });

  test('stops reading when it is paused at the first chunk of bulk data', async () => {
    const { port, next } = await listen(() => settings());
    const [{ socket: server }, from] = await Promise.all([next(), connect(port, settings())]);
    const size = 20_000_000;
    let bytes = 0;
    const onData = (chunk: Buffer): void => {
      if (bytes === 0) server.pause();
      bytes += chunk.length;
    };
    server.setHandlers({ onData, onDrain() {}, onClose() {} });
    from.write([Buffer.alloc(size)]);
    await expect.poll(() => bytes).toBeGreaterThan(0);
    await sleep(300);
    expect(bytes).toBeLessThan(1_000_000);
    server.resume();
    await expect.poll(() => bytes).toBe(size);
  });

  test.each([100, 30_000])(
    'stays open while it is paused, although %i bytes and the end came at once',
    async size => {
      const { port, next } = await listen(() => settings());
      const [{ socket: server }, from] = await Promise.all([next(), connect(port, settings())]);
      let bytes = 0;
      let isClosed = false;
      const onData = (chunk: Buffer): void => {
        if (bytes === 0) server.pause();
        bytes += chunk.length;
      };
      const onClose = (): void => {
        isClosed = true;
      };
      server.setHandlers({ onData, onDrain() {}, onClose });
      from.write([Buffer.alloc(size)]);
      from.end();
      await expect.poll(() => bytes).toBeGreaterThan(0);
      await sleep(200);
      // The reader may have requests without an answer (acks=0) left, which a close would drop.
      expect(isClosed).toBe(false);
      server.resume();
      await expect.poll(() => isClosed).toBe(true);
      expect(bytes).toBe(size);
    },
  );

  test('loses no bytes that come right behind the handshake', async () => {
    const { port, next } = await listen(() => settings());
    const from = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate }, () =>
      from.write('early'),
    );
    opened.push(from);
    const { socket } = await next();
    expect(String(await received(socket, 5))).toBe('early');
  });

  test('keeps nothing of a handshake that the client breaks off', async () => {
    const same = settings();
    const options = { host: '127.0.0.1', port: 0, backlog: 5, tls: () => same };
    const reasons: WeakRef<Error>[] = [];
    const server = await network.listen(options, socket => {
      socket.handshake!().catch(error => {
        if (error instanceof ClosedByPeerError) reasons.push(new WeakRef(error));
      });
    });
    servers.push(server);
    // The first bytes of a ClientHello.
    const from = net.connect(server.port, '127.0.0.1', () => from.write(Buffer.from('1603010200', 'hex')));
    setTimeout(() => from.destroy(), 200);
    await expect.poll(() => reasons.length, { timeout: 10_000 }).toBe(1);
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    // Whoever keeps the handshake keeps its promise, and with it the reason.
    const isKept = (): boolean => {
      collect();
      return reasons[0]!.deref() !== undefined;
    };
    await expect.poll(isKept, { timeout: 10_000 }).toBe(false);
  });

  test('does not hold up the next handshake for as long as the process has stood still', async () => {
    const STALL_MS = 400;
    const events: string[] = [];
    const stallOnce = (): TlsSettings => {
      if (events.push('handshake') > 1) return settings();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
      // Timers fire in the order of their times, however busy the machine is.
      setImmediate(() => setTimeout(() => events.push('half of the stall'), STALL_MS / 2));
      return settings();
    };
    const accepted: Socket[] = [];
    const at = { host: '127.0.0.1', port: 0, backlog: 5, tls: stallOnce };
    const server = await network.listen(at, socket => accepted.push(socket));
    servers.push(server);
    const clients = [1, 2].map(() => net.connect(server.port, '127.0.0.1').on('error', () => {}));
    await Promise.all(clients.map(each => new Promise(resolve => each.write(Buffer.of(22), resolve))));
    await expect.poll(() => accepted.length).toBe(2);
    opened.push(...clients, ...accepted);
    for (const socket of accepted) socket.handshake!().catch(() => {});
    await expect.poll(() => events.length).toBe(3);
    expect(events).toEqual(['handshake', 'handshake', 'half of the stall']);
  });

  test('tells the certificate that a client shows', async () => {
    const { port, next } = await listen(() => settings({ clientAuthentication: 'required' }));
    const [{ peer }] = await Promise.all([next(), connect(port, settings(asClient))]);
    expect(peer.certificate?.equals(derOf(client.certificate))).toBe(true);
  });

  test('lets clients without a certificate in where one is only requested', async () => {
    const { port, next } = await listen(() => settings({ clientAuthentication: 'requested' }));
    const anonymous = settings({ privateKey: undefined, certificateChain: undefined });
    const [{ peer }] = await Promise.all([next(), connect(port, anonymous)]);
    expect(peer.certificate).toBeUndefined();
  });

  describe.each(['requested', 'required'] as const)('where a certificate is %s', clientAuthentication => {
    test.each([
      [
        'of another authority',
        stranger,
        /UNABLE_TO_GET_ISSUER_CERT_LOCALLY\): CN=client comes from the authority CN=Stranger, .* to ssl\.truststore\.location/,
      ],
      [
        'that has expired',
        expired,
        /CERT_HAS_EXPIRED\): the certificate of CN=late has expired on .*\. Renew/,
      ],
      ['that is not valid yet', future, /CERT_NOT_YET_VALID\): .* is not valid before .*\. Check the clocks/],
    ])('refuses one %s, and says what to do', async (_which, issued, reason) => {
      const { port, next } = await listen(() => settings({ clientAuthentication }));
      const own = { privateKey: issued.privateKey, certificateChain: issued.certificate };
      connect(port, settings(own)).catch(() => {});
      await expect(next()).rejects.toThrow(reason);
    });

    describe.each([
      ['TLSv1.2', 'ECDHE-ECDSA-AES128-GCM-SHA256'],
      ['TLSv1.3', 'TLS_AES_128_GCM_SHA256'],
      ['TLSv1.3', 'TLS_AES_256_GCM_SHA384'],
      ['TLSv1.3', 'TLS_CHACHA20_POLY1305_SHA256'],
    ] as const)('with %s and %s', (maxVersion, ciphers) => {
      test.each([
        ['unknown ca', stranger],
        ['certificate expired', expired],
        ['bad certificate', future],
      ])(
        'sends the alert "%s", and no session ticket',
        async (alert, { privateKey: key, certificate: cert }) => {
          const { port, next } = await listen(() => settings({ clientAuthentication }));
          const from = tls.connect({
            host: '127.0.0.1',
            port,
            ca: authority.certificate,
            key,
            cert,
            maxVersion,
            ciphers,
          });
          opened.push(from);
          const sessions: Buffer[] = [];
          from.on('session', session => sessions.push(session)).resume();
          from.write('a request');
          const error = await new Promise(resolve => from.on('error', resolve).on('close', resolve));
          expect(String(error)).toContain(`alert ${alert}`);
          expect(sessions).toEqual([]);
          from.destroy();
          await expect(next()).rejects.toThrow(/is not trusted/);
        },
      );
    });
  });

  test('refuses versions of TLS before 1.2', async () => {
    const { port, next } = await listen(() => settings());
    const old = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' } as const;
    const from = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate, ...old });
    from.on('error', () => {});
    opened.push(from);
    await expect(next()).rejects.toThrow(/unsupported protocol/);
  });

  test('refuses clients without a certificate where one is required', async () => {
    const { port, next } = await listen(() => settings({ clientAuthentication: 'required' }));
    connect(port, settings({ privateKey: undefined, certificateChain: undefined })).catch(() => {});
    await expect(next()).rejects.toThrow(/peer did not return a certificate/);
  });

  describe.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'with %s, if the client answers within the same turn',
    maxVersion => {
      /** The client runs in another process while this event loop stands still, right after the server's first write. */
      async function endOf(own: object): Promise<string> {
        const { port, next } = await listen(() => {
          process.nextTick(() =>
            process.nextTick(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300)),
          );
          return settings({ clientAuthentication: 'required' });
        });
        const options = { host: '127.0.0.1', port, rejectUnauthorized: false, maxVersion, ...own };
        const script = `const socket = tls.connect(${JSON.stringify(options)});
        socket.on('error', error => console.log(error.message)).resume();`;
        const [{ stdout }] = await Promise.all([
          promisify(execFile)(process.execPath, ['-e', script]),
          expect(next()).rejects.toThrow(/did not return a certificate|is not trusted/),
        ]);
        return stdout;
      }

      test('sends an alert to a client without a certificate', async () => {
        expect(await endOf({})).toMatch(/alert (certificate required|handshake failure)/);
      });

      test('sends an alert to a client of another authority', async () => {
        expect(await endOf({ key: stranger.privateKey, cert: stranger.certificate })).toContain(
          'alert unknown ca',
        );
      });
    },
  );

  test("sends OpenSSL's own alert, also for a message that comes within the turn of its first answer", async () => {
    let late = (): unknown => undefined;
    const { port, next } = await listen(() => {
      late();
      return settings({ maxVersion: 'TLSv1.2' });
    });
    const hello = await new Promise<Buffer>(write => {
      opened.push(tls.connect({ socket: new Duplex({ read() {}, write }) }).on('error', () => {}));
    });
    // A Finished where the key exchange must come. The server reads it before it has completed its write.
    const raw = net.connect(port, '127.0.0.1');
    raw.write(hello);
    late = () => raw.write(Buffer.from('160303000414000000', 'hex'));
    const chunks: Buffer[] = [];
    raw.on('data', (chunk: Buffer) => chunks.push(chunk));
    await Promise.all([once(raw, 'close'), expect(next()).rejects.toThrow(/unexpected message/)]);
    expect(Buffer.concat(chunks).subarray(-7).toString('hex')).toBe('1503030002020a');
  });

  test('says that a client spoke no TLS', async () => {
    const { port, next } = await listen(() => settings());
    const plain = net.connect(port, '127.0.0.1', () => plain.write(Buffer.alloc(40)));
    opened.push(plain);
    await expect(next()).rejects.toThrow(/wrong version number|packet length/);
  });

  test('notices a client that leaves before the handshake, or in the middle of it', async () => {
    const { port, next } = await listen(() => settings());
    const silent = net.connect(port, '127.0.0.1', () => silent.end());
    await expect(next()).rejects.toThrow(/closed the connection/);
    const halfway = net.connect(port, '127.0.0.1', () => halfway.end(Buffer.from([22, 3, 1, 2, 0, 1])));
    opened.push(halfway);
    await expect(next()).rejects.toThrow(/closed the connection/);
  });

  test('uses new settings for new connections and keeps those that are open', async () => {
    const renewed = authority.issue({ subject: [['CN', 'renewed']], hosts: ['127.0.0.1'] });
    let current = settings();
    const { port, next } = await listen(() => current);
    const [{ socket }, old] = await Promise.all([next(), connect(port, settings())]);
    current = settings({ privateKey: renewed.privateKey, certificateChain: renewed.certificate });
    const later = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate });
    opened.push(later);
    await next();
    expect(later.getPeerCertificate().subject.CN).toBe('renewed');
    const arriving = received(socket, 5);
    old.write([Buffer.from('still')]);
    expect(String(await arriving)).toBe('still');
  });

  test('does not renegotiate', async () => {
    const { port, next } = await listen(() => settings({ maxVersion: 'TLSv1.2' }));
    const from = tls.connect({ host: '127.0.0.1', port, ca: authority.certificate });
    opened.push(from);
    await Promise.all([next(), new Promise(resolve => from.once('secureConnect', resolve))]);
    const outcome = await new Promise<unknown>(resolve => {
      from.on('error', resolve);
      from.on('close', () => resolve(new Error('closed')));
      from.renegotiate({}, resolve);
    });
    expect(outcome).toBeInstanceOf(Error);
  });
});

describe('a connection with TLS', () => {
  test('is refused by a listener whose certificate is for another host', async () => {
    const elsewhere = authority.issue({ subject: [['CN', 'x']], hosts: ['elsewhere.example'] });
    const own = { privateKey: elsewhere.privateKey, certificateChain: elsewhere.certificate };
    const { port } = await listen(() => settings(own));
    await expect(connect(port, settings())).rejects.toThrow(/does not match certificate's altnames/);
    await connect(port, settings({ checksServerName: false }));
    const options = { host: '127.0.0.1', port, timeoutMs: 5_000, tls: settings() };
    opened.push(await network.connect({ ...options, serverName: 'elsewhere.example' }));
  });

  test('does not trust a listener of another authority', async () => {
    const { port } = await listen(() => settings());
    const trustedCertificates = new CertificateAuthority('Other').certificate;
    await expect(connect(port, settings({ trustedCertificates }))).rejects.toThrow(
      /CN=broker comes from the authority CN=Test Authority, which is not in the trust store/,
    );
  });

  test.each([
    ['has expired', expired, /CN=late has expired/],
    ['is not valid yet', future, /CN=late is not valid before/],
  ])('does not trust a listener whose certificate %s', async (_which, issued, reason) => {
    const own = { privateKey: issued.privateKey, certificateChain: issued.certificate };
    const { port } = await listen(() => settings(own));
    await expect(connect(port, settings())).rejects.toThrow(reason);
  });

  test('gives up when the handshake takes too long', async () => {
    const silent = net.createServer(socket => opened.push(socket));
    await new Promise<void>(resolve => silent.listen(0, '127.0.0.1', resolve));
    const { port } = silent.address() as net.AddressInfo;
    const connecting = network.connect({ host: '127.0.0.1', port, timeoutMs: 50, tls: settings() });
    await expect(connecting).rejects.toThrow(/ETIMEDOUT/);
    silent.close();
  });
});

function derOf(pem: string): Buffer {
  return Buffer.from(pem.replace(/-----[^-]+-----/g, ''), 'base64');
}
