import type { Logger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { type EndPoint, formatEndPoint } from '../../../common/config/listeners.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { RequestRouter } from '../network/request-router.ts';
import { SaslListener } from '../network/sasl-listener.ts';
import type { SocketServer } from '../network/socket-server.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import { registeredListener } from '../../quorum/node-endpoints.ts';

export interface BrokerListenersParts {
  readonly socketServer: SocketServer;
  readonly router: RequestRouter<BrokerServices>;
  readonly tls: TlsStores;
  readonly services: BrokerServices;
  /** The configuration from the broker's properties file. */
  readonly staticConfig: KafkaConfig;
}

/**
 * Opens the listeners of a broker, and opens and closes them when `listeners` changes while it runs. As in Apache
 * Kafka, listeners are compared by name: a new address of an open listener, and the advertised addresses, change at its
 * next start.
 */
export class BrokerListeners {
  private readonly ports: Map<string, number>;
  private readonly logger: Logger;
  private readonly parts: BrokerListenersParts;
  /** By listener name. */
  private readonly opened = new Map<string, EndPoint>();
  private advertisedAtStart: readonly EndPoint[] = [];
  /** Settles when all changes so far are made. They are made in sequence. `undefined` before the start. */
  private changes: Promise<void> | undefined;
  private isClosed = false;

  /** Keeps the ports in use in `ports`, by listener name. */
  constructor(logger: Logger, ports: Map<string, number>, parts: BrokerListenersParts) {
    this.ports = ports;
    this.logger = logger.child('network');
    this.parts = parts;
  }

  /** The listeners for the registration of the broker. The inter-broker listener is first: it names the broker's host. */
  get advertised() {
    const { interBrokerListenerName } = this.parts.staticConfig;
    const rank = ({ listenerName }: EndPoint): number => Number(listenerName !== interBrokerListenerName);
    return this.advertisedAtStart
      .toSorted((a, b) => rank(a) - rank(b))
      .map(endPoint => registeredListener(endPoint, this.ports));
  }

  /** Binds the listeners. Rejects if one that the broker's file names cannot be opened. */
  start(): Promise<void> {
    const started = this.openFirst();
    this.changes = started.catch(() => {
      // The caller gets the error, and stops the broker.
    });
    return started;
  }

  private async openFirst(): Promise<void> {
    const { staticConfig, services, tls } = this.parts;
    const { config } = services;
    for (const endPoint of staticConfig.brokerListeners) {
      if (!hasListener(config, endPoint)) tls.remove(endPoint.listenerName);
    }
    for (const endPoint of config.brokerListeners) {
      // A stored value must not prevent the start: it can be changed only through a running broker.
      await (hasListener(staticConfig, endPoint) ? this.open(endPoint) : this.tryToOpen(endPoint));
    }
    this.advertisedAtStart = config.advertisedListeners.filter(each => this.opened.has(each.listenerName));
  }

  /** Follows the current configuration in the background. A listener that could not be opened is tried again. */
  onConfigChanged(): void {
    this.changes = this.changes?.then(() => this.reconcile());
  }

  /** Makes no more changes. Resolves when the one in progress is made. The socket server closes the listeners. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.changes;
  }

  private async reconcile(): Promise<void> {
    if (this.isClosed) return;
    const { services, socketServer, tls } = this.parts;
    const { config } = services;
    for (const [name, endPoint] of this.opened) {
      if (hasListener(config, endPoint)) continue;
      this.opened.delete(name);
      this.ports.delete(name);
      tls.remove(name);
      await socketServer.closeListener(name);
    }
    for (const endPoint of config.brokerListeners) {
      if (!this.opened.has(endPoint.listenerName)) await this.tryToOpen(endPoint);
    }
  }

  private async tryToOpen(endPoint: EndPoint): Promise<void> {
    try {
      await this.open(endPoint);
    } catch (error) {
      this.parts.tls.remove(endPoint.listenerName);
      this.logger.error("a listener cannot be opened: correct it with 'odradek config set broker'", {
        listener: formatEndPoint(endPoint),
        reason: error instanceof Error ? error.message : String(error),
      });
    }
  }

  private async open(endPoint: EndPoint): Promise<void> {
    const { services, socketServer, router, tls: stores } = this.parts;
    const { listenerName, host, port, securityProtocol } = endPoint;
    const tls = securityProtocol.endsWith('SSL')
      ? await stores.open(services.config, listenerName)
      : undefined;
    const sasl = SaslListener.of(endPoint, services);
    const logins = services.modules?.loginsAt(listenerName);
    const endpoint = { listenerName, kind: 'broker' as const, host, port, sasl, tls, logins };
    this.ports.set(listenerName, await socketServer.listen(endpoint, router));
    this.opened.set(listenerName, endPoint);
  }
}

function hasListener(
  { brokerListeners }: KafkaConfig,
  { listenerName, securityProtocol }: EndPoint,
): boolean {
  return brokerListeners.some(
    each => each.listenerName === listenerName && each.securityProtocol === securityProtocol,
  );
}
