import type { NodeStatus } from '../../../broker/server/wiring/node-status.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { NodeObserver } from '../node-supervisor.ts';
import type { ServiceStatus } from '../supervised-node.ts';
import { PERMANENT_EXIT_CODE, TemporaryError } from './start-failures.ts';

const NO_STATUS: ServiceStatus = { phase: 'starting', text: 'no status yet' };

/**
 * The status of a host as a service, made of the statuses of its brokers. The host is up when each broker is up or has
 * ended once. Until then the host fails with its first broker, and with any broker that can never start. Afterwards a
 * broker that ends is only started again, so that the others go on serving, unless none of them can ever start.
 */
export class HostService implements NodeObserver {
  /** The reason why the start of the host has failed. */
  failure: ToolError | undefined;
  private readonly firstId: number;
  private readonly onFailure: () => void;
  private readonly brokers = new Map<number, ServiceStatus>();
  /** The brokers for which the start of the host still waits. */
  private readonly awaited: Set<number>;
  /** The brokers whose last start has failed permanently. */
  private readonly hopeless = new Set<number>();
  private isStopping = false;

  constructor(nodeIds: readonly number[], onFailure: () => void) {
    this.firstId = nodeIds[0]!;
    this.awaited = new Set(nodeIds);
    this.onFailure = onFailure;
  }

  onStart(nodeId: number): void {
    this.brokers.set(nodeId, NO_STATUS);
  }

  onStatus(nodeId: number, status: ServiceStatus): void {
    this.brokers.set(nodeId, status);
    if (status.phase !== 'up') return;
    this.awaited.delete(nodeId);
    this.hopeless.delete(nodeId);
  }

  onEnd(nodeId: number, code: number | null, how: string): void {
    const last = this.brokers.get(nodeId);
    const text = last?.phase === 'ended' ? last.text : how;
    this.brokers.set(nodeId, { phase: 'ended', text });
    const isPermanent = code === PERMANENT_EXIT_CODE;
    if (isPermanent) this.hopeless.add(nodeId);
    else this.hopeless.delete(nodeId);
    if (this.isStopping || (this.awaited.size === 0 && this.hopeless.size < this.brokers.size)) return;
    if (!isPermanent && nodeId !== this.firstId) {
      this.awaited.delete(nodeId);
      return;
    }
    this.failure = new (isPermanent ? ToolError : TemporaryError)(`broker ${nodeId} cannot start: ${text}`);
    this.onFailure();
  }

  onRetired(nodeId: number): void {
    this.brokers.delete(nodeId);
    this.hopeless.delete(nodeId);
  }

  onStop(): void {
    this.isStopping = true;
  }

  status(): NodeStatus {
    const text = [...Map.groupBy([...this.brokers], ([, status]) => status.text)]
      .map(([common, brokers]) => {
        const ids = brokers.map(([id]) => id).join(', ');
        return `${brokers.length === 1 ? 'broker' : 'brokers'} ${ids}: ${common}`;
      })
      .join(' | ');
    if (this.isStopping) return { phase: 'stopping', text: `stopping | ${text}` };
    return { phase: this.awaited.size === 0 ? 'up' : 'starting', text };
  }
}
