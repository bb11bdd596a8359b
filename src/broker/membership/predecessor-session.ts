import type { BrokerEpoch } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { BrokerRegistration } from '../metadata/image/broker-registration.ts';
import { Errors } from '../../common/protocol/errors.ts';
import type { BrokerRegistrationRequest } from '../../common/protocol/messages/62-broker-registration.ts';
import { BROKER_HEARTBEAT } from '../../common/protocol/messages/63-broker-heartbeat.ts';
import { UNREGISTER_BROKER } from '../../common/protocol/messages/64-unregister-broker.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';
import { hasRunAt } from '../metadata/incarnation-id.ts';

/**
 * Ends the session of this broker's previous process. Without this, a broker that restarts at once is refused
 * (DUPLICATE_BROKER_REGISTRATION) until that session has timed out. A session outlives a process that was killed, and
 * with a controller of Apache Kafka 4 also one that stopped cleanly.
 *
 * A session is ended only on evidence that its process has ended (R16): the process has recorded its clean stop, or it
 * had locked the very directory that this process has locked now. Equal names and directory ids are no evidence,
 * because a copy of the machine has them too. Each refusal leads to one of two steps:
 *
 * 1. Send a heartbeat on behalf of that process that asks to be fenced. Its leaderships move, and the session ends on
 *    controllers of this program and of Apache Kafka up to 3.9.
 * 2. Send UnregisterBroker. Later versions of Apache Kafka keep the session of a fenced broker, but not that of an
 *    unregistered one. This step is left out after a clean stop: the controller would take the next registration for
 *    one after a crash, and would no longer count the broker among the eligible leader replicas.
 */
export class PredecessorSession {
  private readonly logger: Logger;
  private readonly channel: BrokerToControllerChannel;
  private readonly timeoutMs: number;
  private readonly place: string;
  /** The broker epoch of the last process that each step was applied to. */
  private fencedEpoch: BrokerEpoch = -1;
  private unregisteredEpoch: BrokerEpoch = -1;

  /** `place`: the place of the metadata directory that this process has locked. */
  constructor(logger: Logger, channel: BrokerToControllerChannel, timeoutMs: number, place: string) {
    this.logger = logger;
    this.channel = channel;
    this.timeoutMs = timeoutMs;
    this.place = place;
  }

  /** Whether there is evidence that the process of the registration `holder` has ended. */
  hasEnded(holder: BrokerRegistration, own: BrokerRegistrationRequest): boolean {
    return own.previousBrokerEpoch === holder.epoch || hasRunAt(this.place, holder.incarnationId);
  }

  /**
   * Runs the next step against `holder`, the registration of this broker's id in the local metadata. The promise settles
   * when the controller has answered or a request has failed. Returns `undefined` if no step is left, or if `holder`
   * may be a running process.
   */
  end(holder: BrokerRegistration, own: BrokerRegistrationRequest): Promise<unknown> | undefined {
    const brokerEpoch = holder.epoch;
    if (brokerEpoch === this.unregisteredEpoch || !this.hasEnded(holder, own)) return undefined;
    const hasStoppedCleanly = own.previousBrokerEpoch === brokerEpoch;
    if (brokerEpoch === this.fencedEpoch) {
      if (hasStoppedCleanly) return undefined;
      this.unregisteredEpoch = brokerEpoch;
      return this.unregister(holder);
    }
    this.fencedEpoch = brokerEpoch;
    const ending = hasStoppedCleanly ? 'stopped cleanly' : 'left no record of a clean stop';
    this.logger.info(`ending the session of the previous process, which ${ending}`, { brokerEpoch });
    return this.fence(holder);
  }

  private fence({ id: brokerId, epoch: brokerEpoch }: BrokerRegistration) {
    const request = {
      brokerId,
      brokerEpoch,
      // A later offset would show the controller that the process is running: see `RivalClaims`.
      currentMetadataOffset: brokerEpoch,
      wantFence: true,
      wantShutDown: false,
      offlineLogDirs: [],
      cordonedLogDirs: null,
    };
    return this.channel.send(BROKER_HEARTBEAT, request, { timeoutMs: this.timeoutMs });
  }

  /**
   * UnregisterBroker names no broker epoch, and the local metadata may be old. So another heartbeat first shows that
   * `holder` is still the registered process, and renews its session, which keeps other processes out meanwhile.
   */
  private async unregister(holder: BrokerRegistration): Promise<void> {
    const { errorCode } = await this.fence(holder);
    if (errorCode !== Errors.NONE) return;
    await this.channel.send(UNREGISTER_BROKER, { brokerId: holder.id }, { timeoutMs: this.timeoutMs / 3 });
  }
}
