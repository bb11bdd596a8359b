import { add64, type Int64, type Offset } from '../../../common/base/int64.ts';
import { describeLogDirs, type LogDirDescription } from '../../../common/client/admin/log-dirs.ts';
import {
  describeTopics,
  listTopics,
  type TopicPartitionState,
  type TopicState,
} from '../../../common/client/admin/topics.ts';
import { type ClusterDescription, describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { listOffsets } from '../../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../../common/client/cluster/topic-partition.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import type { Health } from '../api.ts';
import { counted, ifGiven, orRefusal, problemOf } from '../problem.ts';
import type { UserSession } from '../user-session.ts';

/* The answers of the cluster that several pages need. */

export function clusterOf(session: UserSession): Promise<ClusterDescription> {
  return session.cached('cluster', () => describeCluster(session.client));
}

/** The topics that the user may describe. */
export function topicsOf(session: UserSession): Promise<TopicState[]> {
  return session.cached('topics', async () => (await listTopics(session.client)).map(withInternalMark));
}

/** Brokers do not call the tier's catalog internal, but it is the cluster's own topic too. */
export function withInternalMark(topic: TopicState): TopicState {
  return topic.name === InternalTopic.REMOTE_LOG_METADATA ? { ...topic, isInternal: true } : topic;
}

export function partitionsOf({ name, partitions }: TopicState): TopicPartition[] {
  return partitions.map(({ partition }) => ({ topic: name, partition }));
}

export function healthOf({ leader, replicas, isr }: TopicPartitionState): Health {
  if (leader < 0) return 'offline';
  return isr.length < replicas.length ? 'under-replicated' : 'ok';
}

/**
 * Joins the lists of all brokers, each of which coordinates some partitions of `stateTopic`. `notes` says which of the
 * `things` are missing. Rejects only if no broker answers.
 */
export async function listAtCoordinators<Item>(
  session: UserSession,
  things: string,
  stateTopic: string,
  list: (broker: HostAndPort & { readonly id: number }) => Promise<Item[]>,
): Promise<{ items: Item[]; notes: string[] }> {
  const brokers = Array.from(await session.client.brokers(), ([id, address]) => ({ ...address, id }));
  const [answers, states] = await Promise.all([
    Promise.all(brokers.sort((a, b) => a.id - b.id).map(broker => orRefusal(list(broker)))),
    ifGiven(describeTopics(session.client, [stateTopic])),
  ]);
  const notes = answers.flatMap((answer, index) =>
    answer instanceof KafkaError
      ? [
          `The ${things} that broker ${brokers[index]!.id} coordinates are missing. ${problemOf(answer).message}`,
        ]
      : [],
  );
  if (answers.every(each => each instanceof KafkaError) && answers[0] !== undefined)
    throw new KafkaError(answers[0].code, notes.join(' '));
  const leaderless = states?.[0]?.partitions.filter(({ leader }) => leader < 0).length ?? 0;
  if (leaderless > 0)
    notes.push(
      `Some ${things} may be missing, because no broker leads ${counted(leaderless, 'partition')} of ${stateTopic}.`,
    );
  return { items: answers.flatMap(answer => (answer instanceof KafkaError ? [] : answer)), notes };
}

/** A sentence for each broker that has replicas of these topics and does not answer. */
export async function notesOnReplicas(
  session: UserSession,
  topics: readonly TopicState[],
): Promise<string[]> {
  const disks = await disksOf(session);
  const ids = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
  return [...ids]
    .sort((a, b) => a - b)
    .flatMap(id => {
      const answer = disks.get(id);
      if (answer === undefined) return [`Broker ${id} is down, so the sizes leave out its replicas.`];
      if (!(answer instanceof KafkaError && isRetriable(answer.code))) return [];
      return [
        `Broker ${id} does not answer. The sizes leave out its replicas, and they may no longer be in sync.`,
      ];
    });
}

/** The log directories of each running broker, or the reason why it has not told them. */
export function disksOf(session: UserSession): Promise<Map<number, LogDirDescription[] | KafkaError>> {
  return session.cached('disks', async () => {
    const running = (await clusterOf(session)).brokers.filter(({ fenced }) => !fenced);
    const answers = await Promise.all(
      running.map(broker => orRefusal(describeLogDirs(session.client, broker))),
    );
    return new Map(running.map(({ id }, index) => [id, answers[index]!]));
  });
}

/** The size in bytes of each partition's largest replica, and of all its replicas, by {@link partitionKey}. */
export function sizesOf(session: UserSession): Promise<Map<string, { largest: number; all: number }>> {
  return session.cached('sizes', async () => {
    const sizes = new Map<string, { largest: number; all: number }>();
    for (const directories of (await disksOf(session)).values()) {
      if (directories instanceof KafkaError) continue;
      for (const { topic, partition, size } of directories.flatMap(({ replicas }) => replicas)) {
        const key = partitionKey(topic, partition);
        const { largest, all } = sizes.get(key) ?? { largest: 0, all: 0 };
        sizes.set(key, { largest: Math.max(largest, Number(size)), all: all + Number(size) });
      }
    }
    return sizes;
  });
}

/** Looks offsets up once, by {@link partitionKey}. A partition whose leader does not answer is left out. */
export async function offsetsOf(
  { client }: UserSession,
  partitions: readonly TopicPartition[],
  timestamp: number,
  onlyCommitted = false,
): Promise<Map<string, Offset>> {
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, timestamp }));
  const found = await ifGiven(listOffsets(client, queries, { onlyCommitted, waitMs: 0 }));
  const offsets = new Map<string, Offset>();
  for (const [key, answer] of found ?? []) {
    if (!(answer instanceof KafkaError) && answer.offset >= 0) offsets.set(key, answer.offset);
  }
  return offsets;
}

/** The sum of the known values; `undefined` if none is known. */
export function sumOfKnown(values: Iterable<Int64 | undefined>): Int64 | undefined {
  let sum: Int64 | undefined;
  for (const value of values) if (value !== undefined) sum = add64(sum ?? 0, value);
  return sum;
}
