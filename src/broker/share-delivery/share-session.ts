import type { Uuid } from '../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { type MemoryAccount, textBytesOf } from '../../common/base/heap-bytes.ts';

/** The epoch of a request that begins a session. */
export const INITIAL_EPOCH = 0;
/** The epoch of a request that ends a session. */
export const FINAL_EPOCH = -1;

export interface SharePartitionId {
  readonly topicId: Uuid;
  readonly partition: number;
}

/** The memory of a session without its ids, and of one of its partitions. */
const SESSION_BYTES = 1_000;
export const SESSION_PARTITION_BYTES = 350;

/** The partitions that one member of a share group fetches from this broker, so that its requests name only changes. */
export class ShareSession {
  readonly groupId: string;
  readonly memberId: string;
  /** Stops watching the member's connection for a disconnect. */
  readonly stopWatching: () => void;
  /** The epoch of the next request. */
  epoch = 1;
  /** The fetches of the session that are not answered yet. */
  readonly fetches = new Set<{ finish(): void }>();
  private readonly partitions = new Map<string, SharePartitionId>();
  /** The keys of the partitions that are new to the session, or whose last answer was an error. */
  private readonly unconfirmed = new Set<string>();

  constructor(groupId: string, memberId: string, stopWatching: () => void) {
    this.groupId = groupId;
    this.memberId = memberId;
    this.stopWatching = stopWatching;
  }

  get heapBytes(): number {
    const idBytes = textBytesOf(this.groupId) + textBytesOf(this.memberId);
    return SESSION_BYTES + idBytes + this.partitions.size * SESSION_PARTITION_BYTES;
  }

  has(id: SharePartitionId): boolean {
    return this.partitions.has(keyOf(id));
  }

  /** The partitions, rotated by the session epoch, so that no partition is always the last. */
  inTurn(): SharePartitionId[] {
    const all = [...this.partitions.values()];
    const first = all.length === 0 ? 0 : this.epoch % all.length;
    return [...all.slice(first), ...all.slice(0, first)];
  }

  /** Returns the partitions of `named` that are new to the session. */
  update(named: readonly SharePartitionId[], forgotten: readonly SharePartitionId[]): SharePartitionId[] {
    const added: SharePartitionId[] = [];
    for (const { topicId, partition } of named) {
      const id = { topicId, partition };
      if (this.partitions.has(keyOf(id))) continue;
      this.partitions.set(keyOf(id), id);
      this.unconfirmed.add(keyOf(id));
      added.push(id);
    }
    for (const key of forgotten.map(keyOf)) {
      this.partitions.delete(key);
      this.unconfirmed.delete(key);
    }
    return added;
  }

  /**
   * Returns the partitions that an answer lists besides `results`, although they have neither records nor an error: the
   * new ones, and the ones whose error is over.
   */
  alsoListed(results: readonly (SharePartitionId & { readonly error: unknown })[]): SharePartitionId[] {
    const { partitions, unconfirmed } = this;
    for (const result of results) unconfirmed.delete(keyOf(result));
    const listed = Array.from(unconfirmed, key => partitions.get(key)!);
    unconfirmed.clear();
    for (const result of results)
      if (result.error !== undefined && partitions.has(keyOf(result))) unconfirmed.add(keyOf(result));
    return listed;
  }

  /** Answers the fetches that wait, so that they acquire nothing for a member that has gone. */
  finishFetches(): void {
    for (const fetch of this.fetches) fetch.finish();
  }
}

/** The key of a partition in maps. */
export function keyOf({ topicId, partition }: SharePartitionId): string {
  return `${topicId}:${partition}`;
}

/** The share sessions of a broker, at most `max` of them (`group.share.max.share.sessions`). */
export class ShareSessions {
  private readonly max: () => number;
  /** By group and member. */
  private readonly groups = new Map<string, Map<string, ShareSession>>();
  private count = 0;
  private readonly account: MemoryAccount;

  constructor(max: () => number, account: MemoryAccount) {
    this.max = max;
    this.account = account;
  }

  get size(): number {
    return this.count;
  }

  hasGroup(groupId: string): boolean {
    return this.groups.has(groupId);
  }

  find(groupId: string, memberId: string): ShareSession | undefined {
    return this.groups.get(groupId)?.get(memberId);
  }

  /** Throws SHARE_SESSION_NOT_FOUND. */
  get(groupId: string, memberId: string): ShareSession {
    const session = this.find(groupId, memberId);
    if (session === undefined) {
      throw new KafkaError(Errors.SHARE_SESSION_NOT_FOUND, 'the member has no share session on this broker');
    }
    return session;
  }

  /**
   * Returns the session for a request with `epoch`, and advances its epoch. Throws SHARE_SESSION_NOT_FOUND or
   * INVALID_SHARE_SESSION_EPOCH.
   */
  next(groupId: string, memberId: string, epoch: number): ShareSession {
    const session = this.get(groupId, memberId);
    if (epoch === FINAL_EPOCH) {
      session.finishFetches();
      return session;
    }
    if (session.epoch !== epoch) {
      throw new KafkaError(
        Errors.INVALID_SHARE_SESSION_EPOCH,
        `the request has epoch ${epoch}, the share session is at ${session.epoch}`,
      );
    }
    session.epoch = epoch === 0x7fff_ffff ? 1 : epoch + 1;
    return session;
  }

  /**
   * Starts a session, replacing an earlier one of the same member. `watch` gets a function that returns the session,
   * and returns a function that stops watching its connection. Throws SHARE_SESSION_LIMIT_REACHED.
   */
  begin(groupId: string, memberId: string, watch: (session: () => ShareSession) => () => void): ShareSession {
    this.remove(this.find(groupId, memberId));
    if (this.count >= this.max()) {
      throw new KafkaError(
        Errors.SHARE_SESSION_LIMIT_REACHED,
        'this broker has no room for another share session',
      );
    }
    const session: ShareSession = new ShareSession(
      groupId,
      memberId,
      watch(() => session),
    );
    let members = this.groups.get(groupId);
    if (members === undefined) this.groups.set(groupId, (members = new Map()));
    members.set(memberId, session);
    this.count++;
    this.account.usedBytes += session.heapBytes;
    return session;
  }

  /** Returns false if the session was removed before. */
  remove(session: ShareSession | undefined): boolean {
    if (session === undefined) return false;
    const members = this.groups.get(session.groupId);
    if (members?.get(session.memberId) !== session) return false;
    members.delete(session.memberId);
    if (members.size === 0) this.groups.delete(session.groupId);
    this.count--;
    this.account.usedBytes -= session.heapBytes;
    session.stopWatching();
    session.finishFetches();
    return true;
  }
}
