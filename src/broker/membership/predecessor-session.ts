import type { BrokerEpoch, Offset } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { BrokerRegistration } from '../metadata/image/broker-registration.ts';
import type { BrokerRegistrationRequest } from '../../common/protocol/messages/62-broker-registration.ts';
import { BROKER_HEARTBEAT } from '../../common/protocol/messages/63-broker-heartbeat.ts';
import { UNREGISTER_BROKER } from '../../common/protocol/messages/64-unregister-broker.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';

/**
 * Ends the session of this broker's previous process. Without this, a broker that restarts at once is refused
 * (DUPLICATE_BROKER_REGISTRATION) until that session has timed out. A session outlives a process that was killed, and
 * with a controller of Apache Kafka 4 also one that stopped cleanly. There are two steps:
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
  /** The broker epoch of the last process that each step was applied to. */
  private fencedEpoch: BrokerEpoch = -1;
  private unregisteredEpoch: BrokerEpoch = -1;

  constructor(logger: Logger, channel: BrokerToControllerChannel, timeoutMs: number) {
    this.logger = logger;
    this.channel = channel;
    this.timeoutMs = timeoutMs;
  }

  /**
   * Runs the next step against `holder`, the current registration of this broker's id. The promise settles when the
   * controller has answered or the request has failed. Returns `undefined` if no step is left, or if `holder` may be a
   * running process.
   */
  end(
    holder: BrokerRegistration,
    own: BrokerRegistrationRequest,
    currentMetadataOffset: Offset,
  ): Promise<unknown> | undefined {
    const { id: brokerId, epoch: brokerEpoch } = holder;
    if (brokerEpoch === this.unregisteredEpoch || !isPredecessor(holder, own)) return undefined;
    const { channel, timeoutMs } = this;
    const hasStoppedCleanly = own.previousBrokerEpoch === brokerEpoch;
    if (brokerEpoch === this.fencedEpoch) {
      if (hasStoppedCleanly) return undefined;
      this.unregisteredEpoch = brokerEpoch;
      return channel.send(UNREGISTER_BROKER, { brokerId }, { timeoutMs });
    }
    this.fencedEpoch = brokerEpoch;
    const ending = hasStoppedCleanly ? 'stopped cleanly' : 'left no record of a clean stop';
    this.logger.info(`ending the session of the previous process, which ${ending}`, { brokerEpoch });
    const request = {
      brokerId,
      brokerEpoch,
      currentMetadataOffset,
      wantFence: true,
      wantShutDown: false,
      offlineLogDirs: [],
      cordonedLogDirs: null,
    };
    return channel.send(BROKER_HEARTBEAT, request, { timeoutMs });
  }
}

/**
 * Whether a registration belongs to the previous process of this broker. That process must have ended, since this one
 * has locked its log directories and listens at its addresses. The directories alone are not enough, because they may
 * be copies of those of a broker that runs elsewhere.
 */
function isPredecessor(
  { directories, listeners }: BrokerRegistration,
  own: BrokerRegistrationRequest,
): boolean {
  const hasSameAddresses = own.listeners.every(({ name, host, port }) => {
    const listener = listeners.get(name);
    return listener?.host === host && listener.port === port;
  });
  return hasSameAddresses && own.logDirs.some(id => directories.includes(id));
}
