import { TurnBudget } from '../../coordinator/runtime/turn-budget.ts';
import type { Logger } from '../../base/logger.ts';
import type { Uuid } from '../../base/uuid.ts';
import type { HostAndPort, NetworkClient } from '../../client/connection/network-client.ts';
import {
  failedPartition,
  SHARE_STATE_APIS,
  type SharePartitionResult,
  sharePartitionKey,
  type ShareStateAnswer,
  type ShareStateApi,
  type ShareStateRequest,
  type ShareStateResponse,
} from '../../coordinator/share-state/share-state-apis.ts';
import type { ShareStatePersister } from '../../coordinator/share-state/share-state-persister.ts';
import { NO_LEADER } from '../../metadata/partition-registration.ts';
import { Errors, errorCodeOf, KafkaError } from '../../protocol/errors.ts';
import type { InitializeShareGroupStateRequest } from '../../protocol/messages/83-initialize-share-group-state.ts';
import type { ReadShareGroupStateRequest } from '../../protocol/messages/84-read-share-group-state.ts';
import type { WriteShareGroupStateRequest } from '../../protocol/messages/85-write-share-group-state.ts';
import type { DeleteShareGroupStateRequest } from '../../protocol/messages/86-delete-share-group-state.ts';
import type { ReadShareGroupStateSummaryRequest } from '../../protocol/messages/87-read-share-group-state-summary.ts';
import type { Runtime, Timer } from '../../runtime/runtime.ts';
import { whileLeader } from '../broker/while-leader.ts';

/** The longest time from a call to its last attempt, ms. Clients that depend on the call wait 30 s. */
const ATTEMPTS_MS = 15_000;
/** The longest time that one request to another broker takes, in ms. */
const REQUEST_TIMEOUT_MS = 10_000;
/** The pause before the second attempt, in ms. It doubles with each further one. */
const RETRY_MIN_MS = 20;
const RETRY_MAX_MS = 1_000;
/** The most requests in progress to one broker. Later calls are collected for the next request. */
const IN_FLIGHT_MAX = 5;
/** The most partitions in one request. */
const PARTITIONS_MAX = 1_000;

/** The partitions that are asked for, and those that are answered, in one turn of the event loop: a few ms each. */
const PARTITIONS_PER_TURN = 100;

/** Errors after which a call is tried again, possibly at another coordinator. */
const PASSING: ReadonlySet<number> = new Set([
  Errors.NOT_COORDINATOR,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
  Errors.BROKER_NOT_AVAILABLE,
]);

export interface DefaultStatePersisterOptions {
  readonly nodeId: number;
  /**
   * Returns the broker that coordinates a share partition; -1 if there is none; `undefined` if `__share_group_state`
   * does not exist, whose creation is then requested.
   */
  readonly coordinatorOf: (key: string) => number | undefined;
  /** Returns the address of another broker's inter-broker listener; `undefined` if it is unknown. */
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  /** Whether this broker knows the partition. If so, a coordinator that does not know it is only behind. */
  readonly hasPartition: (topicId: Uuid, partition: number) => boolean;
  /** The connections to other brokers. They must not be used for anything else. */
  readonly client: NetworkClient;
  /** The share coordinator of this broker. */
  readonly coordinator: () => ShareStatePersister;
}

/** A call for one partition. */
interface PartitionCall {
  readonly api: ShareStateApi;
  readonly groupId: string;
  readonly topicId: Uuid;
  /** The partition's entry in the request. */
  readonly data: { readonly partition: number };
  readonly key: string;
  /** Monotonic, ms. */
  readonly lastAttemptMs: number;
  /** The pause before the next attempt. */
  pauseMs: number;
  readonly resolve: (result: SharePartitionResult) => void;
}

/** The calls that wait for a request to one broker. */
interface Destination {
  readonly brokerId: number;
  /** The calls that can share a request, by API and group. */
  readonly queue: Map<string, PartitionCall[]>;
  inFlight: number;
  isScheduled: boolean;
}

/**
 * Sends requests about share group state to the right share coordinators, local or remote. Calls to the same
 * coordinator in one turn of the event loop share a request for each API and group. A call is retried while its
 * coordinator is being elected, is loading or cannot be reached. All calls are idempotent.
 */
export class DefaultStatePersister implements ShareStatePersister {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: DefaultStatePersisterOptions;
  private readonly destinations = new Map<number, Destination>();
  /** The calls that wait for their next attempt. */
  private readonly pausing = new Map<PartitionCall, Timer>();
  private readonly asking: TurnBudget;
  private readonly answering: TurnBudget;
  private closed = false;

  constructor(runtime: Runtime, logger: Logger, options: DefaultStatePersisterOptions) {
    this.runtime = runtime;
    this.logger = logger.child('share-state-persister');
    this.options = options;
    this.asking = new TurnBudget(runtime, PARTITIONS_PER_TURN);
    this.answering = new TurnBudget(runtime, PARTITIONS_PER_TURN);
  }

  initialize(request: InitializeShareGroupStateRequest) {
    return this.ask('initialize', request);
  }

  read(request: ReadShareGroupStateRequest) {
    return this.ask('read', request);
  }

  write(request: WriteShareGroupStateRequest) {
    return this.ask('write', request);
  }

  delete(request: DeleteShareGroupStateRequest) {
    return this.ask('delete', request);
  }

  readSummary(request: ReadShareGroupStateSummaryRequest) {
    return this.ask('readSummary', request);
  }

  /** Closes the connections. Calls in progress end with COORDINATOR_NOT_AVAILABLE. */
  close(): void {
    this.closed = true;
    this.options.client.close();
    for (const [call, timer] of [...this.pausing]) {
      timer.cancel();
      this.pausing.delete(call);
      this.send(call);
    }
  }

  private async ask<Api extends ShareStateApi>(
    api: Api,
    { groupId, topics }: ShareStateRequest,
  ): Promise<ShareStateAnswer<Api>> {
    const lastAttemptMs = this.runtime.clock.monotonicMs() + ATTEMPTS_MS;
    const askOne = async (topicId: Uuid, data: PartitionCall['data']): Promise<SharePartitionResult> => {
      await this.asking.admit(1);
      const key = sharePartitionKey(groupId, topicId, data.partition);
      const result = await new Promise<SharePartitionResult>(resolve =>
        this.send({ api, groupId, topicId, data, key, lastAttemptMs, pauseMs: RETRY_MIN_MS, resolve }),
      );
      await this.answering.admit(1);
      return result;
    };
    const asked = topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(data => askOne(topicId, data)),
    }));
    const results: ShareStateResponse['results'] = [];
    for (const { topicId, partitions } of asked)
      results.push({ topicId, partitions: await Promise.all(partitions) });
    return { results } as ShareStateAnswer<Api>;
  }

  private send(call: PartitionCall): void {
    const { coordinatorOf, nodeId } = this.options;
    if (this.closed) {
      this.fail(call, Errors.COORDINATOR_NOT_AVAILABLE, 'this broker is stopping');
      return;
    }
    const brokerId = coordinatorOf(call.key);
    if (brokerId === undefined || brokerId === NO_LEADER) {
      this.retry(call, Errors.COORDINATOR_NOT_AVAILABLE, 'the share partition has no coordinator');
    } else if (brokerId === nodeId) void this.request(brokerId, [call]);
    else this.enqueue(brokerId, call);
  }

  private fail({ api, data, resolve }: PartitionCall, code: number, message: string | null): void {
    resolve(failedPartition(api, data.partition, code, message));
  }

  private retry(call: PartitionCall, code: number, message: string | null): void {
    const { pauseMs } = call;
    if (this.closed || this.runtime.clock.monotonicMs() + pauseMs > call.lastAttemptMs) {
      this.fail(call, code, message);
      return;
    }
    call.pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS);
    const again = (): void => {
      this.pausing.delete(call);
      this.send(call);
    };
    this.pausing.set(call, this.runtime.timers.after(pauseMs, again));
  }

  private enqueue(brokerId: number, call: PartitionCall): void {
    let destination = this.destinations.get(brokerId);
    if (destination === undefined) {
      destination = { brokerId, queue: new Map(), inFlight: 0, isScheduled: false };
      this.destinations.set(brokerId, destination);
    }
    const sharing = `${call.api} ${call.groupId}`;
    const calls = destination.queue.get(sharing);
    if (calls === undefined) destination.queue.set(sharing, [call]);
    else calls.push(call);
    this.schedule(destination);
  }

  /** Sends the queue at the end of this turn of the event loop, so that all calls of the turn share requests. */
  private schedule(destination: Destination): void {
    if (destination.isScheduled || destination.inFlight >= IN_FLIGHT_MAX || destination.queue.size === 0)
      return;
    destination.isScheduled = true;
    this.runtime.timers.soon(() => {
      destination.isScheduled = false;
      while (destination.inFlight < IN_FLIGHT_MAX && destination.queue.size > 0) void this.flush(destination);
    });
  }

  private async flush(destination: Destination): Promise<void> {
    destination.inFlight++;
    await this.request(destination.brokerId, takeCalls(destination));
    destination.inFlight--;
    this.schedule(destination);
    if (destination.inFlight === 0 && destination.queue.size === 0 && !destination.isScheduled)
      this.destinations.delete(destination.brokerId);
  }

  /** Sends calls of one API and one group, then completes or retries each. Never rejects. */
  private async request(brokerId: number, calls: readonly PartitionCall[]): Promise<void> {
    let results: ReadonlyMap<string, SharePartitionResult>;
    try {
      results = resultsOf(calls[0]!.groupId, await this.exchange(brokerId, calls));
    } catch (error) {
      const code = errorCodeOf(error);
      this.logger.debug('a share coordinator did not answer', { broker: brokerId, error: String(error) });
      for (const call of calls) this.end(call, { ...call.data, errorCode: code, errorMessage: null });
      return;
    }
    for (const call of calls) {
      const result = results.get(call.key);
      if (result !== undefined) this.end(call, result);
      else
        this.fail(call, Errors.UNKNOWN_SERVER_ERROR, 'the share coordinator said nothing of the partition');
    }
  }

  private exchange(brokerId: number, calls: readonly PartitionCall[]): Promise<ShareStateResponse> {
    const { nodeId, addressOf, client, coordinator, coordinatorOf } = this.options;
    const { api, groupId } = calls[0]!;
    // Each call's `data` has the type that its API expects.
    const request = { groupId, topics: topicsOf(calls) } as never;
    if (brokerId === nodeId) return coordinator()[api](request);
    const address = addressOf(brokerId);
    if (address === undefined) return Promise.reject(new KafkaError(Errors.BROKER_NOT_AVAILABLE));
    const answer = client.send(address, SHARE_STATE_APIS[api], request, { timeoutMs: REQUEST_TIMEOUT_MS });
    const coordinatesAny = () => calls.some(({ key }) => coordinatorOf(key) === brokerId);
    return whileLeader(this.runtime.timers, answer, coordinatesAny, Errors.NOT_COORDINATOR);
  }

  private end(call: PartitionCall, result: SharePartitionResult): void {
    const { errorCode, errorMessage } = result;
    const isNew =
      errorCode === Errors.UNKNOWN_TOPIC_OR_PARTITION &&
      this.options.hasPartition(call.topicId, call.data.partition);
    if (PASSING.has(errorCode) || isNew) this.retry(call, errorCode, errorMessage);
    else if (errorCode === Errors.NONE) call.resolve(result);
    else this.fail(call, errorCode, errorMessage);
  }
}

/**
 * Takes the calls for the next request out of the queue. It takes at most one for each partition, because an answer has
 * one result for each.
 */
function takeCalls({ queue }: Destination): PartitionCall[] {
  const taken = new Map<string, PartitionCall>();
  for (const [sharing, calls] of queue) {
    const left: PartitionCall[] = [];
    for (const call of calls) {
      if (taken.size < PARTITIONS_MAX && !taken.has(call.key)) taken.set(call.key, call);
      else left.push(call);
    }
    queue.delete(sharing);
    if (left.length > 0) queue.set(sharing, left);
    break;
  }
  return [...taken.values()];
}

function topicsOf(calls: readonly PartitionCall[]): ShareStateRequest['topics'] {
  const topics = new Map<Uuid, PartitionCall['data'][]>();
  for (const { topicId, data } of calls) {
    const partitions = topics.get(topicId);
    if (partitions === undefined) topics.set(topicId, [data]);
    else partitions.push(data);
  }
  return Array.from(topics, ([topicId, partitions]) => ({ topicId, partitions }));
}

function resultsOf(groupId: string, { results }: ShareStateResponse): Map<string, SharePartitionResult> {
  const byKey = new Map<string, SharePartitionResult>();
  for (const { topicId, partitions } of results)
    for (const result of partitions) byKey.set(sharePartitionKey(groupId, topicId, result.partition), result);
  return byKey;
}
