import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { storedBatchesOf } from '../../../src/common/record/stored-batch.ts';
import { check, isComing } from '../../support/wire/pinged-client.ts';
import type { CountedCluster } from './counted-cluster.ts';

/* The requests that several operations share. Each goes straight to the right node, and rejects on any error. */

export const TIMEOUT_MS = 30_000;
export const COORDINATOR_KINDS = { group: 0, transaction: 1 } as const;
const ASK_AGAIN_MS = 100;

export const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

export function checkAll(what: string, results: readonly { errorCode: number }[]): void {
  check(what, results.length === 0 ? Errors.UNKNOWN_SERVER_ERROR : Errors.NONE);
  for (const { errorCode } of results) check(what, errorCode);
}

/** The preferred leader of a partition. That of partition 0 is the node that is restarted, and is not the controller. */
export function leaderOf({ ids }: CountedCluster, partition: number): number {
  return ids[(partition + 2) % ids.length]!;
}

/** Calls `ask` for all leaders at once, with their shares of a topic's partitions. */
export function atEachLeader<T>(
  { ids }: CountedCluster,
  partitions: number,
  ask: (partitions: number[]) => Promise<T>,
): Promise<T[]> {
  return Promise.all(
    ids.map((_, first) => ask(range(partitions).filter(each => each % ids.length === first))),
  );
}

export async function createTopic(cluster: CountedCluster, name: string, partitions: number): Promise<void> {
  const assignments = range(partitions).map(partitionIndex => ({
    partitionIndex,
    brokerIds: range(3).map(rank => leaderOf(cluster, partitionIndex + rank)),
  }));
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments }];
  const answer = await cluster.send(cluster.ids[1], CREATE_TOPICS, 7, { topics, timeoutMs: TIMEOUT_MS });
  checkAll('CreateTopics', answer.topics);
}

/** Writes a batch with acks=all to partitions that have the same leader. */
export async function produce(
  cluster: CountedCluster,
  name: string,
  records: Buffer,
  partitions = [0],
  transactionalId: string | null = null,
): Promise<void> {
  const topicData = [{ name, partitionData: partitions.map(index => ({ index, records })) }];
  const body = { transactionalId, acks: -1, timeoutMs: TIMEOUT_MS, topicData };
  const { responses } = await cluster.send(leaderOf(cluster, partitions[0]!), PRODUCE, 12, body);
  checkAll('Produce', responses[0]!.partitionResponses);
}

/** Reads partition 0 from an offset to its end. Returns the number of bytes. */
export async function consume(cluster: CountedCluster, topic: string, from: number): Promise<number> {
  for (let [fetchOffset, bytes] = [from, 0]; ;) {
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 2 ** 20 }] }];
    const { responses } = await cluster.send(leaderOf(cluster, 0), FETCH, 12, { minBytes: 1, topics });
    const { errorCode, highWatermark, records } = responses[0]!.partitions[0]!;
    check('Fetch', errorCode);
    for (const batch of storedBatchesOf(records as Buffer)) {
      fetchOffset = Number(batch.baseOffset) + batch.lastOffsetDelta + 1;
      bytes += batch.sizeInBytes;
    }
    if (fetchOffset === highWatermark) return bytes;
  }
}

/** Looks up an offset in partitions that have the same leader. Returns that of the first. */
export async function lookUp(cluster: CountedCluster, name: string, timestamp: number, indexes = [0]) {
  const partitions = indexes.map(partitionIndex => ({ partitionIndex, timestamp }));
  const body = { replicaId: -1, topics: [{ name, partitions }] };
  const { topics } = await cluster.send(leaderOf(cluster, indexes[0]!), LIST_OFFSETS, 7, body);
  checkAll('ListOffsets', topics[0]!.partitions);
  return topics[0]!.partitions[0]!.offset;
}

/** Repeats a request while its coordinator is created or loads. */
export async function whenLoaded<T extends { errorCode: number }>(
  cluster: CountedCluster,
  ask: () => Promise<T>,
): Promise<T> {
  let answer = await ask();
  while (isComing(answer.errorCode)) answer = await cluster.steps.sleep(ASK_AGAIN_MS).then(ask);
  check('a request to a coordinator', answer.errorCode);
  return answer;
}

export async function coordinatorOf(
  cluster: CountedCluster,
  kind: keyof typeof COORDINATOR_KINDS,
  key: string,
): Promise<number> {
  const body = { key, keyType: COORDINATOR_KINDS[kind] };
  return (await whenLoaded(cluster, () => cluster.send(cluster.ids[1], FIND_COORDINATOR, 3, body))).nodeId;
}

/** Commits offset 1 of a topic's partitions for a group without members. */
export async function commit(cluster: CountedCluster, groupId: string, name: string, count: number) {
  const partitions = range(count).map(partitionIndex => ({ partitionIndex, committedOffset: 1 }));
  const coordinator = await coordinatorOf(cluster, 'group', groupId);
  const { topics } = await cluster.send(coordinator, OFFSET_COMMIT, 8, {
    groupId,
    topics: [{ name, partitions }],
  });
  checkAll('OffsetCommit', topics[0]!.partitions);
}
