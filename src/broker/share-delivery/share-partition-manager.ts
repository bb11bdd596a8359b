import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { DeadLetterCount } from './dead-letter-queue.ts';
import { ShareFetch, type ShareFetchParams, type ShareFetchResult } from './share-fetch.ts';
import type { ShareLogs, ShareTopicPartition } from './share-log.ts';
import { type ShareAcknowledgement, SharePartition, type ShareServices } from './share-partition.ts';
import {
  FINAL_EPOCH,
  INITIAL_EPOCH,
  keyOf,
  type SharePartitionId,
  type ShareSession,
  ShareSessions,
} from './share-session.ts';
import { StateGate } from '../memory/state-gate.ts';
import { SESSION_PARTITION_BYTES } from './share-session.ts';

export interface SharePartitionManagerOptions extends ShareServices {
  readonly logs: ShareLogs;
  /** `group.share.max.share.sessions` */
  readonly maxSessions: () => number;
}

/** The memory of a share partition with a few dozen ranges of records in flight. */
const PARTITION_BYTES = 10_000;

/** The part of a ShareFetch request that concerns the session. */
export interface ShareSessionRequest {
  readonly groupId: string;
  readonly memberId: string;
  readonly epoch: number;
  readonly partitions: readonly SharePartitionId[];
  readonly forgotten: readonly SharePartitionId[];
  readonly hasAcknowledgements: boolean;
  /** Calls `callback` when the connection of the member closes, until the returned function is called. */
  readonly onDisconnect: (callback: () => void) => () => void;
}

/**
 * Delivers records to share groups from the partitions that this broker leads. It keeps the members' sessions and the
 * share partitions. A share partition is loaded when a member first fetches it, and closed when no member is left.
 */
export class SharePartitionManager {
  private readonly options: SharePartitionManagerOptions;
  private readonly sessions: ShareSessions;
  /** By group, then by topic id and partition. */
  private readonly groups = new Map<string, Map<string, SharePartition>>();
  private readonly memory: StateGate;
  private isClosed = false;

  constructor(options: SharePartitionManagerOptions) {
    this.options = options;
    const { runtime, logger } = options;
    this.memory = new StateGate(
      runtime,
      logger,
      runtime.memory.shareSessions,
      Errors.SHARE_SESSION_LIMIT_REACHED,
    );
    this.sessions = new ShareSessions(options.maxSessions, this.memory);
  }

  get sessionCount(): number {
    return this.sessions.size;
  }

  /** The number of share partitions in memory. */
  get partitionCount(): number {
    let count = 0;
    for (const partitions of this.groups.values()) count += partitions.size;
    return count;
  }

  /** The share partitions with dead letters that are not written yet. */
  *waitingDeadLetters(): Generator<DeadLetterCount> {
    for (const partitions of this.groups.values()) {
      for (const { groupId, partition, waitingDeadLetters: count } of partitions.values())
        if (count > 0) yield { groupId, topic: partition.topic, count };
    }
  }

  /** The records that were deleted or corrupt before their dead letters were written, by group and topic. */
  lostDeadLetters(): Iterable<DeadLetterCount> {
    return this.options.deadLetters.losses;
  }

  // Sessions.

  /**
   * The session of a ShareFetch request. Throws SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH,
   * SHARE_SESSION_LIMIT_REACHED, and INVALID_REQUEST for acknowledgements in the first request of a session.
   */
  openSession(request: ShareSessionRequest): ShareSession {
    const { groupId, memberId, epoch, partitions, forgotten } = request;
    if (epoch !== INITIAL_EPOCH) {
      const session = this.sessions.get(groupId, memberId);
      const added = epoch === FINAL_EPOCH ? 0 : partitions.filter(id => !session.has(id)).length;
      if (added > 0)
        this.memory.admitGrowth('more partitions in a share session', added * SESSION_PARTITION_BYTES);
      this.sessions.next(groupId, memberId, epoch);
      if (epoch !== FINAL_EPOCH) this.updateSession(session, partitions, forgotten);
      return session;
    }
    if (request.hasAcknowledgements) {
      throw new KafkaError(
        Errors.INVALID_REQUEST,
        'the first request of a share session acknowledges records',
      );
    }
    const bytes = partitions.length * SESSION_PARTITION_BYTES;
    if (this.sessions.hasGroup(groupId)) this.memory.admitGrowth('a share session', bytes);
    else this.memory.admitNew('the share session of a new group', bytes);
    const session = this.sessions.begin(groupId, memberId, current =>
      request.onDisconnect(() => void this.endSession(current())),
    );
    this.updateSession(session, partitions, []);
    for (const partition of this.groups.get(groupId)?.values() ?? []) partition.setWanted(true);
    return session;
  }

  private updateSession(
    session: ShareSession,
    named: readonly SharePartitionId[],
    forgotten: readonly SharePartitionId[],
  ): void {
    const loaded = this.groups.get(session.groupId);
    const { heapBytes } = session;
    const added = session.update(named, forgotten);
    this.memory.usedBytes += session.heapBytes - heapBytes;
    for (const id of added) loaded?.get(keyOf(id))?.onMemberAdded();
  }

  /** The session of a ShareAcknowledge request. Throws as {@link openSession}. */
  acknowledgeSession(groupId: string, memberId: string, epoch: number): ShareSession {
    if (epoch === INITIAL_EPOCH) {
      throw new KafkaError(Errors.INVALID_SHARE_SESSION_EPOCH, 'a share session begins with a fetch');
    }
    return this.sessions.next(groupId, memberId, epoch);
  }

  /** Ends the session of a member that has left or disconnected, and releases its records. */
  async endSession(session: ShareSession): Promise<void> {
    if (!this.sessions.remove(session)) return;
    const { groupId, memberId } = session;
    const partitions = [...(this.groups.get(groupId)?.values() ?? [])];
    const { answers } = this.options.runtime.turns;
    // Between two turns, the member may open a new session and acquire records.
    await answers.map(partitions, async partition => {
      if (this.sessions.find(groupId, memberId) === undefined) await partition.release(memberId);
    });
    await answers.map(partitions, async partition => {
      if (!this.sessions.hasGroup(groupId)) partition.setWanted(false);
    });
  }

  /** How long a member of the group may keep a record, ms. */
  recordLockDurationMs(groupId: string): number {
    return this.options.config(groupId).recordLockDurationMs;
  }

  // Records.

  /**
   * Fetches records for a member. `onComplete` gets results for the partitions that have records or errors, or no
   * results if the member's session ends first. Returns a function that ends the fetch without an answer.
   */
  fetch(
    groupId: string,
    params: ShareFetchParams,
    partitions: readonly ShareTopicPartition[],
    onComplete: (results: readonly ShareFetchResult[]) => void,
  ): () => void {
    const session = this.sessions.find(groupId, params.memberId);
    if (session === undefined) {
      onComplete([]);
      return () => {};
    }
    const targets = partitions.map(each => ({
      topicId: each.topicId,
      partition: each.partition,
      open: () => this.open(groupId, each),
    }));
    const fetch = new ShareFetch(this.options.runtime, params, targets, results => {
      session.fetches.delete(fetch);
      onComplete(results);
    });
    session.fetches.add(fetch);
    fetch.start();
    return () => {
      session.fetches.delete(fetch);
      fetch.cancel();
    };
  }

  private open(groupId: string, id: ShareTopicPartition): SharePartition | KafkaError {
    const key = keyOf(id);
    const known = this.groups.get(groupId)?.get(key);
    if (known !== undefined) return known;
    try {
      if (this.isClosed) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the broker is stopping');
      // Clients retry this error of a partition.
      if (!this.memory.hasRoomToGrow())
        throw new KafkaError(
          Errors.COORDINATOR_NOT_AVAILABLE,
          'the broker has no memory for the share partition',
        );
      const log = this.options.logs.open(id);
      const partition: SharePartition = new SharePartition(groupId, id, log, this.options, () => {
        const partitions = this.groups.get(groupId);
        if (partitions?.get(key) === partition) {
          partitions.delete(key);
          this.memory.usedBytes -= PARTITION_BYTES;
        }
        if (partitions?.size === 0) this.groups.delete(groupId);
      });
      let partitions = this.groups.get(groupId);
      if (partitions === undefined) this.groups.set(groupId, (partitions = new Map()));
      partitions.set(key, partition);
      this.memory.usedBytes += PARTITION_BYTES;
      return partition;
    } catch (error) {
      if (error instanceof KafkaError) return error;
      throw error;
    }
  }

  /**
   * Acknowledges records of one partition. Resolves when that is stored. Rejects with KafkaError: then none of the
   * acknowledgements has effect.
   */
  async acknowledge(
    groupId: string,
    memberId: string,
    id: ShareTopicPartition,
    acknowledgements: readonly ShareAcknowledgement[],
  ): Promise<void> {
    const partition = this.groups.get(groupId)?.get(keyOf(id));
    if (partition === undefined) {
      // Throws if the partition has moved, so that the member learns its new leader.
      this.options.logs.open(id).close();
      throw new KafkaError(
        Errors.INVALID_RECORD_STATE,
        'this broker has handed out no records of the partition',
      );
    }
    await partition.acknowledge(memberId, acknowledgements);
  }

  /** Ends all fetches. */
  shutdown(): void {
    this.isClosed = true;
    const error = new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the broker is stopping');
    for (const partitions of [...this.groups.values()]) {
      for (const partition of [...partitions.values()]) partition.close(error);
    }
    this.options.deadLetters.close();
  }
}
