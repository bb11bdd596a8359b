import { canonicalPeer } from '../../../common/base/text/ip-address.ts';
import type { ConnectionLimitName } from '../../../common/protocol/connection-limit-names.ts';
import type { MemoryBudget } from '../../../common/runtime/memory-budget.ts';
import { ConnectionMemory } from './connection-memory.ts';

export interface ConnectionLimitOptions {
  /** `max.connections`, or less. */
  readonly maxConnections: number;
  /** Whether the descriptors of the process, and not the key, determine {@link maxConnections}. */
  readonly isLimitedByFiles?: boolean;
  /** `listener.name.<listener>.max.connections`, by the name of the listener. */
  readonly perListener?: ReadonlyMap<string, number>;
  /** `max.connections.per.ip`. */
  readonly maxConnectionsPerIp: number;
  /** `max.connections.per.ip.overrides`, by address. */
  readonly perIpOverrides: ReadonlyMap<string, number>;
  /** The listeners to which other nodes of the cluster connect. Connections of nodes may exceed the limits. */
  readonly nodeListeners?: ReadonlySet<string>;
}

/** The connections that count against one limit. */
export interface ConnectionUse {
  readonly limit: ConnectionLimitName;
  /** Empty for a limit on all listeners. */
  readonly listener: string;
  readonly open: number;
  readonly max: number;
}

/** Counts open connections: the total, and by listener and client address. */
export class ConnectionLimits {
  readonly memory: ConnectionMemory;
  private options: ConnectionLimitOptions;
  private readonly byAddress = new Map<string, number>();
  private readonly byListener = new Map<string, number>();
  private total = 0;

  constructor(options: ConnectionLimitOptions, memory: MemoryBudget) {
    this.memory = new ConnectionMemory(memory, this.byListener);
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

  /** The limit on all listeners, and each lower limit of a listener. */
  get uses(): ConnectionUse[] {
    const { maxConnections, perListener = [] } = this.options;
    const uses: ConnectionUse[] = [
      { limit: this.totalLimit, listener: '', open: this.total, max: maxConnections },
    ];
    for (const [listener, max] of perListener) {
      const open = this.byListener.get(listener);
      if (open !== undefined && max < maxConnections)
        uses.push({ limit: 'max.connections of the listener', listener, open, max });
    }
    return uses;
  }

  private get totalLimit(): ConnectionLimitName {
    return this.options.isLimitedByFiles === true ? 'open files' : 'max.connections';
  }

  /** Whether other nodes of the cluster connect to the listener. */
  isNodeListener(listenerName: string): boolean {
    return this.options.nodeListeners?.has(listenerName) ?? false;
  }

  /** Counts a new connection, or returns the limit that it would exceed. */
  admit(address: string, listenerName: string): 'admitted' | ConnectionLimitName {
    const { maxConnections, perListener, maxConnectionsPerIp, perIpOverrides } = this.options;
    const ofAddress = this.byAddress.get(address) ?? 0;
    const ofListener = this.byListener.get(listenerName) ?? 0;
    const isFull = this.total >= maxConnections;
    // Keys come first, because no idle connection makes room for them.
    if (isFull && this.totalLimit === 'max.connections') return 'max.connections';
    if (ofListener >= (perListener?.get(listenerName) ?? Number.POSITIVE_INFINITY)) {
      return 'max.connections of the listener';
    }
    if (ofAddress >= (perIpOverrides.get(canonicalPeer(address)) ?? maxConnectionsPerIp))
      return 'max.connections.per.ip';
    if (isFull) return 'open files';
    if (!this.memory.hasRoom(listenerName)) return 'memory';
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
