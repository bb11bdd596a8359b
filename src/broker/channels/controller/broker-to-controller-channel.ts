import type { Logger } from '../../../common/base/logger.ts';
import { METADATA_TOPIC_ID } from '../../../common/base/uuid.ts';
import type {
  HostAndPort,
  NetworkClient,
  VersionRange,
} from '../../../common/client/connection/network-client.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import type { Api } from '../../../common/protocol/api.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';
import type { Infer, Input, Message } from '../../../common/protocol/schema.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { QuorumAccess } from '../../quorum/quorum-access.ts';

export interface ChannelSendOptions {
  /** The time for all attempts together, in ms. */
  readonly timeoutMs: number;
  /** The highest API version to use, if the caller does not support later ones. Default: the last stable version. */
  readonly maxVersion?: number;
  /**
   * Set if the controller applies the request's own timeout. An attempt then runs longer than `timeoutMs`: a second
   * attempt would make the controller decide twice, and closing the connection would fail other requests. The caller
   * still gets an error after `timeoutMs`.
   */
  readonly isTimedByController?: boolean;
}

export interface BrokerToControllerChannelOptions {
  /** The pause between attempts if no new leader becomes known, in ms. */
  readonly retryBackoffMs: number;
  /** The time after which an attempt without an answer is abandoned, in ms. There may be another controller by then. */
  readonly attemptTimeoutMs: number;
}

/** The time that a former controller has to send its last answers, in ms. */
const LAST_ANSWER_MS = 100;

/** Errors after which another attempt can succeed. */
const RETRIABLE: ReadonlySet<number> = new Set([
  Errors.NOT_CONTROLLER,
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
]);

/**
 * Sends requests of this node to the active controller. It looks up the controller before each attempt, and tries again
 * after NOT_CONTROLLER, a lost connection or a timeout. As with Kafka's own channel, a request can take effect more
 * than once, so callers must only send requests that may be repeated. For forwarded requests of clients see
 * {@link ChannelSendOptions.isTimedByController}. Attempts are stamped, so none takes effect after a later one.
 */
export class BrokerToControllerChannel {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly client: NetworkClient;
  private readonly quorum: QuorumAccess;
  private readonly options: BrokerToControllerChannelOptions;
  /** The pause between two attempts. It ends early if another leader becomes known. */
  private readonly pauses: Sleepers;
  private readonly unsubscribe: () => void;
  /** The controller of the last attempt. */
  private asked: HostAndPort | undefined;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    client: NetworkClient,
    quorum: QuorumAccess,
    options: BrokerToControllerChannelOptions,
  ) {
    this.runtime = runtime;
    this.pauses = new Sleepers(runtime.timers);
    this.logger = logger.child('controller-channel');
    this.client = client;
    this.quorum = quorum;
    this.options = options;
    this.unsubscribe = quorum.onLeaderChange(() => this.leaderChanged());
  }

  /**
   * Returns the controller's answer, with any top-level error code except NOT_CONTROLLER. Rejects with `KafkaError`:
   * REQUEST_TIMED_OUT with the last problem if no controller has answered in time; UNSUPPORTED_VERSION;
   * BROKER_NOT_AVAILABLE if this node stops.
   */
  async send<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    { timeoutMs, maxVersion, isTimedByController = false }: ChannelSendOptions,
  ): Promise<Infer<Res>> {
    const { clock } = this.runtime;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    let problem = 'no node is known to lead the quorum';
    for (;;) {
      if (this.closed) throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'this node stops');
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0) {
        throw new KafkaError(
          Errors.REQUEST_TIMED_OUT,
          `no active controller answered ${api.request.name} within ${timeoutMs} ms: ${problem}`,
        );
      }
      const endpoint = this.quorum.leaderEndpoint();
      if (endpoint !== undefined) {
        const { id, ...address } = endpoint;
        this.asked = address;
        const { attemptTimeoutMs } = this.options;
        const attempt = this.client.send(address, api, body, {
          timeoutMs: isTimedByController ? timeoutMs + attemptTimeoutMs : Math.min(leftMs, attemptTimeoutMs),
          ...(maxVersion === undefined ? {} : { maxVersion }),
          leaderships: this.leadershipsFor(api.request),
        });
        try {
          const answer = await (isTimedByController ? this.within(leftMs, attempt) : attempt);
          if (!('errorCode' in answer) || answer.errorCode !== Errors.NOT_CONTROLLER) return answer;
          problem = `node ${id} is not the active controller`;
          this.client.doubt(address);
        } catch (error) {
          if (!(error instanceof KafkaError) || !RETRIABLE.has(error.code)) throw error;
          problem = `node ${id}: ${error.message} (${errorName(error.code)})`;
        }
        this.logger.debug('asking the controller again', { api: api.request.name, problem });
      }
      const pauseMs = Math.min(this.options.retryBackoffMs, deadlineMs - clock.monotonicMs());
      if (pauseMs > 0 && !this.closed) await this.pauses.sleep(pauseMs);
    }
  }

  /** Sends a request once to a controller, active or not. Rejects with the errors of {@link NetworkClient.send}. */
  sendTo<Req extends Message, Res extends Message>(
    address: HostAndPort,
    api: Api<Req, Res>,
    body: Input<Req>,
    timeoutMs: number,
  ): Promise<Infer<Res>> {
    return this.client.send(address, api, body, { timeoutMs });
  }

  /** The API versions of the active controller, by API key; `undefined` while this channel is not connected to it. */
  controllerVersions(): ReadonlyMap<number, VersionRange> | undefined {
    const endpoint = this.quorum.leaderEndpoint();
    return endpoint === undefined ? undefined : this.client.versionsOf(endpoint);
  }

  /** Closes the channel. Pending requests reject with BROKER_NOT_AVAILABLE. */
  close(): void {
    this.closed = true;
    this.unsubscribe();
    this.client.close();
    this.pauses.wakeAll();
  }

  /**
   * Heartbeats have no stamp: one that is refused would not renew the session, and the next heartbeat corrects a late
   * one.
   */
  private leadershipsFor({ apiKey }: Message): Leadership[] | undefined {
    if (apiKey === ApiKeys.BROKER_HEARTBEAT) return undefined;
    return [{ topicId: METADATA_TOPIC_ID, partition: 0, leaderEpoch: this.quorum.leaderAndEpoch().epoch }];
  }

  /**
   * Returns the result of `attempt`, or rejects with REQUEST_TIMED_OUT after `delayMs`. The attempt itself continues.
   */
  private within<T>(delayMs: number, attempt: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.runtime.timers.after(delayMs, () =>
        reject(new KafkaError(Errors.REQUEST_TIMED_OUT, 'it has not answered yet')),
      );
      attempt.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  /** Ends the current attempt if another controller is active now. The former one may be frozen and never answer. */
  private leaderChanged(): void {
    if (this.quorum.leaderEndpoint() === undefined) return;
    const { asked } = this;
    if (asked !== undefined && this.isElsewhere(asked)) {
      this.asked = undefined;
      // Wait for a moment: the request may have caused the change, and its answer can arrive after the news of the new
      // leader.
      this.runtime.timers.after(LAST_ANSWER_MS, () => {
        if (!this.closed && this.isElsewhere(asked)) this.client.disconnect(asked);
      });
    }
    this.pauses.wakeAll();
  }

  private isElsewhere({ host, port }: HostAndPort): boolean {
    const endpoint = this.quorum.leaderEndpoint();
    return endpoint !== undefined && (endpoint.host !== host || endpoint.port !== port);
  }
}
