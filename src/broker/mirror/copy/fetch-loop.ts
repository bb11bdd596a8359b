import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { type ClusterClient, failOn } from '../../../common/client/cluster/cluster-client.ts';
import {
  fetchRequestOf,
  LAST_VERSION_WITH_NAMES,
  type PartitionAnswer,
  partitionAnswersOf,
} from '../../../common/client/cluster/fetch.ts';
import { EARLIEST, LATEST, offsetsAt } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { FetcherSession } from '../../replication/follower/fetcher-session.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { openSource } from '../source/source-file.ts';
import { FETCH_VERSION_MIN } from '../source/source-survey.ts';
import type { FetchPace } from './fetch-pace.ts';
import type { Link, PartitionCopy } from './partition-copy.ts';
import { FETCH } from '../../../common/protocol/messages/01-fetch.ts';

const MAX_WAIT_MS = 500;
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

interface Member {
  readonly copy: PartitionCopy;
  readonly link: Link;
  /** The offset that the source's session has. */
  sentOffset: Offset | undefined;
}

/**
 * Fetches the partitions that one broker of the source leads, as a consumer of uncommitted records. An answer says
 * nothing about a partition that it omits: some brokers do that when the answer is full, or their disk is slow. So the
 * loop also lists the ends of its partitions.
 */
export class FetchLoop {
  private readonly broker: MirrorBroker;
  private readonly mirrorName: string;
  private readonly address: HostAndPort;
  private readonly pace: FetchPace;
  private readonly onFetched: (bytes: number) => void;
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

  constructor(
    broker: MirrorBroker,
    mirrorName: string,
    address: HostAndPort,
    pace: FetchPace,
    onFetched: (bytes: number) => void,
  ) {
    this.broker = broker;
    this.mirrorName = mirrorName;
    this.address = address;
    this.pace = pace;
    this.onFetched = onFetched;
  }

  get isEnded(): boolean {
    return this.ended.signal.aborted;
  }

  add(copy: PartitionCopy, link: Link): void {
    this.members.set(copy, { copy, link, sentOffset: undefined });
    this.hasOtherMembers = true;
  }

  /** Drops the links that have ended. The loop ends with the last one, even if its broker is frozen. */
  prune(): void {
    for (const { copy, link } of this.members.values()) {
      if (copy.link === link) continue;
      this.members.delete(copy);
      this.hasOtherMembers = true;
    }
    if (this.members.size > 0) return;
    this.ended.abort();
    this.client?.close();
  }

  /** Runs until the loop has no link left. Never rejects. */
  async run(): Promise<void> {
    const { limits } = this.pace;
    limits.loops++;
    let previous: Promise<unknown> | undefined;
    try {
      this.client = openSource(this.broker, this.mirrorName);
      for (this.prune(); !this.isEnded; this.prune()) {
        const { committed, pauseMs } = await this.fetch(this.client);
        await previous;
        previous = committed;
        if (pauseMs > 0) await sleep(this.broker.runtime.timers, pauseMs, this.ended.signal);
      }
    } catch (error) {
      if (errorCodeOf(error) === Errors.REQUEST_TIMED_OUT) this.pace.onTimeout();
      for (const { copy, link } of this.members.values()) copy.failLink(link, error);
      this.prune();
    } finally {
      limits.loops--;
    }
  }

  private async fetch(client: ClusterClient): Promise<{ committed?: Promise<unknown>; pauseMs: number }> {
    const { clock, memory } = this.broker.runtime;
    const { session, pace } = this;
    const { maxBytes, timeoutMs } = pace;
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
        timeoutMs,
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
    pace.onAnswer(bytes, clock.monotonicMs() - begunMs);
    this.onFetched(bytes);
    memory.responses.take(bytes);
    let committed: Promise<unknown>;
    try {
      const { answered, outside } = await this.takeAnswers(answers, askedMs);
      this.visited = isSweep ? members : answered;
      await this.askBounds(client, outside);
      // A source that throttles answers as if nothing had changed.
      if (answers.length > 0 || response.throttleTimeMs === 0) {
        for (const { copy, link } of this.visited)
          copy.attempt(link, log => copy.onAnswered(link, log, bytes < maxBytes / 2));
      }
    } finally {
      frame?.release();
      const commits = this.visited.flatMap(({ copy }) => copy.commits.splice(0));
      committed = Promise.all(commits).then(() => memory.responses.release(bytes));
    }
    const lingerMs = bytes < SMALL_ANSWER_BYTES ? begunMs + LINGER_MS - clock.monotonicMs() : 0;
    const throttleMs = Math.min(response.throttleTimeMs, timeoutMs);
    return { committed, pauseMs: Math.max(lingerMs, throttleMs, pace.limits.record(bytes)) };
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

  /** Returns the members that have an answer, and those among them whose end the source does not have. */
  private async takeAnswers(answers: readonly PartitionAnswer[], askedMs: number) {
    const { background } = this.broker.runtime.turns;
    const isOver = background.begin();
    const outside: Member[] = [];
    const seen = new Set<Member>();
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
      // Without a session the source serves partitions in the order of the request, so each must get its turn.
      if (answer.bytes.length > 0 && this.members.get(copy) === member) {
        this.members.delete(copy);
        this.members.set(copy, member);
      }
      if (isOver()) await background.next();
    }
    return { answered: [...seen], outside };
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
