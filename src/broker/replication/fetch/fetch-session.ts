import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { Clock, Random } from '../../../common/runtime/runtime.ts';
import { CONSUMER, type FetchPartition } from './fetch-params.ts';
import { FetchTarget, type FetchTargetOwner, type TargetRead } from './fetch-target.ts';
import type { PartitionProgress } from '../partition/partition-waits.ts';
import type { FetchSource } from '../partition/replica.ts';
import type { MemoryPart } from '../../../common/runtime/memory-part.ts';

/**
 * Incremental fetches (KIP-227): a client names its partitions once and then only what changed, and the answers hold
 * only what has news.
 *
 * ```text
 *  request (session id, epoch)   meaning
 *  any, -1                       a full fetch without a session; ends the session named
 *  any,  0                       a full fetch that asks for a session; ends the session named
 *  id,   n > 0                   the n-th incremental fetch of session id
 * ```
 *
 * A session watches its partitions. Those that have changed since they were last read, and those that the request
 * names, are *due*; the others are not looked at, so that thousands of idle partitions cost nothing.
 */
export const FINAL_EPOCH = -1;
export const INITIAL_EPOCH = 0;
export const NO_SESSION = 0;

/** Until then a session that is in use is not evicted for a new one, ms. Kafka's figure. */
const EVICTION_MIN_MS = 120_000;
/** The heap that a partition of a session takes, beside two copies of its topic's name. */
const TARGET_BYTES = 400;

/** A partition as a Fetch request names it: by topic name up to v12, by topic id from v13. */
export interface RequestedPartition extends FetchPartition {
  readonly topic: string;
}

/** Topic lookups for {@link FetchSessions}. */
export interface TopicNames {
  nameOf(topicId: Uuid): string | undefined;
}

export interface FetchSessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly usesTopicIds: boolean;
  /** The broker id of a follower, else {@link CONSUMER}. */
  readonly replicaId: number;
  readonly partitions: readonly RequestedPartition[];
  readonly forgotten: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partition: number;
  }[];
}

/** Called when a target may have more to read. It runs inside an append, so it must only note the event. */
export type ProgressListener = (progress: PartitionProgress) => void;

/** One fetch request, combined with the state of its session. */
export interface FetchContext {
  /** If not 0, the response carries only this error. */
  readonly errorCode: number;
  /** The session, for the followers' state; undefined where there is none. */
  readonly source: FetchSource | undefined;
  /** The response includes every target, changed or not. */
  readonly isFull: boolean;
  /** The targets to read now, in order. */
  due(): readonly FetchTarget[];
  /** Marks `target` as having nothing new. It is not read again until it reports progress. */
  settle(target: FetchTarget): void;
  /** Sets the listener for progress of the targets; undefined removes it. */
  listen(listener: ProgressListener | undefined): void;
  /** The client is gone: there will be no answer. */
  abandon(): void;
  /** Selects the reads that go into the response, and records them as sent. */
  finish(reads: readonly TargetRead[]): { sessionId: number; included: readonly TargetRead[] };
  /** Used when an empty response is sent instead: the targets stay due. Returns the session id, if there is one. */
  withhold(): number;
}

function keyOf(
  partition: { topic: string; topicId: Uuid; partition: number },
  usesTopicIds: boolean,
): string {
  return `${usesTopicIds ? partition.topicId : partition.topic}-${partition.partition}`;
}

function bytesOf(key: string): number {
  return TARGET_BYTES + 2 * key.length;
}

/** An incremental fetch session: the client's partitions, and which of them have changed. */
class FetchSession implements FetchTargetOwner, FetchSource, FetchContext {
  readonly id: number;
  readonly usesTopicIds: boolean;
  readonly isFollower: boolean;
  readonly replicaId: number;
  readonly targets = new Map<string, FetchTarget>();
  readonly createdMs: number;
  lastFetchMs: number;
  epoch = 1;
  /** The estimated memory of the targets. */
  bytes = 0;
  readonly errorCode = Errors.NONE;
  readonly isFull = false;
  /** The targets to read, in order. A target that returned records moves to the end. */
  private readonly dueTargets = new Set<FetchTarget>();
  private listener: ProgressListener | undefined;

  constructor(id: number, request: FetchSessionRequest, nowMs: number) {
    this.id = id;
    this.usesTopicIds = request.usesTopicIds;
    this.isFollower = request.replicaId !== CONSUMER;
    this.replicaId = request.replicaId;
    this.createdMs = nowMs;
    this.lastFetchMs = nowMs;
  }

  get source(): FetchSource {
    return this;
  }

  private add(key: string, target: FetchTarget): void {
    this.bytes += bytesOf(key);
    this.targets.set(key, target);
    this.dueTargets.add(target);
  }

  /** Takes over a target of the full fetch that begins the session. */
  take(key: string, target: FetchTarget): void {
    target.owner = this;
    this.add(key, target);
    // A late fetch begins a session too. Only a session that the follower uses may stand for its replica.
    target.awaitsNextFetch = this.isFollower;
  }

  update(request: FetchSessionRequest, names: TopicNames): void {
    for (const forgotten of request.forgotten) this.forget(keyOf(forgotten, this.usesTopicIds));
    for (const requested of request.partitions) {
      const key = keyOf(requested, this.usesTopicIds);
      const known = this.targets.get(key);
      const wanted = resolve(requested, this.usesTopicIds, names);
      if (known === undefined) {
        this.add(key, new FetchTarget(wanted, this));
      } else {
        // As in Apache Kafka, the id of a deleted topic keeps its name. The read then finds the topic gone or replaced.
        known.wanted = wanted.topic === undefined ? { ...wanted, topic: known.wanted.topic } : wanted;
        known.isNamed = true;
        known.isKnown = false;
        if (this.isFollower) known.repeatMissedStart();
        this.dueTargets.add(known);
      }
    }
    for (const target of this.dueTargets) {
      target.isNamed ||= target.awaitsNextFetch;
      target.awaitsNextFetch = false;
      // This broker may have learned of a topic since the last request.
      const { wanted } = target;
      if (wanted.topic === undefined) target.wanted = { ...wanted, topic: names.nameOf(wanted.topicId) };
    }
  }

  private forget(key: string): void {
    const target = this.targets.get(key);
    if (target === undefined) return;
    this.bytes -= bytesOf(key);
    this.targets.delete(key);
    this.dueTargets.delete(target);
    this.release(target);
  }

  /** The follower has dropped the partition, so its session's fetches no longer show that it is caught up. */
  private release(target: FetchTarget): void {
    const { partition } = target;
    target.watch(undefined);
    if (!this.isFollower || partition === undefined) return;
    const end = partition.log?.logEndOffset;
    if (end !== undefined) partition.replica(this.replicaId)?.detach(this, end);
  }

  end(): void {
    for (const target of this.targets.values()) this.release(target);
    this.targets.clear();
    this.dueTargets.clear();
  }

  onTargetProgress(target: FetchTarget, progress: PartitionProgress): void {
    this.dueTargets.add(target);
    this.listener?.(progress);
  }

  due(): readonly FetchTarget[] {
    return [...this.dueTargets];
  }

  settle(target: FetchTarget): void {
    this.dueTargets.delete(target);
  }

  listen(listener: ProgressListener | undefined): void {
    this.listener = listener;
  }

  abandon(): void {}

  finish(reads: readonly TargetRead[]): { sessionId: number; included: readonly TargetRead[] } {
    const included: TargetRead[] = [];
    for (const read of reads) {
      const { target, result } = read;
      if (!target.isNews(result)) continue;
      target.told(result);
      included.push(read);
      if ((result.data?.sizeInBytes ?? 0) > 0 && this.dueTargets.delete(target)) this.dueTargets.add(target);
    }
    return { sessionId: this.id, included };
  }

  withhold(): number {
    return this.id;
  }
}

/** A fetch that lists all its partitions and may start a session. */
class FullFetch implements FetchTargetOwner, FetchContext {
  readonly errorCode = Errors.NONE;
  readonly isFull = true;
  readonly isFollower: boolean;
  readonly source = undefined;
  private readonly targets: readonly FetchTarget[];
  private readonly onFinish: (targets: readonly FetchTarget[]) => number;
  private listener: ProgressListener | undefined;

  constructor(
    wanted: readonly FetchPartition[],
    isFollower: boolean,
    onFinish: (targets: readonly FetchTarget[]) => number,
  ) {
    this.isFollower = isFollower;
    this.targets = wanted.map(each => new FetchTarget(each, this));
    this.onFinish = onFinish;
  }

  due(): readonly FetchTarget[] {
    return this.targets;
  }

  settle(): void {}

  onTargetProgress(_target: FetchTarget, progress: PartitionProgress): void {
    this.listener?.(progress);
  }

  listen(listener: ProgressListener | undefined): void {
    this.listener = listener;
  }

  /** The targets that a new session has taken over stay watched. */
  abandon(): void {
    for (const target of this.targets) if (target.owner === this) target.watch(undefined);
  }

  finish(reads: readonly TargetRead[]): { sessionId: number; included: readonly TargetRead[] } {
    for (const { target, result } of reads) target.told(result);
    const sessionId = this.onFinish(this.targets);
    this.abandon();
    return { sessionId, included: reads };
  }

  /** As in Kafka, no session begins: the client asks for one again with its next full fetch. */
  withhold(): number {
    this.abandon();
    return NO_SESSION;
  }
}

/** The fetch sessions of a broker, at most `slots` of them. Consumers get none beyond the memory budget. */
export class FetchSessions {
  /** Sessions that were ended to make room for another. */
  evictions = 0;
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly slots: number;
  private readonly memory: MemoryPart;
  private bytes = 0;
  /** Least recently used first. */
  private readonly sessions = new Map<number, FetchSession>();

  constructor(clock: Clock, random: Random, slots: number, memory: MemoryPart) {
    this.memory = memory;
    memory.usedBytes = () => this.bytes;
    this.clock = clock;
    this.random = random;
    this.slots = slots;
  }

  get size(): number {
    return this.sessions.size;
  }

  open(request: FetchSessionRequest, names: TopicNames): FetchContext {
    const { sessionId, sessionEpoch, usesTopicIds } = request;
    if (sessionEpoch !== FINAL_EPOCH && sessionEpoch !== INITIAL_EPOCH)
      return this.incremental(request, names);
    if (sessionId !== NO_SESSION) this.remove(this.sessions.get(sessionId));
    const partitions = withoutRepeats(request.partitions, usesTopicIds);
    const wanted = partitions.map(requested => resolve(requested, usesTopicIds, names));
    return new FullFetch(wanted, request.replicaId !== CONSUMER, targets =>
      sessionEpoch === INITIAL_EPOCH ? this.create({ ...request, partitions }, targets) : NO_SESSION,
    );
  }

  private incremental(request: FetchSessionRequest, names: TopicNames): FetchContext {
    const session = this.sessions.get(request.sessionId);
    if (session === undefined || session.replicaId !== request.replicaId)
      return refused(Errors.FETCH_SESSION_ID_NOT_FOUND);
    if (session.epoch !== request.sessionEpoch) return refused(Errors.INVALID_FETCH_SESSION_EPOCH);
    if (session.usesTopicIds !== request.usesTopicIds) return refused(Errors.FETCH_SESSION_TOPIC_ID_ERROR);
    const bytesBefore = session.bytes;
    session.update(request, names);
    this.bytes += session.bytes - bytesBefore;
    if (session.targets.size === 0) {
      this.remove(session);
      return refused(Errors.NONE);
    }
    session.epoch = session.epoch === 0x7fff_ffff ? 1 : session.epoch + 1;
    session.lastFetchMs = this.clock.monotonicMs();
    this.sessions.delete(session.id);
    this.sessions.set(session.id, session);
    if (session.bytes <= bytesBefore || this.makeMemory(0, session.lastFetchMs) || session.isFollower)
      return session;
    this.evict(session);
    return refused(Errors.FETCH_SESSION_ID_NOT_FOUND);
  }

  /** The id of a new session for `request`, or {@link NO_SESSION} if there is no slot or no memory for it. */
  private create(request: FetchSessionRequest, targets: readonly FetchTarget[]): number {
    const nowMs = this.clock.monotonicMs();
    const isFollower = request.replicaId !== CONSUMER;
    const keys = request.partitions.map(requested => keyOf(requested, request.usesTopicIds));
    const bytes = keys.reduce((sum, key) => sum + bytesOf(key), 0);
    if (!this.makeMemory(bytes, nowMs) && !isFollower) return NO_SESSION;
    if (targets.length === 0 || !this.makeRoom(targets.length, isFollower, nowMs)) return NO_SESSION;
    const session = new FetchSession(this.newId(), request, nowMs);
    for (const [index, key] of keys.entries()) session.take(key, targets[index]!);
    this.bytes += session.bytes;
    this.sessions.set(session.id, session);
    return session.id;
  }

  private remove(session: FetchSession | undefined): boolean {
    if (session === undefined) return false;
    this.bytes -= session.bytes;
    session.end();
    return this.sessions.delete(session.id);
  }

  private evict(session: FetchSession): boolean {
    this.evictions++;
    return this.remove(session);
  }

  /** Evicts idle sessions until `bytes` more fit into the budget. Returns whether they fit. */
  private makeMemory(bytes: number, nowMs: number): boolean {
    const fits = (): boolean => this.bytes + bytes <= this.memory.limitBytes;
    for (const session of this.sessions.values()) {
      if (fits() || nowMs - session.lastFetchMs <= EVICTION_MIN_MS) break;
      this.evict(session);
    }
    return fits();
  }

  private newId(): number {
    for (;;) {
      const id = this.random.below(0x7fff_ffff) + 1;
      if (!this.sessions.has(id)) return id;
    }
  }

  /**
   * Evicts a session if the cache is full: an idle one, an old one smaller than the new one, or, for a follower, a
   * consumer's. Followers come first because without a session each of their fetches reads all partitions.
   */
  private makeRoom(partitionCount: number, isFollower: boolean, nowMs: number): boolean {
    if (this.slots <= 0) return false;
    if (this.sessions.size < this.slots) return true;
    const oldest: FetchSession = this.sessions.values().next().value!;
    if (nowMs - oldest.lastFetchMs > EVICTION_MIN_MS) return this.evict(oldest);
    for (const session of this.sessions.values()) {
      if (isFollower !== session.isFollower) {
        if (isFollower) return this.evict(session);
        continue;
      }
      const isOld = nowMs - session.createdMs > EVICTION_MIN_MS;
      if (isOld && session.targets.size < partitionCount) return this.evict(session);
    }
    return false;
  }
}

/** Removes duplicate partitions as Apache Kafka does: the last entry wins and takes the position of the first. */
function withoutRepeats(
  partitions: readonly RequestedPartition[],
  usesTopicIds: boolean,
): readonly RequestedPartition[] {
  if (partitions.length < 2) return partitions;
  const seen = new Map<string, Set<number>>();
  for (const { topic, topicId, partition } of partitions) {
    const name = usesTopicIds ? topicId : topic;
    let indexes = seen.get(name);
    if (indexes === undefined) seen.set(name, (indexes = new Set()));
    if (indexes.has(partition)) {
      return [...new Map(partitions.map(each => [keyOf(each, usesTopicIds), each])).values()];
    }
    indexes.add(partition);
  }
  return partitions;
}

function refused(errorCode: number): FetchContext {
  return {
    errorCode,
    source: undefined,
    isFull: true,
    due: () => [],
    settle() {},
    listen() {},
    abandon() {},
    finish: () => ({ sessionId: NO_SESSION, included: [] }),
    withhold: () => NO_SESSION,
  };
}

/** Adds the name of the topic to a partition that is requested by topic id. */
function resolve(wanted: RequestedPartition, usesTopicIds: boolean, names: TopicNames): FetchPartition {
  return usesTopicIds ? { ...wanted, topic: names.nameOf(wanted.topicId) } : wanted;
}
