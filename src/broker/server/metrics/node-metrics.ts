import type { Logger } from '../../../common/base/logger.ts';
import { MetricsRegistry } from '../../../common/base/metrics/metrics-registry.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { Authorizer } from '../../access/authorizer.ts';
import type { SocketServer } from '../network/socket-server.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import { connectionMetrics } from './connection-metrics.ts';
import { MetricsListener, type Readiness } from './metrics-listener.ts';
import { processMetrics } from './process-metrics.ts';
import type { RequestMetrics } from './request-metrics.ts';
import { memoryMetrics } from './memory-metrics.ts';

/** The metrics that broker and controller of one process share, and the listener that publishes them. */
export class NodeMetrics {
  readonly registry = new MetricsRegistry();
  private readonly listener: MetricsListener;
  private readonly address: HostAndPort;
  private readonly socketServers: SocketServer[] = [];
  private authorizer: Authorizer | undefined;
  private boundPort: number | undefined;

  /** `requests` receives the requests of the node. `problems` returns the reasons why the node is not ready, if any. */
  constructor(
    runtime: Runtime,
    logger: Logger,
    address: HostAndPort,
    tls: TlsStores,
    requests: RequestMetrics,
    problems: (kind: Readiness) => readonly string[],
  ) {
    this.address = address;
    this.listener = new MetricsListener(runtime, logger.child('metrics'), this.registry, problems);
    this.registry.add(processMetrics(runtime));
    this.registry.add(memoryMetrics(runtime.memory));
    this.registry.add(page => requests.write(page));
    this.registry.add(connectionMetrics(runtime.clock, this.socketServers, tls));
    this.registry.add(page => this.authorizer?.writeMetrics(page) ?? []);
  }

  addSocketServer(server: SocketServer): void {
    this.socketServers.push(server);
  }

  /** Broker and controller of a process have the same authorizer. */
  setAuthorizer(authorizer: Authorizer | undefined): void {
    this.authorizer = authorizer;
  }

  /** Opens the listener, with `metrics.password`. Throws the error of the network. */
  async listen(password: string | undefined): Promise<void> {
    try {
      this.boundPort = await this.listener.listen(this.address, password);
    } catch (error) {
      // The error names the address but not the configuration key.
      throw new Error(`metrics.listener: ${(error as Error).message}`, { cause: error });
    }
  }

  /** The port in use; `undefined` before {@link listen}. */
  get port(): number | undefined {
    return this.boundPort;
  }

  close(): Promise<void> {
    return this.listener.close();
  }
}
