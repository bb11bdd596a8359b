import { candidatesOf } from '../../common/client/connection/name-addresses.ts';
import type { HostAndPort } from '../../common/config/listeners.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';

/** The shortest time between two look-ups of a name. */
const REFRESH_MS = 1_000;

interface Server {
  readonly configured: HostAndPort;
  candidates: readonly HostAndPort[];
  /** The number of candidates that have been handed out. */
  turn: number;
  /** When the next look-up is due, monotonic, ms. Infinite during a look-up. */
  dueMs: number;
}

/**
 * The nodes behind `controller.quorum.bootstrap.servers`. One name may have the addresses of all controllers, so each
 * address is a candidate. Names are looked up in the background, and only while a node looks for the quorum.
 */
export class BootstrapServers {
  private readonly runtime: Runtime;
  private readonly servers: readonly Server[];

  constructor(runtime: Runtime, configured: readonly HostAndPort[]) {
    this.runtime = runtime;
    this.servers = configured.map(each => ({ configured: each, candidates: [each], turn: 0, dueMs: 0 }));
  }

  /** The candidates of all servers, in a steady order. */
  all(): HostAndPort[] {
    return this.servers.flatMap(server => this.candidatesOf(server));
  }

  /** Returns the candidates of the server at `index`, one after the other. */
  next(index: number): HostAndPort | undefined {
    const server = this.servers[index];
    if (server === undefined) return undefined;
    const candidates = this.candidatesOf(server);
    return candidates[server.turn++ % candidates.length];
  }

  private candidatesOf(server: Server): readonly HostAndPort[] {
    const { clock, network } = this.runtime;
    if (network.lookUp !== undefined && clock.monotonicMs() >= server.dueMs) {
      server.dueMs = Number.POSITIVE_INFINITY;
      void candidatesOf(network, server.configured).then(candidates => {
        server.candidates = candidates;
        server.dueMs = clock.monotonicMs() + REFRESH_MS;
      });
    }
    return server.candidates;
  }
}
