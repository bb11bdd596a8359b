import type { Uuid } from '../../base/uuid.ts';
import { KafkaError } from '../../protocol/errors.ts';
import {
  DESCRIBE_TOPIC_USAGE,
  type DescribeTopicUsageResponse,
  NO_TIME,
} from '../../protocol/messages/30016-describe-topic-usage.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type FoundOffset, LATEST, offsetsAt, REPORT_WAIT_MS } from '../cluster/list-offsets.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { askBrokers, type BrokerAnswers, type MissingBroker } from './ask-brokers.ts';
import type { TopicState } from './topics.ts';

/** The special timestamp of ListOffsets for the record with the highest timestamp (KIP-734). */
const MAX_TIMESTAMP = -3;
const RETRY_MS = 400;

/**
 * The last write to a topic, or the last commit in it.
 *
 * | state     | meaning                                                | `timeMs`                              |
 * |-----------|--------------------------------------------------------|---------------------------------------|
 * | `at`      | it is known                                            | its time                              |
 * | `before`  | the last record has left the brokers' disks            | the write was no later                |
 * | `none`    | the topic never had a record, or no commit is stored   | `undefined`                           |
 * | `unknown` | a partition or a coordinator has not answered          | the latest that others know, if any   |
 */
export interface LastUse {
  readonly state: 'at' | 'before' | 'none' | 'unknown';
  readonly timeMs: number | undefined;
}

export interface TopicUsage {
  readonly lastWrite: LastUse;
  /** The highest timestamp of the records on brokers that do not tell their last write. Producers choose it. */
  readonly newestTimestampMs: number | undefined;
  readonly lastCommit: LastUse;
  /** The groups with members that subscribe to the topic; `undefined` if a coordinator has not answered. */
  readonly activeGroups: number | undefined;
}

export interface ClusterUsage {
  /** By the name of the topic. */
  readonly topics: ReadonlyMap<string, TopicUsage>;
  readonly missingBrokers: readonly MissingBroker[];
}

type Answers = BrokerAnswers<DescribeTopicUsageResponse>;

/** The part of one broker in a topic's usage. Its times are on this machine's clock. */
type Part = DescribeTopicUsageResponse['topics'][number] & { readonly broker: number };

/**
 * Finds the last write and the last commit of `topics`. The number of round trips in a row does not depend on the
 * number of topics or brokers. It waits briefly for coordinators that are loading.
 */
export async function describeTopicUsage(
  client: ClusterClient,
  topics: readonly TopicState[],
): Promise<ClusterUsage> {
  const { clock } = client.runtime;
  const retry = new RetryTimer(client.runtime, REPORT_WAIT_MS, RETRY_MS);
  for (;;) {
    const askedMs = clock.wallMs();
    const answers = await askBrokers(client, 'report the usage of topics', DESCRIBE_TOPIC_USAGE, {});
    const isLoading = answers.answered.some(({ answer }) => answer.commitStores.some(each => each.isLoading));
    if (isLoading && !retry.isExpired) {
      await retry.pause();
      continue;
    }
    const parts = partsByTopic(answers, askedMs, clock.wallMs());
    const ends = await logEndsOfOthers(client, topics, answers);
    const hasAllCommits = coversAllCommits(answers);
    const usageOf = (topic: TopicState): TopicUsage => {
      const own = parts.get(topic.id) ?? [];
      return { ...writesOf(topic, own, ends), ...commitsOf(own, hasAllCommits) };
    };
    return {
      topics: new Map(topics.map(topic => [topic.name, usageOf(topic)])),
      missingBrokers: answers.missing.map(({ address: _, ...broker }) => broker),
    };
  }
}

function partsByTopic({ answered }: Answers, askedMs: number, nowMs: number): Map<Uuid, Part[]> {
  const parts = answered.flatMap(({ id, answer }) => {
    // A broker whose clock is behind would make its topics look older than they are.
    const behindMs = Math.max(0, askedMs - answer.brokerTimestamp);
    const local = (ms: number): number => (ms === NO_TIME ? NO_TIME : Math.min(nowMs, ms + behindMs));
    return answer.topics.map(topic => ({
      ...topic,
      broker: id,
      writtenMs: local(topic.writtenMs),
      writtenBeforeMs: local(topic.writtenBeforeMs),
      committedMs: local(topic.committedMs),
    }));
  });
  return Map.groupBy(parts, ({ topicId }) => topicId);
}

/** Whether every partition of the topics that store commits was read by some broker. */
function coversAllCommits({ answered }: Answers): boolean {
  const stores = answered.flatMap(({ answer }) => answer.commitStores);
  return (
    answered.length > 0 &&
    Map.groupBy(stores, ({ name }) => name)
      .values()
      .every(ofTopic => {
        const read = new Set(ofTopic.flatMap(({ readPartitions }) => readPartitions));
        return ofTopic.every(({ partitionCount }) => read.size >= partitionCount);
      })
  );
}

function commitsOf(
  parts: readonly Part[],
  isComplete: boolean,
): Pick<TopicUsage, 'lastCommit' | 'activeGroups'> {
  const timeMs = latest(parts.map(({ committedMs }) => committedMs));
  if (!isComplete) return { lastCommit: { state: 'unknown', timeMs }, activeGroups: undefined };
  return {
    lastCommit: { state: timeMs === undefined ? 'none' : 'at', timeMs },
    activeGroups: parts.reduce((sum, { activeGroups }) => sum + activeGroups, 0),
  };
}

function writesOf(
  { name, partitions }: TopicState,
  parts: readonly Part[],
  { ends, newest }: LogEnds,
): Pick<TopicUsage, 'lastWrite' | 'newestTimestampMs'> {
  const keys = partitions.map(({ partition }) => partitionKey(name, partition));
  const newestTimestampMs = latest(keys.map(key => Number(newest.get(key)?.timestamp ?? NO_TIME)));
  // Only the leader that the metadata names counts, because a broker that is cut off may still think that it leads.
  const led = new Map(parts.map(({ broker, ledPartitions }) => [broker, new Set(ledPartitions)]));
  const isComplete =
    partitions.length > 0 &&
    partitions.every(
      ({ partition, leader }, index) =>
        led.get(leader)?.has(partition) || ends.get(keys[index]!)?.offset === 0,
    );
  const writtenMs = latest(parts.map(each => each.writtenMs));
  if (!isComplete) return { lastWrite: { state: 'unknown', timeMs: writtenMs }, newestTimestampMs };
  const timeMs = latest([writtenMs ?? NO_TIME, ...parts.map(each => each.writtenBeforeMs)]);
  const state = timeMs === undefined ? 'none' : timeMs === writtenMs ? 'at' : 'before';
  return { lastWrite: { state, timeMs }, newestTimestampMs };
}

function latest(times: readonly number[]): number | undefined {
  const timeMs = times.reduce((a, b) => Math.max(a, b), NO_TIME);
  return timeMs < 0 ? undefined : timeMs;
}

/** By {@link partitionKey}. A partition whose look-up has failed has no entry. */
interface LogEnds {
  readonly ends: ReadonlyMap<string, FoundOffset>;
  readonly newest: ReadonlyMap<string, FoundOffset>;
}

/** Asks the brokers that lack DescribeTopicUsage what Apache Kafka's protocol tells about the partitions that they lead. */
async function logEndsOfOthers(
  client: ClusterClient,
  topics: readonly TopicState[],
  { missing }: Answers,
): Promise<LogEnds> {
  const lookUp = async (id: number, address: HostAndPort, timestamp: number) => {
    const queries = topics.flatMap(({ name: topic, partitions }) =>
      partitions
        .filter(({ leader }) => leader === id)
        .map(({ partition }) => ({ topic, partition, timestamp })),
    );
    try {
      return queries.length === 0
        ? []
        : await offsetsAt(client, address, queries, false, timestamp === LATEST);
    } catch (error) {
      if (error instanceof KafkaError) return [];
      throw error;
    }
  };
  const others = missing.filter(({ kind }) => kind === 'unsupported');
  const lookUpAll = async (timestamp: number) => {
    const answers = await Promise.all(others.map(({ id, address }) => lookUp(id, address, timestamp)));
    return new Map(
      answers.flat().flatMap(([key, found]) => (found instanceof KafkaError ? [] : [[key, found] as const])),
    );
  };
  const [ends, newest] = await Promise.all([lookUpAll(LATEST), lookUpAll(MAX_TIMESTAMP)]);
  return { ends, newest };
}
