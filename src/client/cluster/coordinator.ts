import type { Offset } from '../../base/int64.ts';
import type { Api, HostAndPort, SendOptions } from '../connection/network-client.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { OffsetCommitRequest, OffsetCommitResponse } from '../../protocol/messages/08-offset-commit.ts';
import { OffsetFetchRequest, OffsetFetchResponse } from '../../protocol/messages/09-offset-fetch.ts';
import {
  FindCoordinatorRequest,
  FindCoordinatorResponse,
} from '../../protocol/messages/10-find-coordinator.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import { type ClusterClient, type Failure, failOn } from './cluster-client.ts';
import { byTopic, partitionKey, type TopicPartition } from './topic-partition.ts';

/** An offset that a group has committed, or is to commit. */
export interface CommittedOffset extends TopicPartition {
  readonly offset: Offset;
  readonly metadata?: string | null;
  /** Of the record before it; -1 if the client has not told it. Not committed by the tools. */
  readonly leaderEpoch?: number;
}

/** A member that commits; tools that change the offsets of a group from outside have none. */
export interface MemberIdentity {
  readonly memberId: string;
  readonly generation: number;
}

/** Kafka's numbers for what a coordinator is of. */
export const CoordinatorKind = { GROUP: 0, TRANSACTION: 1 } as const;
export type CoordinatorKind = (typeof CoordinatorKind)[keyof typeof CoordinatorKind];
const PATIENCE_MS = 30_000;
/** With topic ids from 10 on. */
const LAST_VERSION_WITH_NAMES = 9;

/** The coordinator has moved, is loading, is ending a transaction or cannot be reached: it is asked again. */
const PASSING: ReadonlySet<number> = new Set([
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.NOT_COORDINATOR,
  Errors.CONCURRENT_TRANSACTIONS,
  Errors.NETWORK_EXCEPTION,
  Errors.REQUEST_TIMED_OUT,
]);

/** The broker that coordinates a group, or the transactions of a transactional id. */
export async function findCoordinator(
  client: ClusterClient,
  key: string,
  kind: CoordinatorKind = CoordinatorKind.GROUP,
): Promise<HostAndPort & { readonly id: number }> {
  const answer = await client.ask(
    `find the coordinator of ${kind === CoordinatorKind.GROUP ? 'group' : 'transactional id'} ${key}`,
    { request: FindCoordinatorRequest, response: FindCoordinatorResponse },
    version => (version >= 4 ? { keyType: kind, coordinatorKeys: [key] } : { key, keyType: kind }),
    response => response.coordinators[0] ?? response,
  );
  const { nodeId, host, port } = answer.coordinators[0] ?? answer;
  return { id: nodeId, host, port };
}

/** Asks the coordinator of a group, or of another `kind`, wherever it is. `failure` finds the error in an answer. */
export async function askCoordinator<Req extends Message, Res extends Message>(
  client: ClusterClient,
  key: string,
  what: string,
  api: Api<Req, Res>,
  body: Input<Req> | ((version: number) => Input<Req>),
  failure: (response: Infer<Res>) => Failure | undefined,
  { kind, ...options }: Partial<SendOptions> & { readonly kind?: CoordinatorKind } = {},
): Promise<Infer<Res>> {
  const { clock } = client.runtime;
  const deadlineMs = clock.monotonicMs() + PATIENCE_MS;
  for (;;) {
    try {
      const answer = await client.send(what, await findCoordinator(client, key, kind), api, body, options);
      failOn(what, failure(answer) ?? {});
      return answer;
    } catch (error) {
      const mayPass = error instanceof KafkaError && PASSING.has(error.code);
      if (!mayPass || clock.monotonicMs() >= deadlineMs) throw error;
    }
    await client.pause(100);
  }
}

/** What a group has committed, by {@link partitionKey}. */
export async function committedOffsets(
  client: ClusterClient,
  group: string,
): Promise<Map<string, CommittedOffset>> {
  const what = `read the offsets of group ${group}`;
  const answer = await askCoordinator(
    client,
    group,
    what,
    { request: OffsetFetchRequest, response: OffsetFetchResponse },
    version =>
      version >= 8
        ? { groups: [{ groupId: group, topics: null }], requireStable: false }
        : { groupId: group, topics: null },
    response => response.groups[0] ?? response,
    { minVersion: 2, maxVersion: LAST_VERSION_WITH_NAMES },
  );
  const offsets = new Map<string, CommittedOffset>();
  for (const { name, partitions } of answer.groups[0]?.topics ?? answer.topics) {
    for (const { partitionIndex, committedOffset, committedLeaderEpoch, metadata, errorCode } of partitions) {
      failOn(what, { errorCode });
      if (committedOffset === -1) continue;
      const partition = { topic: name, partition: partitionIndex };
      offsets.set(partitionKey(name, partitionIndex), {
        ...partition,
        offset: committedOffset,
        metadata,
        leaderEpoch: committedLeaderEpoch,
      });
    }
  }
  return offsets;
}

/** Commits offsets: as a member, or, for a group without members, from outside. */
export async function commitOffsets(
  client: ClusterClient,
  group: string,
  offsets: readonly CommittedOffset[],
  member: MemberIdentity = { memberId: '', generation: -1 },
): Promise<void> {
  if (offsets.length === 0) return;
  const firstFailure = ({ topics }: OffsetCommitResponse): Failure | undefined =>
    topics.flatMap(({ partitions }) => partitions).find(({ errorCode }) => errorCode !== Errors.NONE);
  await askCoordinator(
    client,
    group,
    `commit offsets of group ${group}`,
    { request: OffsetCommitRequest, response: OffsetCommitResponse },
    {
      groupId: group,
      generationIdOrMemberEpoch: member.generation,
      memberId: member.memberId,
      topics: Array.from(byTopic(offsets), ([name, items]) => ({
        name,
        partitions: items.map(({ partition, offset, metadata }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedMetadata: metadata ?? '',
        })),
      })),
    },
    firstFailure,
    { minVersion: 2, maxVersion: LAST_VERSION_WITH_NAMES },
  );
}
