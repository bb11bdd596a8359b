import { Backoff } from '../../../common/base/backoff.ts';
import { EntryPacer } from '../../coordinator/runtime/entry-pacer.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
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
import type {
  RetryingStatePersister,
  ShareStatePersister,
} from '../../coordinator/share-state/share-state-persister.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { coordinatorCodeOf, type LeaderChannel } from '../leader/leader-channel.ts';
import { LeaderQueue } from '../leader/leader-queue.ts';

/** The longest time from a call to its last attempt, ms. Clients that depend on the call wait 30 s. */
const ATTEMPTS_MS = 15_000;
const RETRY = new Backoff(20, 1_000);
/** The most partitions in one request. */
const PARTITIONS_MAX = 1_000;

/** Errors after which a call is tried again, possibly at another coordinator. */
const PASSING: ReadonlySet<number> = new Set([
  Errors.NOT_COORDINATOR,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
]);

export interface DefaultStatePersisterOptions {
  readonly channel: LeaderChannel;
  /**
   * Returns the partition of `__share_group_state` that holds a share partition. If the topic does not exist, the index
   * is -1 and the topic's creation is requested.
   */
  readonly statePartitionOf: (key: string) => TopicPartition;
  /** Whether this broker knows the partition. If so, a coordinator that does not know it is only behind. */
  readonly hasPartition: (topicId: Uuid, partition: number) => boolean;
  /** The share coordinator of this broker. */
  readonly coordinator: () => ShareStatePersister;
}

/** Returns the leadership that entitles this broker to replace a share partition's state; `undefined` if it has none. */
export type StateOwner = (groupId: string, topicId: Uuid, partition: number) => Leadership | undefined;

/** A call for one partition. */
interface PartitionCall {
  readonly api: ShareStateApi;
  readonly groupId: string;
  readonly topicId: Uuid;
  /** The partition's entry in the request. */
  readonly data: { readonly partition: number };
  readonly key: string;
  /** For a call that replaces the state: the leadership in which it was decided. */
  readonly decision: { readonly owner: StateOwner; readonly leadership: Leadership | undefined } | undefined;
  readonly isWanted: (() => boolean) | undefined;
  /** Monotonic, ms. */
  readonly lastAttemptMs: number;
  retries: number;
  readonly resolve: (result: SharePartitionResult) => void;
}

/**
 * Sends requests about share group state to the right share coordinators, local or remote. Calls to the same
 * coordinator in one turn of the event loop share a request for each API and group. A call is retried while its
 * coordinator is being elected, is loading or cannot be reached.
 *
 * An initialization or a deletion that takes effect late would undo what the group has done since. So requests are
 * stamped, and such a call ends when its leadership does, or when a later one replaces the same state.
 */
export class DefaultStatePersister {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: DefaultStatePersisterOptions;
  private readonly queue: LeaderQueue<PartitionCall>;
  /** The calls that wait for their next attempt. */
  private readonly pausing = new Map<PartitionCall, Timer>();
  /** The latest call that replaces a state, by the key of its share partition. */
  private readonly replacing = new Map<string, PartitionCall>();
  private readonly asking: EntryPacer;
  private readonly answering: EntryPacer;
  private closed = false;

  constructor(runtime: Runtime, logger: Logger, options: DefaultStatePersisterOptions) {
    this.runtime = runtime;
    this.logger = logger.child('share-state-persister');
    this.options = options;
    this.queue = new LeaderQueue(runtime.timers, {
      partitionsMax: PARTITIONS_MAX,
      kindOf: ({ api, groupId }) => `${api} ${groupId}`,
      keyOf: ({ key }) => key,
      send: (leader, calls) => this.request(leader, calls),
    });
    this.asking = new EntryPacer(runtime);
    this.answering = new EntryPacer(runtime);
  }

  /** Returns the persister of the group coordinator, or that of the partitions' leader. */
  onBehalfOf(owner: StateOwner): RetryingStatePersister {
    return {
      initialize: request => this.ask('initialize', request, { owner }),
      delete: request => this.ask('delete', request, { owner }),
      read: request => this.ask('read', request),
      write: request => this.ask('write', request),
      readSummary: request => this.ask('readSummary', request),
      asLongAs: isWanted => ({
        read: request => this.ask('read', request, { isWanted }),
        write: request => this.ask('write', request, { isWanted }),
      }),
    };
  }

  /** Closes the connections. Calls in progress end with COORDINATOR_NOT_AVAILABLE. */
  close(): void {
    this.closed = true;
    this.options.channel.close();
    for (const [call, timer] of [...this.pausing]) {
      timer.cancel();
      this.pausing.delete(call);
      this.send(call);
    }
  }

  private async ask<Api extends ShareStateApi>(
    api: Api,
    { groupId, topics }: ShareStateRequest,
    { owner, isWanted }: { readonly owner?: StateOwner; readonly isWanted?: () => boolean } = {},
  ): Promise<ShareStateAnswer<Api>> {
    const lastAttemptMs = this.runtime.clock.monotonicMs() + ATTEMPTS_MS;
    const askOne = async (topicId: Uuid, data: PartitionCall['data']): Promise<SharePartitionResult> => {
      const decision = owner && { owner, leadership: owner(groupId, topicId, data.partition) };
      await this.asking.admit();
      const key = sharePartitionKey(groupId, topicId, data.partition);
      const result = await new Promise<SharePartitionResult>(resolve =>
        this.begin({
          api,
          groupId,
          topicId,
          data,
          key,
          decision,
          isWanted,
          lastAttemptMs,
          retries: 0,
          resolve,
        }),
      );
      await this.answering.admit();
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

  private begin(call: PartitionCall): void {
    if (call.decision !== undefined) {
      // The earlier call must not succeed either: its caller would use a state that this call then replaces.
      const earlier = this.replacing.get(call.key);
      if (earlier !== undefined)
        this.fail(earlier, Errors.NOT_COORDINATOR, 'a later request has replaced this one');
      this.replacing.set(call.key, call);
    }
    this.send(call);
  }

  /** Ends a call that is not wanted any more, or whose decision no longer holds. Returns whether the call goes on. */
  private goesOn(call: PartitionCall): boolean {
    const { decision, groupId, topicId, data, key } = call;
    if (call.isWanted?.() === false) {
      this.fail(call, Errors.NOT_COORDINATOR, 'the request was given up');
      return false;
    }
    if (decision === undefined) return true;
    if (this.replacing.get(key) !== call) return false;
    const now = decision.owner(groupId, topicId, data.partition);
    if (now !== undefined && now.leaderEpoch === decision.leadership?.leaderEpoch) return true;
    this.fail(call, Errors.NOT_COORDINATOR, 'the leader epoch has ended in which the change was decided');
    return false;
  }

  private send(call: PartitionCall): void {
    const { channel, statePartitionOf } = this.options;
    if (this.closed) {
      this.fail(call, Errors.COORDINATOR_NOT_AVAILABLE, 'this broker is stopping');
      return;
    }
    const brokerId = channel.leaderOf(statePartitionOf(call.key));
    if (brokerId === NO_LEADER) {
      this.retry(call, Errors.COORDINATOR_NOT_AVAILABLE, 'the share partition has no coordinator');
    } else if (brokerId === channel.nodeId) void this.request(brokerId, [call]);
    else this.queue.add(brokerId, call);
  }

  private finish(call: PartitionCall, result: SharePartitionResult): void {
    if (this.replacing.get(call.key) === call) this.replacing.delete(call.key);
    call.resolve(result);
  }

  private fail(call: PartitionCall, code: number, message: string | null): void {
    this.finish(call, failedPartition(call.api, call.data.partition, code, message));
  }

  private retry(call: PartitionCall, code: number, message: string | null): void {
    const pauseMs = RETRY.delayMs(call.retries++);
    if (this.closed || this.runtime.clock.monotonicMs() + pauseMs > call.lastAttemptMs) {
      this.fail(call, code, message);
      return;
    }
    const again = (): void => {
      this.pausing.delete(call);
      this.send(call);
    };
    this.pausing.set(call, this.runtime.timers.after(pauseMs, again));
  }

  /** Sends calls of one API and one group, then completes or retries each. Never rejects. */
  private async request(brokerId: number, queued: readonly PartitionCall[]): Promise<void> {
    const calls = queued.filter(call => this.goesOn(call));
    if (calls.length === 0) return;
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
    const { channel, statePartitionOf, coordinator } = this.options;
    const { api, groupId } = calls[0]!;
    // Each call's `data` has the type that its API expects.
    const body = { groupId, topics: topicsOf(calls) } as never;
    return channel.send(brokerId, {
      partitions: calls.map(({ key }) => statePartitionOf(key)),
      api: SHARE_STATE_APIS[api],
      body,
      ifLate: { decidedIn: () => calls.flatMap(({ decision }) => decision?.leadership ?? []) },
      read: (answer): ShareStateResponse => answer,
      here: () => coordinator()[api](body),
    });
  }

  private end(call: PartitionCall, result: SharePartitionResult): void {
    const { errorMessage } = result;
    const errorCode = coordinatorCodeOf(result.errorCode);
    const isNew =
      errorCode === Errors.UNKNOWN_TOPIC_OR_PARTITION &&
      this.options.hasPartition(call.topicId, call.data.partition);
    if (PASSING.has(errorCode) || isNew) this.retry(call, errorCode, errorMessage);
    else if (errorCode === Errors.NONE) this.finish(call, result);
    else this.fail(call, errorCode, errorMessage);
  }
}

function topicsOf(calls: readonly PartitionCall[]): ShareStateRequest['topics'] {
  const topics = Map.groupBy(calls, ({ topicId }) => topicId);
  return Array.from(topics, ([topicId, own]) => ({ topicId, partitions: own.map(({ data }) => data) }));
}

function resultsOf(groupId: string, { results }: ShareStateResponse): Map<string, SharePartitionResult> {
  const byKey = new Map<string, SharePartitionResult>();
  for (const { topicId, partitions } of results)
    for (const result of partitions) byKey.set(sharePartitionKey(groupId, topicId, result.partition), result);
  return byKey;
}
