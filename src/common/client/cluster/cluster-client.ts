import type { Logger } from '../../base/logger.ts';
import { sleep } from '../../runtime/waits.ts';
import { type HostAndPort, NetworkClient, type SendOptions } from '../connection/network-client.ts';
import { ConnectionError, LoginRefusedError } from '../connection/connection-error.ts';
import type { ConnectionSecurity } from '../connection/connection-security.ts';
import { isMisdirected } from './misdirected.ts';
import { RetryTimer } from './retry-timer.ts';
import { ApiKeys } from '../../protocol/api-keys.ts';
import type { Api } from '../../protocol/api.ts';
import { withoutSentence } from '../../protocol/error-sentences.ts';
import { Errors, errorName, KafkaError } from '../../protocol/errors.ts';
import { METADATA, type MetadataResponse } from '../../protocol/messages/03-metadata.ts';
import { AlterMirrorRequest } from '../../protocol/messages/30007-alter-mirror.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { DrainNodesRequest } from '../../protocol/messages/30012-drain-nodes.ts';

/** The error fields of a response, or of one of its entries. */
export interface Failure {
  readonly errorCode?: number;
  readonly errorMessage?: string | null;
}

/** An error code that a broker has returned. */
export class RefusedError extends KafkaError {
  /** The broker's error message; `undefined` if it sent only the code. */
  readonly reason: string | undefined;

  constructor(code: number, what: string, reason: string | undefined) {
    // The error's name says the same as the standard sentence.
    const detail = reason === undefined ? '' : `: ${withoutSentence(code, reason)}`;
    super(code, `cannot ${what}: ${errorName(code)}${detail}`);
    this.reason = reason;
  }
}

export const CLIENT_ID = 'odradek-admin';
export const REQUEST_TIMEOUT_MS = 15_000;
/** How long a request is retried across the brokers. The cluster may be electing a controller. */
const RETRY_TIMEOUT_MS = 45_000;
/** The shorter limit while no broker has ever answered, which usually means a wrong address. */
const FIRST_ANSWER_TIMEOUT_MS = 3_000;
const RETRY_MS = 250;
const CONNECT_TIMEOUT_MS = 5_000;
/** After several wrong passwords from one address, a broker delays its refusal by this much. */
export const REFUSAL_DELAY_MS = 5_000;
const MAX_FRAME_BYTES = 100 * 1024 * 1024;

/** Errors after which the request is retried at the next broker. */
const RETRIABLE: ReadonlySet<number> = new Set([
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
  Errors.NOT_CONTROLLER,
  Errors.BROKER_NOT_AVAILABLE,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.NOT_LEADER_OR_FOLLOWER,
]);

/** APIs that write to the metadata log. */
const CHANGING_METADATA: ReadonlySet<number | undefined> = new Set([
  ApiKeys.CREATE_TOPICS,
  ApiKeys.DELETE_TOPICS,
  ApiKeys.CREATE_PARTITIONS,
  ApiKeys.CREATE_ACLS,
  ApiKeys.DELETE_ACLS,
  ApiKeys.INCREMENTAL_ALTER_CONFIGS,
  ApiKeys.ALTER_CLIENT_QUOTAS,
  ApiKeys.ALTER_USER_SCRAM_CREDENTIALS,
  ApiKeys.CREATE_DELEGATION_TOKEN,
  ApiKeys.RENEW_DELEGATION_TOKEN,
  ApiKeys.EXPIRE_DELEGATION_TOKEN,
  ApiKeys.ELECT_LEADERS,
  ApiKeys.ALTER_PARTITION_REASSIGNMENTS,
  ApiKeys.UPDATE_FEATURES,
  ApiKeys.UNREGISTER_BROKER,
  AlterMirrorRequest.apiKey,
  DrainNodesRequest.apiKey,
]);

/** The names of the requests that change nothing. Any other request may change metadata, records or offsets. */
const READING = /Describe|^(List|Find|Get|Metadata|ApiVersions|Fetch|OffsetFetch|OffsetForLeader|Explain)/;

/**
 * The connections to one cluster. All other functions of the client send their requests through it.
 *
 * Methods reject with `KafkaError`. Their parameter `what` names the operation and completes the error message "cannot
 * ...". Their parameter `failure` picks the error fields from a response.
 */
export class ClusterClient {
  readonly runtime: Runtime;
  /** The addresses belong to controllers, which serve fewer APIs than brokers. */
  readonly asksControllers: boolean;
  readonly security: ConnectionSecurity;
  /** The longest time for which a request is retried. */
  readonly retryTimeoutMs: number;
  /** True from the response to a metadata change until `awaitPropagation` is called. */
  hasChangedMetadata = false;
  private readonly client: NetworkClient;
  /** The connections of the APIs that share none with other APIs, by API key. */
  private readonly separateClients: ReadonlyMap<number | undefined, NetworkClient>;
  /** The known addresses. The address that answered last comes first. */
  private addresses: HostAndPort[];
  private readonly keepsWaiting: (error: KafkaError) => boolean;
  private beforeFirstChange: (() => void) | undefined;
  private hasAnswered = false;
  private closed = false;

  /**
   * Each of `separateApis` gets connections of its own, so that its slow answers delay no other API. A broker passes
   * `connect`, which makes clients with its own identity and security. `keepsWaiting` can extend the short wait for the
   * first answer of any broker. `beforeFirstChange` is called before the first request that does more than read.
   */
  constructor(
    runtime: Runtime,
    logger: Logger,
    bootstrap: readonly HostAndPort[],
    { tls, sasl }: ConnectionSecurity = {},
    {
      asksControllers = false,
      retryTimeoutMs = RETRY_TIMEOUT_MS,
      separateApis = [] as readonly number[],
      keepsWaiting = (_error: KafkaError): boolean => false,
      beforeFirstChange = undefined as (() => void) | undefined,
      connect = undefined as (() => NetworkClient) | undefined,
    } = {},
  ) {
    this.runtime = runtime;
    this.security = { tls, sasl };
    this.asksControllers = asksControllers;
    this.retryTimeoutMs = retryTimeoutMs;
    this.keepsWaiting = keepsWaiting;
    this.beforeFirstChange = beforeFirstChange;
    this.addresses = [...bootstrap];
    const options = {
      clientId: CLIENT_ID,
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      waitsForLookUps: true,
      refusalDelayMs: REFUSAL_DELAY_MS,
      maxFrameBytes: MAX_FRAME_BYTES,
      tls: tls && (() => tls),
      sasl,
    };
    const open = connect ?? (() => new NetworkClient(runtime, logger, options));
    this.client = open();
    this.separateClients = new Map(separateApis.map(key => [key, open()]));
  }

  /** The addresses that {@link ask} uses, for a further client of the same cluster. */
  get knownAddresses(): readonly HostAndPort[] {
    return this.addresses;
  }

  get isClosed(): boolean {
    return this.closed;
  }

  close(): void {
    this.closed = true;
    for (const client of [this.client, ...this.separateClients.values()]) client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Sends a request to any broker, and tries the next broker after a retriable error. The request may therefore arrive
   * more than once.
   */
  async ask<Req extends Message, Res extends Message>(
    what: string,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    failure: (response: Infer<Res>) => Failure | undefined,
  ): Promise<Infer<Res>> {
    const untilFirstAnswer = new RetryTimer(this.runtime, FIRST_ANSWER_TIMEOUT_MS);
    const retry = new RetryTimer(this.runtime, this.retryTimeoutMs, RETRY_MS);
    for (let attempt = 0; ; attempt++) {
      const address = this.addresses[attempt % this.addresses.length]!;
      try {
        const answer = await this.send(what, address, api, body);
        failOn(what, failure(answer) ?? { errorCode: Errors.NONE });
        if (attempt > 0) this.prefer(address);
        return answer;
      } catch (error) {
        // One frozen broker uses up the time for the first answer, and the other addresses must still be tried.
        const isWrongAddress = untilFirstAnswer.isExpired && attempt + 1 >= this.addresses.length;
        if (!hasCode(error, RETRIABLE) || this.closed) throw error;
        if (this.hasAnswered ? retry.isExpired : isWrongAddress && !this.keepsWaiting(error as KafkaError))
          throw error;
      }
      if ((attempt + 1) % this.addresses.length === 0) await retry.pause();
    }
  }

  /** Sends a request once to the broker at `from`. Without `from` it is the same as {@link ask}. */
  async askAt<Req extends Message, Res extends Message>(
    from: HostAndPort | undefined,
    what: string,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    failure: (response: Infer<Res>) => Failure | undefined,
  ): Promise<Infer<Res>> {
    if (from === undefined) return await this.ask(what, api, body, failure);
    const answer = await this.send(what, from, api, body);
    failOn(what, failure(answer) ?? { errorCode: Errors.NONE });
    return answer;
  }

  /** Sends a request once to one broker. The caller checks the error codes in the response. */
  async send<Req extends Message, Res extends Message>(
    what: string,
    address: HostAndPort,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    options: Partial<SendOptions> = {},
  ): Promise<Infer<Res>> {
    if (this.beforeFirstChange !== undefined && !READING.test(api.request.name)) {
      this.beforeFirstChange();
      this.beforeFirstChange = undefined;
    }
    try {
      const client = this.separateClients.get(api.request.apiKey) ?? this.client;
      const answer = await client.send(address, api, body, {
        timeoutMs: REQUEST_TIMEOUT_MS,
        ...options,
      });
      this.hasAnswered = true;
      if (isMisdirected(api.request.apiKey, answer)) client.doubt(address);
      this.hasChangedMetadata ||= CHANGING_METADATA.has(api.request.apiKey);
      return answer;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (!(error instanceof ConnectionError))
        throw new KafkaError(error.code, `cannot ${what}: ${error.message}`);
      throw this.security.sasl?.isRefusalFinal && error.failure === 'login-refused'
        ? new LoginRefusedError(error, what)
        : ConnectionError.of(error.failure, error.address, error.reason, what);
    }
  }

  /** Asks any broker for the metadata of topics, and creates none. The errors of topics are in the answer. */
  metadata(what: string, names: readonly string[], withOperations = false): Promise<MetadataResponse> {
    const topics = names.map(name => ({ name }));
    const body = { topics, allowAutoTopicCreation: false, includeTopicAuthorizedOperations: withOperations };
    return this.ask(what, METADATA, body, topLevel);
  }

  /** The addresses of the running brokers, by id. */
  async brokers(): Promise<Map<number, HostAndPort>> {
    const answer = await this.metadata('list the brokers', []);
    return new Map(answer.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
  }

  async pause(ms: number): Promise<void> {
    await sleep(this.runtime.timers, ms);
  }

  /** Adds an address that {@link ask} may use. */
  remember(address: HostAndPort): void {
    const known = this.addresses.some(({ host, port }) => host === address.host && port === address.port);
    if (!known) this.addresses.push(address);
  }

  private prefer(address: HostAndPort): void {
    this.addresses = [address, ...this.addresses.filter(each => each !== address)];
  }
}

/** The `failure` function for responses with a top-level error code. */
export function topLevel(response: Failure): Failure {
  return response;
}

/** Throws {@link RefusedError} unless the code is NONE. */
export function failOn(what: string, { errorCode = Errors.NONE, errorMessage }: Failure): void {
  if (errorCode === Errors.NONE) return;
  throw new RefusedError(
    errorCode,
    what,
    errorMessage == null || errorMessage === '' ? undefined : errorMessage,
  );
}

/** Whether `error` is a `KafkaError` with one of `codes`. */
export function hasCode(error: unknown, codes: ReadonlySet<number>): boolean {
  return error instanceof KafkaError && codes.has(error.code);
}
