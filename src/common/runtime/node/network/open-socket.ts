import * as net from 'node:net';
import { isConnectionRefused } from '../../connection-refused.ts';
import type { ConnectOptions } from '../../runtime.ts';
import { clearTimeout, setTimeout, type Timeout } from '../real-time.ts';
import { keepAliveMs } from './keep-alive.ts';
import { type NameLookups, nameLookups } from './name-lookups.ts';

/** An address is tried this long after the one before it, unless that one fails sooner (RFC 8305, section 5). */
const HEAD_START_MS = 250;

export interface OpenOptions extends Omit<ConnectOptions, 'tls' | 'serverName'> {
  readonly onread?: net.OnReadOpts | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Opens a TCP connection with keep-alive. Every outgoing connection begins here, also those of TLS and HTTP. See
 * `Network.connect` for the rules.
 */
export async function openSocket(
  options: OpenOptions,
  names: NameLookups = nameLookups,
): Promise<net.Socket> {
  const { host, skipped = [], progress, signal } = options;
  const isName = net.isIP(host) === 0;
  if (isName) progress?.onLookUp();
  const { addresses, isOld } = await names.addressesOf(host || 'localhost');
  signal?.throwIfAborted();
  if (isName) progress?.onLookedUp();
  const untried = addresses.filter(each => !skipped.includes(each));
  try {
    const { socket, address } = await race(alternating(untried.length > 0 ? untried : addresses), options);
    progress?.onConnected?.(address, addresses);
    return socket;
  } catch (error) {
    const isPartial = isOld || (untried.length > 0 && untried.length < addresses.length);
    if (!isPartial) throw error;
    // The peer may run at another address, so this failure is no refusal.
    const { message } = error as Error;
    throw isOld
      ? failure(
          'EAI_AGAIN',
          `the look-up of ${host} gets no answer (EAI_AGAIN), and its last addresses fail: ${message}`,
        )
      : failure('EHOSTUNREACH', `the other addresses of ${host} fail too: ${message}`);
  }
}

/** The error of a connection that has not opened, or has not finished its TLS handshake, in time. */
export function timeoutOf({ host, port, timeoutMs }: OpenOptions): Error {
  return failure('ETIMEDOUT', `ETIMEDOUT: no connection to ${host}:${port} within ${timeoutMs} ms`);
}

function failure(code: string | undefined, message: string): Error {
  return Object.assign(new Error(message), { code });
}

/** Alternates between the two families, so that a family without a route delays the other only once. */
function alternating(addresses: readonly string[]): string[] {
  const first = addresses.filter(each => net.isIP(each) === net.isIP(addresses[0]!));
  const second = addresses.filter(each => !first.includes(each));
  return addresses.flatMap((_, index) => [first[index] ?? [], second[index] ?? []].flat());
}

/**
 * Resolves with the first connection that opens. Node's own choice among addresses ends each attempt when it begins the
 * next, and so never reaches a peer that is more than 250 ms away. Here all attempts go on until the timeout.
 */
function race(addresses: readonly string[], options: OpenOptions) {
  const { port, timeoutMs, onread, signal } = options;
  const attempts = new Set<net.Socket>();
  const errors: Error[] = [];
  let begun = 0;
  let headStart: Timeout | undefined;
  return new Promise<{ socket: net.Socket; address: string }>((resolve, reject) => {
    const end = (): void => {
      clearTimeout(limit);
      clearTimeout(headStart);
      signal?.removeEventListener('abort', onAbort);
      for (const socket of attempts) socket.destroy();
    };
    const fail = (error: unknown): void => {
      end();
      reject(error);
    };
    const onAbort = (): void => fail(signal!.reason);
    const limit = setTimeout(() => fail(joined([timeoutOf(options), ...errors])), timeoutMs);
    signal?.addEventListener('abort', onAbort);
    const tryNext = (): void => {
      clearTimeout(headStart);
      const address = addresses[begun++];
      if (address === undefined) return;
      const socket = net.connect({ host: address, port, noDelay: true, ...(onread && { onread }) });
      attempts.add(socket);
      if (begun < addresses.length) headStart = setTimeout(tryNext, HEAD_START_MS);
      const onError = (error: Error): void => {
        if (errors.push(error) === addresses.length) fail(joined(errors));
        else tryNext();
      };
      socket.once('error', onError);
      socket.once('connect', () => {
        attempts.delete(socket.off('error', onError));
        end();
        resolve({ socket: socket.setKeepAlive(true, keepAliveMs()), address });
      });
    };
    try {
      tryNext();
    } catch (error) {
      // The port is out of range.
      fail(error);
    }
  });
}

/** One error for all addresses. It is a refusal only if each of them has refused. */
function joined(errors: readonly NodeJS.ErrnoException[]): Error {
  const decisive = errors.find(each => !isConnectionRefused(each)) ?? errors[0]!;
  return Object.assign(decisive, { message: errors.map(({ message }) => message).join(', ') });
}
