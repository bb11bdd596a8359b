import type { MemoryBudget } from '../../../common/runtime/memory-budget.ts';

/** A connection with a small request that waits, as measured. */
const PLAIN_BYTES = 11_000;
const TLS_BYTES = 52_000;
/** Node enlarges the buffers of a TLS connection for its first large message, and keeps them. */
const TLS_BUFFER_BYTES = 64 * 1024;
/** Each listener may have this part of the total, so that a flood on one listener does not close the others. */
const LISTENER_FLOOR = 0.02;

/** Counts the connections of one socket server against the node's memory. */
export class ConnectionMemory {
  private readonly memory: MemoryBudget;
  private readonly counts: ReadonlyMap<string, number>;
  private readonly tlsListeners = new Set<string>();
  private readonly withBuffers = new Set<object>();

  /** `counts` always has the number of connections of each listener. */
  constructor(memory: MemoryBudget, counts: ReadonlyMap<string, number>) {
    this.memory = memory;
    this.counts = counts;
    const ofOtherServers = memory.connections.usedBytes;
    memory.connections.usedBytes = () => {
      let bytes = ofOtherServers() + this.withBuffers.size * TLS_BUFFER_BYTES;
      for (const listenerName of counts.keys()) bytes += this.bytesOf(listenerName);
      return bytes;
    };
  }

  addListener(listenerName: string, hasTls: boolean): void {
    if (hasTls) this.tlsListeners.add(listenerName);
    else this.tlsListeners.delete(listenerName);
  }

  hasRoom(listenerName: string): boolean {
    const { connections, totalBytes } = this.memory;
    return (
      this.bytesOf(listenerName) < LISTENER_FLOOR * totalBytes ||
      connections.usedBytes() < connections.limitBytes
    );
  }

  /** Counts the large buffers of a TLS connection until {@link onClosed}. */
  addBuffers(connection: object): void {
    this.withBuffers.add(connection);
  }

  onClosed(connection: object): void {
    this.withBuffers.delete(connection);
  }

  private bytesOf(listenerName: string): number {
    return (
      (this.counts.get(listenerName) ?? 0) * (this.tlsListeners.has(listenerName) ? TLS_BYTES : PLAIN_BYTES)
    );
  }
}
