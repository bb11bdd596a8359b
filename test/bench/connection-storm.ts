import { getPriority, setPriority } from 'node:os';
import { connect, createSecureContext, type TLSSocket } from 'node:tls';

/**
 * Opens new TLS connections at a steady rate, whether or not earlier ones are complete, asks each for its API versions
 * once, and closes it. Runs as a process of its own; takes one JSON argument and prints one JSON object.
 */
export interface StormOptions {
  readonly port: number;
  readonly perSecond: number;
  readonly seconds: number;
}

export interface StormResult {
  /** Connections that got their answer. A broker may refuse the others, or take too long. */
  readonly connections: number;
  /** From the first connection to the last answer. */
  readonly seconds: number;
}

/** ApiVersions v0, correlation id 1, null client id. */
const REQUEST = Buffer.from('0000000a0012000000000001ffff', 'hex');
const TICK_MS = 10;
/** A broker that is slower than the rate is measured with this many open connections. */
const OPEN_MAX = 1_000;

async function runStorm({ port, perSecond, seconds }: StormOptions): Promise<StormResult> {
  // It stands for other machines: the broker and the honest client come first on the cores of this one.
  setPriority(Math.min(19, getPriority() + 10));
  const open = new Set<TLSSocket>();
  // Without it each connection makes one with the certificates of all public authorities, which costs more than all else.
  // Like a Java client it offers X25519, whatever the settings of OpenSSL on this machine prefer.
  const secureContext = createSecureContext({ ca: [], ecdhCurve: 'X25519' });
  const startedAt = performance.now();
  const endMs = seconds * 1000;
  let begun = 0;
  let answered = 0;
  const begin = (): void => {
    begun++;
    const socket = connect({ port, host: '127.0.0.1', secureContext, rejectUnauthorized: false });
    open.add(socket);
    socket.once('secureConnect', () => socket.write(REQUEST));
    socket.once('data', () => {
      answered++;
      socket.destroy();
    });
    socket.on('error', () => {});
    socket.once('close', () => open.delete(socket));
  };
  for (;;) {
    const elapsedMs = performance.now() - startedAt;
    if (elapsedMs >= endMs && open.size === 0) break;
    const due = (Math.min(elapsedMs, endMs) / 1000) * perSecond;
    while (elapsedMs < endMs && begun < due && open.size < OPEN_MAX) begin();
    await new Promise(resolve => setTimeout(resolve, TICK_MS));
  }
  return { connections: answered, seconds: (performance.now() - startedAt) / 1000 };
}

process.stdout.write(`${JSON.stringify(await runStorm(JSON.parse(process.argv[2]!) as StormOptions))}\n`);
