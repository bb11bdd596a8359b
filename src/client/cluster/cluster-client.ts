import type { Logger } from '../../base/logger.ts';
import {
  type Api,
  ConnectionRefusedError,
  type HostAndPort,
  NetworkClient,
  type SendOptions,
} from '../connection/network-client.ts';
import type { ConnectionSecurity } from '../connection/connection-security.ts';
import { RetryTimer } from './retry-timer.ts';
import { ApiKeys } from '../../protocol/api-keys.ts';
import { Errors, errorName, KafkaError } from '../../protocol/errors.ts';
import { MetadataRequest, MetadataResponse } from '../../protocol/messages/03-metadata.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import type { Runtime } from '../../runtime/runtime.ts';

/** Where an answer holds an error: at its top, or in one of its entries. */
export interface Failure {
  readonly errorCode?: number;
  readonly errorMessage?: string | null;
}

/** A refusal by a broker. */
export class RefusedError extends KafkaError {
  /** What the broker says; `undefined` if it only gives the code. */
  readonly reason: string | undefined;

  constructor(code: number, what: string, reason: string | undefined) {
    super(code, `cannot ${what}: ${errorName(code)}${reason === undefined ? '' : `: ${reason}`}`);
    this.reason = reason;
  }
}

export const CLIENT_ID = 'odradek-admin';
export const REQUEST_TIMEOUT_MS = 15_000;
/** How long an answer is sought from one broker after the other: they may be electing a controller. */
const RETRY_TIMEOUT_MS = 45_000;
/** The same as long as none has answered at all, which is rather an address that is wrong. */
const FIRST_ANSWER_TIMEOUT_MS = 3_000;
const RETRY_MS = 250;
const CONNECT_TIMEOUT_MS = 5_000;
const MAX_FRAME_BYTES = 100 * 1024 * 1024;

/** Failures that another broker, or the same one a little later, may not have. */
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
]);

/**
 * Asks the brokers of a cluster; every tool does so through this class. Rejects with `KafkaError`, whose message says
 * what was asked for.
 */
export class ClusterClient {
  readonly runtime: Runtime;
  /** The addresses are those of controllers, which answer fewer requests than brokers. */
  readonly asksControllers: boolean;
  /** A request that writes to the metadata log has been answered, and nobody has waited for the brokers since. */
  hasChangedMetadata = false;
  private readonly client: NetworkClient;
  /** The one that answered last comes first. */
  private addresses: HostAndPort[];
  private hasAnswered = false;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    bootstrap: readonly HostAndPort[],
    { tls, sasl }: ConnectionSecurity = {},
    { asksControllers = false } = {},
  ) {
    this.runtime = runtime;
    this.asksControllers = asksControllers;
    this.addresses = [...bootstrap];
    this.client = new NetworkClient(runtime, logger, {
      clientId: CLIENT_ID,
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      maxFrameBytes: MAX_FRAME_BYTES,
      tls: tls && (() => tls),
      sasl,
    });
  }

  close(): void {
    this.closed = true;
    this.client.close();
  }

  /**
   * Asks one broker after the other until one answers without an error that may pass. The request may arrive more than
   * once. `what` completes the sentence "cannot ...".
   */
  async ask<Req extends Message, Res extends Message>(
    what: string,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    failure: (response: Infer<Res>) => Failure | undefined,
  ): Promise<Infer<Res>> {
    const untilFirstAnswer = new RetryTimer(this.runtime, FIRST_ANSWER_TIMEOUT_MS);
    const retry = new RetryTimer(this.runtime, RETRY_TIMEOUT_MS, RETRY_MS);
    for (let attempt = 0; ; attempt++) {
      const address = this.addresses[attempt % this.addresses.length]!;
      try {
        const answer = await this.send(what, address, api, body);
        failOn(what, failure(answer) ?? { errorCode: Errors.NONE });
        if (attempt > 0) this.prefer(address);
        return answer;
      } catch (error) {
        const isLast = this.closed || (this.hasAnswered ? retry : untilFirstAnswer).isExpired;
        if (!hasCode(error, RETRIABLE) || isLast) throw error;
      }
      if ((attempt + 1) % this.addresses.length === 0) await retry.pause();
    }
  }

  /** Asks the broker at `from`, once; or, where that is undefined, any of them. */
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

  /** Asks one broker, once. Errors within the answer are the caller's. */
  async send<Req extends Message, Res extends Message>(
    what: string,
    address: HostAndPort,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    options: Partial<SendOptions> = {},
  ): Promise<Infer<Res>> {
    try {
      const answer = await this.client.send(address, api, body, {
        timeoutMs: REQUEST_TIMEOUT_MS,
        ...options,
      });
      this.hasAnswered = true;
      this.hasChangedMetadata ||= CHANGING_METADATA.has(api.request.apiKey);
      return answer;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      const message = `cannot ${what}: ${error.message}`;
      throw error instanceof ConnectionRefusedError
        ? new ConnectionRefusedError(message)
        : new KafkaError(error.code, message);
    }
  }

  /** The brokers that run, by id. */
  async brokers(): Promise<Map<number, HostAndPort>> {
    const answer = await this.ask(
      'list the brokers',
      { request: MetadataRequest, response: MetadataResponse },
      { topics: [], allowAutoTopicCreation: false },
      topLevel,
    );
    return new Map(answer.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
  }

  /** Waits before the next attempt at something. */
  async pause(ms: number): Promise<void> {
    await new Promise<void>(resolve => this.runtime.timers.after(ms, resolve));
  }

  /** Another broker that requests may go to. */
  remember(address: HostAndPort): void {
    const known = this.addresses.some(({ host, port }) => host === address.host && port === address.port);
    if (!known) this.addresses.push(address);
  }

  private prefer(address: HostAndPort): void {
    this.addresses = [address, ...this.addresses.filter(each => each !== address)];
  }
}

/** The error of answers that have one for the whole request. */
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
