import type { BrokerRegistration, Endpoint } from '../../metadata/image/broker-registration.ts';
import { isConnectionRefused } from '../../../common/runtime/connection-refused.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { BrokerHeartbeatManager } from './broker-heartbeat-manager.ts';

/** A broker is probed after missing this many heartbeats. */
const HEARTBEATS_MISSED = 2;

/**
 * Detects crashed brokers (kill -9, out of memory) long before their session expires. A broker counts as crashed only
 * if it has missed heartbeats and all its listeners refuse connections. Both are needed: the advertised addresses may
 * be wrong from the controller's network, and a busy or paused broker still has open listeners. In both cases, and when
 * its host is down, the broker keeps its full session.
 */
export class CrashedBrokerDetector {
  private readonly runtime: Runtime;
  private readonly heartbeats: BrokerHeartbeatManager;
  private readonly silenceMs: number;
  private readonly onCrashed: (broker: BrokerRegistration) => void;
  /** Brokers with a probe in progress. */
  private readonly pending = new Set<number>();

  /** `onCrashed` is called when the session of a broker was ended. */
  constructor(
    runtime: Runtime,
    heartbeats: BrokerHeartbeatManager,
    heartbeatIntervalMs: number,
    onCrashed: (broker: BrokerRegistration) => void,
  ) {
    this.runtime = runtime;
    this.heartbeats = heartbeats;
    this.silenceMs = HEARTBEATS_MISSED * heartbeatIntervalMs;
    this.onCrashed = onCrashed;
  }

  /** Probes the `brokers` that have missed heartbeats. */
  check(brokers: Iterable<BrokerRegistration>): void {
    for (const broker of brokers) {
      if (broker.fenced || this.pending.has(broker.id) || !this.isSilent(broker)) continue;
      this.pending.add(broker.id);
      void this.lookAfter(broker);
    }
  }

  private isSilent({ id, epoch }: BrokerRegistration): boolean {
    return this.heartbeats.isSilent(id, epoch, this.silenceMs, this.runtime.clock.monotonicMs());
  }

  private async lookAfter(broker: BrokerRegistration): Promise<void> {
    const refusals = await Promise.all(Array.from(broker.listeners.values(), at => this.isRefused(at)));
    this.pending.delete(broker.id);
    // Check again: a heartbeat may have arrived, or this controller may have lost leadership and its sessions.
    if (refusals.length === 0 || refusals.includes(false) || !this.isSilent(broker)) return;
    this.heartbeats.markCrashed(broker.id, broker.epoch);
    this.onCrashed(broker);
  }

  private async isRefused({ host, port }: Endpoint): Promise<boolean> {
    try {
      const socket = await this.runtime.network.connect({ host, port, timeoutMs: this.silenceMs });
      socket.destroy();
      return false;
    } catch (error) {
      return isConnectionRefused(error);
    }
  }
}
