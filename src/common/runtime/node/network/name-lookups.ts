import dns, { ADDRCONFIG } from 'node:dns';
import { isIP } from 'node:net';
import { ExpiringMap } from '../../expiring-map.ts';
import type { Clock, Timers } from '../../runtime.ts';
import { within } from '../../waits.ts';
import { NodeClock, NodeTimers } from '../node-clock.ts';

/** A look-up that takes longer than this is slow. */
export const SLOW_MS = 500;
/** The longest wait for a look-up. The C library needs 10 s to give up on one name server, and asks at most three. */
export const LOOKUP_MAX_MS = 30_000;
/** Addresses count as current for this long, as in Java. */
export const CURRENT_MS = 30_000;
/** The last addresses of a name stand in for this long while no name server answers (RFC 8767). */
export const KEPT_MS = 24 * 3_600_000;
const NAMES_MAX = 4096;

/** The addresses of a name, each once and in the system's order. */
export interface Addresses {
  readonly addresses: readonly string[];
  /** Set if the addresses are old, and stand in for a look-up that has failed or has not ended. */
  readonly isOld?: boolean;
}

/** The outcome of the last look-up of a name. */
interface Known {
  readonly wasSlow: boolean;
  /** The last addresses that a look-up has returned, and the time of that on the monotonic clock. */
  readonly found: { readonly addresses: readonly string[]; readonly atMs: number } | undefined;
}

/**
 * Looks up names with the system's resolver. While that is quick, nothing is cached, so a changed address counts at
 * once.
 *
 * A look-up cannot be cancelled, and holds one of libuv's file threads. libuv gives at most half of them to look-ups,
 * and queues the rest. These rules keep a name that hangs from delaying other names, and the name server's absence from
 * ending a node's links:
 *
 * - All callers share the look-up of a name that is under way.
 * - Names whose last look-up was slow take turns on one thread, and their addresses are reused while they are current.
 * - The last addresses of a name stand in if its look-up is slow or fails, unless the name is said not to exist.
 */
export class NameLookups {
  private readonly clock: Clock;
  private readonly timers: Timers;
  private readonly resolve: (host: string) => Promise<readonly string[]>;
  private readonly known: ExpiringMap<Known>;
  private readonly pending = new Map<string, { result: Promise<readonly string[]>; sinceMs: number }>();
  /** Resolves when the last look-up of a slow name has ended. */
  private slowLane: Promise<unknown> = Promise.resolve();

  constructor(
    { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
    resolve: (host: string) => Promise<readonly string[]>,
  ) {
    this.clock = clock;
    this.timers = timers;
    this.resolve = resolve;
    this.known = new ExpiringMap(clock, NAMES_MAX);
  }

  /** Rejects with the code ENOTFOUND if the name does not exist, and else with one that begins with `EAI_`. */
  async addressesOf(host: string): Promise<Addresses> {
    if (isIP(host) !== 0) return { addresses: [host] };
    const nowMs = this.clock.monotonicMs();
    const { found: last, wasSlow = false } = this.known.get(host) ?? {};
    const ageMs = nowMs - (last?.atMs ?? Number.NEGATIVE_INFINITY);
    const standIn = last && ageMs < KEPT_MS && { addresses: last.addresses, isOld: ageMs >= CURRENT_MS };
    if (standIn && wasSlow && !standIn.isOld) return standIn;
    const { result, sinceMs } = this.pending.get(host) ?? this.begin(host, wasSlow);
    const limitMs = standIn ? Math.max(0, sinceMs + SLOW_MS - nowMs) : LOOKUP_MAX_MS;
    try {
      const addresses = await within(this.timers, limitMs, result);
      if (addresses !== undefined) return { addresses };
      throw Object.assign(new Error(`EAI_AGAIN after ${limitMs} ms`), { code: 'EAI_AGAIN' });
    } catch (error) {
      if (standIn && !isUnknownName(error)) return standIn;
      throw explained(host, error as NodeJS.ErrnoException);
    }
  }

  private begin(host: string, isSlow: boolean) {
    const result = isSlow ? this.slowLane.then(() => this.run(host)) : this.run(host);
    const ended = result.catch(() => {}).then(() => this.pending.delete(host));
    if (isSlow) this.slowLane = ended;
    const lookup = { result, sinceMs: this.clock.monotonicMs() };
    this.pending.set(host, lookup);
    return lookup;
  }

  private async run(host: string): Promise<readonly string[]> {
    const begunMs = this.clock.monotonicMs();
    let found = this.known.get(host)?.found;
    try {
      found = { addresses: [...new Set(await this.resolve(host))], atMs: this.clock.monotonicMs() };
      return found.addresses;
    } catch (error) {
      if (isUnknownName(error)) found = undefined;
      throw error;
    } finally {
      this.known.set(host, { found, wasSlow: this.clock.monotonicMs() - begunMs >= SLOW_MS }, KEPT_MS);
    }
  }
}

function isUnknownName(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOTFOUND';
}

function explained(host: string, error: NodeJS.ErrnoException): Error {
  const { code, message } = error;
  // The resolver also fails for causes of its own, such as a lack of file descriptors.
  if (code !== 'ENOTFOUND' && code !== 'EAI_AGAIN') return error;
  const cause = code === 'ENOTFOUND' ? 'the name is not known' : 'no name server gives an answer';
  const failure = new Error(`the look-up of ${host} has failed, because ${cause} (${message})`);
  return Object.assign(failure, { code, syscall: 'getaddrinfo' });
}

async function resolveBySystem(host: string): Promise<string[]> {
  // As in Node's own connections, a family in which this machine has no address is left out.
  const hints = process.platform === 'win32' ? 0 : ADDRCONFIG;
  return (await dns.promises.lookup(host, { all: true, hints })).map(({ address }) => address);
}

/** The look-ups of all connections that this thread opens. */
export const nameLookups = new NameLookups(
  { clock: new NodeClock(), timers: new NodeTimers() },
  resolveBySystem,
);
