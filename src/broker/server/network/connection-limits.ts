import { canonicalPeer } from '../../../common/base/text/ip-address.ts';

export interface ConnectionLimitOptions {
  /** `max.connections`. */
  readonly maxConnections: number;
  /** `listener.name.<listener>.max.connections`, by the name of the listener. */
  readonly perListener?: ReadonlyMap<string, number>;
  /** `max.connections.per.ip`. */
  readonly maxConnectionsPerIp: number;
  /** `max.connections.per.ip.overrides`, by address. */
  readonly perIpOverrides: ReadonlyMap<string, number>;
  /** The listeners to which other nodes of the cluster connect. Connections of nodes may exceed the limits. */
  readonly nodeListeners?: ReadonlySet<string>;
}

/** The limit that a connection would exceed. */
export type ExceededLimit = 'max.connections' | 'max.connections of the listener' | 'max.connections.per.ip';

/** Counts open connections: the total, and by listener and client address. */
export class ConnectionLimits {
  private options: ConnectionLimitOptions;
  private readonly byAddress = new Map<string, number>();
  private readonly byListener = new Map<string, number>();
  private total = 0;

  constructor(options: ConnectionLimitOptions) {
    this.options = options;
  }

  /** Sets new limits. Open connections stay open. */
  set limits(options: ConnectionLimitOptions) {
    this.options = options;
  }

  /** The number of open connections. */
  get count(): number {
    return this.total;
  }

  /** Whether more than `max.connections` are open, because nodes of the cluster connected to a full broker. */
  get isExceeded(): boolean {
    return this.total > this.options.maxConnections;
  }

  /** Whether other nodes of the cluster connect to the listener. */
  isNodeListener(listenerName: string): boolean {
    return this.options.nodeListeners?.has(listenerName) ?? false;
  }

  /** Counts a new connection, or returns the limit that it would exceed. */
  admit(address: string, listenerName: string): 'admitted' | ExceededLimit {
    const { maxConnections, perListener, maxConnectionsPerIp, perIpOverrides } = this.options;
    const ofAddress = this.byAddress.get(address) ?? 0;
    const ofListener = this.byListener.get(listenerName) ?? 0;
    if (this.total >= maxConnections) return 'max.connections';
    if (ofListener >= (perListener?.get(listenerName) ?? maxConnections)) {
      return 'max.connections of the listener';
    }
    if (ofAddress >= (perIpOverrides.get(canonicalPeer(address)) ?? maxConnectionsPerIp))
      return 'max.connections.per.ip';
    this.add(address, listenerName);
    return 'admitted';
  }

  /** Counts a new connection regardless of the limits. */
  add(address: string, listenerName: string): void {
    this.total++;
    this.byAddress.set(address, (this.byAddress.get(address) ?? 0) + 1);
    this.byListener.set(listenerName, (this.byListener.get(listenerName) ?? 0) + 1);
  }

  /** Removes a closed connection from the counts. */
  release(address: string, listenerName: string): void {
    this.total--;
    const ofAddress = (this.byAddress.get(address) ?? 0) - 1;
    if (ofAddress > 0) this.byAddress.set(address, ofAddress);
    else this.byAddress.delete(address);
    this.byListener.set(listenerName, (this.byListener.get(listenerName) ?? 0) - 1);
  }
}
