import { askApiVersions } from '../../common/client/admin/features.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { RetryTimer } from '../../common/client/cluster/retry-timer.ts';
import {
  addressKey,
  ConnectionRefusedError,
  type HostAndPort,
} from '../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Timer } from '../../common/runtime/runtime.ts';
import { within } from '../../common/runtime/waits.ts';
import { orRefusal } from './problem.ts';

/** A broker is probed each time that a request to it has waited this long. */
const SUSPICION_MS = 1_000;
/** A broker that does not answer a probe in this time is silent. */
const PROBE_MS = 2_000;
const PROBE_PAUSE_MS = 250;
/** A silent broker is forgotten after this time, because it may have left the cluster. */
const SILENCE_MAX_MS = 60_000;

/**
 * Tells a frozen or cut-off broker from a slow answer. Such a broker closes no connection, so each request to it would
 * wait for its timeout. A shorter timeout would also fail the large answers of a healthy cluster. So the watch sends
 * probes, which are ApiVersions requests on connections of its own.
 */
export class BrokerWatch {
  private readonly client: ClusterClient;
  /** The running probes, by {@link addressKey}. */
  private readonly probes = new Map<string, Promise<boolean>>();
  private readonly silent = new Set<string>();

  /** `client` is used only for probes. The watch ends when `client` is closed. */
  constructor(client: ClusterClient) {
    this.client = client;
  }

  /** Settles like `send`, but rejects with REQUEST_TIMED_OUT if the broker is silent or falls silent. */
  unlessSilent<T>(what: string, address: HostAndPort, send: () => Promise<T>): Promise<T> {
    const key = addressKey(address);
    const silence = (): KafkaError =>
      new KafkaError(Errors.REQUEST_TIMED_OUT, `cannot ${what}: ${key} does not answer`);
    if (this.silent.has(key)) return Promise.reject(silence());
    return new Promise((resolve, reject) => {
      const { timers } = this.client.runtime;
      let timer: Timer | undefined;
      const check = (): void => {
        this.isAlive(address).then(isAlive => {
          if (!isAlive) reject(silence());
          else if (timer !== undefined) timer = timers.after(SUSPICION_MS, check);
        }, reject);
      };
      timer = timers.after(SUSPICION_MS, check);
      void send()
        .then(resolve, reject)
        .finally(() => {
          timer?.cancel();
          timer = undefined;
        });
    });
  }

  /** The requests that wait for one broker share one probe. */
  private isAlive(address: HostAndPort): Promise<boolean> {
    const key = addressKey(address);
    let probe = this.probes.get(key);
    if (probe === undefined) {
      probe = this.answers(address).then(hasAnswered => {
        if (hasAnswered) this.probes.delete(key);
        else void this.awaitRecovery(address);
        return hasAnswered;
      });
      this.probes.set(key, probe);
    }
    return probe;
  }

  private async awaitRecovery(address: HostAndPort): Promise<void> {
    const key = addressKey(address);
    const retry = new RetryTimer(this.client.runtime, SILENCE_MAX_MS, PROBE_PAUSE_MS);
    this.silent.add(key);
    while (!retry.isExpired && !(await this.answers(address))) await retry.pause();
    this.silent.delete(key);
    this.probes.delete(key);
  }

  /** A refused connection and a closed client count as answers, because requests then fail at once by themselves. */
  private async answers(address: HostAndPort): Promise<boolean> {
    const { client } = this;
    const answer = await within(client.runtime.timers, PROBE_MS, orRefusal(askApiVersions(client, address)));
    if (client.isClosed || answer instanceof ConnectionRefusedError) return true;
    return answer !== undefined && !(answer instanceof KafkaError);
  }
}
