import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { type ClusterClient, failOn } from '../../../common/client/cluster/cluster-client.ts';
import {
  fetchRequestOf,
  LAST_VERSION_WITH_NAMES,
  type PartitionAnswer,
  partitionAnswersOf,
} from '../../../common/client/cluster/fetch.ts';
import { FetchSize } from '../../../common/client/cluster/fetch-size.ts';
import { EARLIEST, LATEST, offsetsAt } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { FetcherSession } from '../../replication/follower/fetcher-session.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { openSource } from '../source/source-file.ts';
import { FETCH_VERSION_MIN } from '../source/source-survey.ts';
import type { FetchLimits } from './fetch-limits.ts';
import { type Standing, standingAfter, TRIAL_BYTES } from './lane-rules.ts';
import type { Link, PartitionCopy } from './partition-copy.ts';
import { FETCH } from '../../../common/protocol/messages/01-fetch.ts';

const MAX_WAIT_MS = 500;
const TIMEOUT_MS = 30_000;
/** The most records of one partition in an answer. */
const PARTITION_BYTES_MAX = 4 * 1024 * 1024;
/** The least time from one fetch to the next if the answer was small. Records then arrive in fewer, larger answers. */
const LINGER_MS = 25;
const SMALL_ANSWER_BYTES = 32 * 1024;
/** A sweep lists the ends of all partitions, and visits them all. An idle partition lags by up to this time. */
const SWEEP_MS = 2 * MAX_WAIT_MS;

const SESSION_ERRORS: ReadonlySet<number> = new Set([
  Errors.FETCH_SESSION_ID_NOT_FOUND,
  Errors.INVALID_FETCH_SESSION_EPOCH,
  Errors.FETCH_SESSION_TOPIC_ID_ERROR,
]);

/** The things that all loops of one mirror share on a broker. */
export interface LoopContext {
  readonly broker: MirrorBroker;
  readonly mirrorName: string;
  readonly limits: FetchLimits;
  onFetched(bytes: number): void;
}

/** Takes a link that has left a loop, for another loop. */
type OnMoved = (copy: PartitionCopy, link: Link, standing: Standing) => void;

interface Member {
  readonly copy: PartitionCopy;
  readonly link: Link;
  standing: Standing;
  /** The offset that the source's session has; `undefined` if the partition must be sent again. */
  sentOffset: Offset | undefined;
}

/**
 * Fetches partitions from one broker of the source, on one connection, as a consumer of uncommitted records. An answer
 * says nothing about a partition that it omits: some brokers do that when the answer is full, or their disk is slow.
 * So the loop also lists the ends of its partitions.
 */
export class FetchLoop {
  private readonly broker: MirrorBroker;
  private readonly context: LoopContext;
  private readonly address: HostAndPort;
  private readonly onMoved: OnMoved;
  private readonly size: FetchSize;
  private readonly members = new Map<PartitionCopy, Member>();
  /** By `partitionKey`, with the topic's name and with its id. Only a full fetch changes it. */
  private readonly asked = new Map<string, Member>();
  private readonly session = new FetcherSession();
  private readonly ended = new AbortController();
  private client: ClusterClient | undefined;
  private hasOtherMembers = false;
  /** The members that the last answer has concerned. Only their positions can have moved. */
  private visited: readonly Member[] = [];
  private sweptMs = Number.NEGATIVE_INFINITY;
  /** The members that were behind their source when they were last visited, and when there last was one. */
  private readonly behind = new Set<Member>();
  private behindMs: number;

  constructor(context: LoopContext, address: HostAndPort, onMoved: OnMoved) {
    this.broker = context.broker;
    this.context = context;
    this.address = address;
    this.onMoved = onMoved;
    this.size = new FetchSize(() => context.limits.bytesPerFetch);
    this.behindMs = this.broker.runtime.clock.monotonicMs();
  }

  get linkCount(): number {
    return this.members.size;
  }

  get isEnded(): boolean {
    return this.ended.signal.aborted;
  }

  add(copy: PartitionCopy, link: Link, standing: Standing): void {
    this.remove(copy);
    this.members.set(copy, { copy, link, standing, sentOffset: undefined });
    this.hasOtherMembers = true;
  }

  /** Drops the links that have ended. The loop ends with the last one, even if its broker is frozen. */
  prune(): void {
    for (const { copy, link } of this.members.values()) if (copy.link !== link) this.remove(copy);
    if (this.members.size > 0) return;
    this.ended.abort();
    this.client?.close();
  }

  /** Runs until the loop has no link left. Never rejects. */
  async run(): Promise<void> {
    const { limits, mirrorName } = this.context;
    limits.loops++;
    let previous: Promise<unknown> | undefined;
    try {
      for (this.prune(); !this.isEnded; this.prune()) {
        this.client ??= openSource(this.broker, mirrorName);
        const { committed, pauseMs } = await this.fetch(this.client);
        await previous;
        previous = committed;
        if (pauseMs > 0) await sleep(this.broker.runtime.timers, pauseMs, this.ended.signal);
      }
    } catch (error) {
      for (const { copy, link } of this.members.values()) copy.failLink(link, error);
      this.prune();
    } finally {
      limits.loops--;
    }
  }

  private remove(copy: PartitionCopy): void {
    const member = this.members.get(copy);
    if (member === undefined) return;
    this.members.delete(copy);
    this.behind.delete(member);
    this.hasOtherMembers = true;
  }

  private async fetch(client: ClusterClient): Promise<{ committed?: Promise<unknown>; pauseMs: number }> {
    const { clock, memory } = this.broker.runtime;
    const { session, size, context } = this;
    const { maxBytes } = size;
    const [askedMs, begunMs] = [clock.wallMs(), clock.monotonicMs()];
    const members = [...this.members.values()];
    const hasIds = members.every(({ link }) => link.sourceTopicId !== undefined);
    let frame: MemoryReference | undefined;
    const isSweep = this.hasOtherMembers || begunMs - this.sweptMs >= SWEEP_MS;
    if (isSweep) this.sweptMs = begunMs;
    // The fetch follows on the same connection without waiting, so the listing costs no round trip.
    const listing = isSweep ? this.listEnds(client, members, askedMs) : undefined;
    const fetching = client.send(
      'fetch from the source',
      this.address,
      FETCH,
      this.request(members, maxBytes),
      {
        timeoutMs: TIMEOUT_MS,
        minVersion: FETCH_VERSION_MIN,
        ...(!hasIds && { maxVersion: LAST_VERSION_WITH_NAMES }),
        onFrame: reference => {
          frame = reference;
        },
      },
    );
    const [response] = await Promise.all([fetching, listing]);
    if (SESSION_ERRORS.has(response.errorCode) && !session.isFull) {
      session.forget();
      return { pauseMs: 0 };
    }
    failOn('fetch from the source', response);
    session.onAnswer(response.sessionId);
    const answers = partitionAnswersOf(response);
    const bytes = answers.reduce((sum, each) => sum + each.bytes.length, 0);
    size.onAnswer(bytes, clock.monotonicMs() - begunMs);
    context.onFetched(bytes);
    memory.responses.take(bytes);
    let committed: Promise<unknown>;
    let moved: Member[] = [];
    try {
      const { answered, outside, filled } = await this.takeAnswers(answers, askedMs);
      this.visited = isSweep ? members : answered;
      await this.askBounds(client, outside);
      // A source that throttles answers as if nothing had changed.
      if (answers.length > 0 || response.throttleTimeMs === 0) {
        const hadRoom = bytes < maxBytes / 2;
        for (const { copy, link, standing } of this.visited)
          copy.attempt(link, log => copy.onAnswered(link, log, hadRoom && standing !== 'on trial'));
        moved = this.judge(member => hadRoom || filled.has(member));
      }
    } finally {
      frame?.release();
      const commits = this.visited.flatMap(({ copy }) => copy.commits.splice(0));
      committed = Promise.all(commits).then(() => memory.responses.release(bytes));
    }
    for (const { copy, link, standing } of moved) {
      this.remove(copy);
      this.onMoved(copy, link, standing);
    }
    const lingerMs = bytes < SMALL_ANSWER_BYTES ? begunMs + LINGER_MS - clock.monotonicMs() : 0;
    const throttleMs = Math.min(response.throttleTimeMs, TIMEOUT_MS);
    return { committed, pauseMs: Math.max(lingerMs, throttleMs, context.limits.record(bytes)) };
  }

  /** Gives the visited members their new standing, and returns those that belong to another loop now. */
  private judge(wasServed: (member: Member) => boolean): Member[] {
    const { behind } = this;
    const nowMs = this.broker.runtime.clock.monotonicMs();
    const present = this.visited.filter(({ copy, link }) => copy.link === link);
    for (const member of present) {
      const { copy, link } = member;
      if (copy.attempt(link, log => copy.isBehind(link, log))) behind.add(member);
      else behind.delete(member);
    }
    if (behind.size > 0) this.behindMs = nowMs;
    const calmMs = nowMs - this.behindMs;
    return present.filter(member => {
      const before = member.standing;
      const turn = { isBehind: behind.has(member), wasServed: wasServed(member), calmMs };
      member.standing = standingAfter(before, turn);
      if (member.standing === before) return false;
      member.sentOffset = undefined;
      return before === 'catching up' || member.standing === 'catching up';
    });
  }

  private request(members: readonly Member[], maxBytes: number) {
    const { session, asked } = this;
    if (this.hasOtherMembers) session.reset();
    this.hasOtherMembers = false;
    if (session.isFull) asked.clear();
    const positions = (session.isFull ? members : this.visited).flatMap(member => {
      const { copy, link } = member;
      const offset = copy.attempt(link, log => copy.positionOf(link, log));
      if (offset === undefined || (offset === member.sentOffset && !session.isFull)) return [];
      const { topicPartition, name } = copy.partition;
      const { sourceTopicId: topicId } = link;
      member.sentOffset = offset;
      if (session.isFull)
        asked.set(name, member).set(partitionKey(`:${topicId}`, topicPartition.partition), member);
      return [
        {
          topic: topicPartition.topic,
          partition: topicPartition.partition,
          offset,
          currentLeaderEpoch: link.leader.leaderEpoch,
          ...(topicId && { topicId }),
          ...(member.standing === 'on trial' && { maxBytes: TRIAL_BYTES }),
        },
      ];
    });
    return fetchRequestOf({
      positions,
      maxBytes,
      partitionMaxBytes: PARTITION_BYTES_MAX,
      maxWaitMs: MAX_WAIT_MS,
      sessionId: session.id,
      sessionEpoch: session.epoch,
    });
  }

  /** Returns the members that have an answer, those with records, and those whose end the source does not have. */
  private async takeAnswers(answers: readonly PartitionAnswer[], askedMs: number) {
    const { background } = this.broker.runtime.turns;
    const isOver = background.begin();
    const outside: Member[] = [];
    const seen = new Set<Member>();
    const filled = new Set<Member>();
    for (const answer of answers) {
      const member = this.asked.get(partitionKey(answer.topic || `:${answer.topicId}`, answer.partition));
      if (member === undefined || member.copy.link !== member.link || seen.has(member)) continue;
      seen.add(member);
      const { copy, link } = member;
      try {
        if (await copy.take(link, answer, askedMs)) outside.push(member);
      } catch (error) {
        copy.failLink(link, error);
      }
      if (answer.bytes.length > 0) filled.add(member);
      // Without a session the source serves partitions in the order of the request, so each must get its turn.
      if (answer.bytes.length > 0 && this.members.get(copy) === member) {
        this.members.delete(copy);
        this.members.set(copy, member);
      }
      if (isOver()) await background.next();
    }
    return { answered: [...seen], outside, filled };
  }

  /** A partition with an error gets no end. Its fetch reports any error that lasts. */
  private async listEnds(client: ClusterClient, members: readonly Member[], askedMs: number): Promise<void> {
    const answers = await this.offsetsOf(client, members, LATEST);
    await this.broker.runtime.turns.background.each(members, ({ copy, link }) => {
      const answer = answers.get(copy.partition.name);
      if (answer !== undefined && 'offset' in answer)
        copy.attempt(link, log => copy.onEnd(link, log, answer.offset, askedMs));
    });
  }

  /** The offsets or errors of `members`, by `partitionKey`. */
  private async offsetsOf(client: ClusterClient, members: readonly Member[], timestamp: number) {
    const queries = members.map(({ copy, link }) => ({
      ...copy.partition.topicPartition,
      timestamp,
      currentLeaderEpoch: link.leader.leaderEpoch,
    }));
    return new Map(await offsetsAt(client, this.address, queries, false));
  }

  /** Unlike a fetch, ListOffsets never gives the old high watermark of a new leader. */
  private async askBounds(client: ClusterClient, members: readonly Member[]): Promise<void> {
    if (members.length === 0) return;
    const offsetsFor = async (timestamp: number) => {
      const answers = await this.offsetsOf(client, members, timestamp);
      return (name: string): Offset => {
        const answer = answers.get(name);
        if (answer instanceof KafkaError) throw answer;
        if (answer !== undefined && answer.offset >= 0) return answer.offset;
        throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the source does not return its offsets');
      };
    };
    const [startOf, endOf] = [await offsetsFor(EARLIEST), await offsetsFor(LATEST)];
    for (const { copy, link } of members) {
      const { name } = copy.partition;
      copy.attempt(link, log => copy.onBounds(link, log, startOf(name), endOf(name)));
    }
  }
}
