import type { Logger } from '../../../common/base/logger.ts';
import { type EndPoint, formatEndPoint } from '../../../common/config/listeners.ts';
import type { Runtime, ServerSocket } from '../../../common/runtime/runtime.ts';
import { Scheduler } from '../../../common/runtime/scheduler.ts';
import type { SocketServer } from './socket-server.ts';

/** The retry interval for a port that another process holds. */
const RETRY_MS = 1_000;

/**
 * The ports of `bootstrap.listeners`, which all brokers of a machine may have in common. They are open only while the
 * broker serves, so that each connection meets one that answers. Where a port cannot be shared (outside Linux), one
 * broker has it, and when that one ends, another takes it over.
 */
export class BootstrapListeners {
  private readonly scheduler: Scheduler;
  private readonly logger: Logger;
  private readonly socketServer: Pick<SocketServer, 'listenToo'>;
  private readonly servers: ServerSocket[] = [];

  constructor(runtime: Runtime, logger: Logger, socketServer: Pick<SocketServer, 'listenToo'>) {
    this.scheduler = new Scheduler(runtime.timers);
    this.logger = logger.child('network');
    this.socketServer = socketServer;
  }

  /** Resolves when each port is open, or found to be held by another process. Throws the error of the network. */
  async open(endPoints: readonly EndPoint[]): Promise<void> {
    for (const endPoint of endPoints) await this.openOne(endPoint, true);
  }

  /** Resolves when no more connections are accepted. Open connections are still served. */
  async close(): Promise<void> {
    this.scheduler.shutdown();
    await Promise.all(this.servers.splice(0).map(server => server.close()));
  }

  private async openOne(endPoint: EndPoint, isFirst: boolean): Promise<void> {
    if (this.scheduler.isStopped) return;
    const address = formatEndPoint(endPoint);
    let server: ServerSocket;
    try {
      server = await this.socketServer.listenToo(endPoint.listenerName, endPoint);
    } catch (error) {
      if ((error as { code?: string }).code !== 'EADDRINUSE') throw error;
      if (isFirst) {
        this.logger.info(
          'another process has a port for bootstrapping, which this one takes when it is free',
          {
            address,
          },
        );
      }
      this.retryLater(endPoint);
      return;
    }
    if (this.scheduler.isStopped) {
      await server.close();
      return;
    }
    this.servers.push(server);
    this.logger.info('listening for clients that bootstrap', { address });
  }

  private retryLater(endPoint: EndPoint): void {
    this.scheduler.after(RETRY_MS, () => {
      this.openOne(endPoint, false).catch(error => {
        this.logger.warn('a port for bootstrapping cannot be opened', { error: (error as Error).message });
      });
    });
  }
}
