import { chunksOf } from '../../common/base/collections/lists.ts';
import { listAcls } from '../../common/client/admin/acls.ts';
import { type ConfigEntry, ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { describeQuotas, type EntityQuotas } from '../../common/client/admin/quotas.ts';
import { listReassignments, targetOf } from '../../common/client/admin/reassignments.ts';
import { listTopics, type TopicState } from '../../common/client/admin/topics.ts';
import { listUsers, type User } from '../../common/client/admin/users.ts';
import { type ClusterClient, RefusedError, topLevel } from '../../common/client/cluster/cluster-client.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import { Errors } from '../../common/protocol/errors.ts';
import { DESCRIBE_CLUSTER } from '../../common/protocol/messages/60-describe-cluster.ts';
import { type Acl, AclOperationCode } from '../../common/security/acl/acl.ts';
import { isBrokersTopic } from './topic-settings.ts';

/** The parts of a cluster that files describe. A list is a `RefusedError` if the cluster does not give it. */
export interface ClusterState {
  /** The caller's operations on the cluster, as bits. */
  readonly clusterRights: number;
  /** The topics in the scope that the caller may describe, sorted by name. */
  readonly topics: ReadonlyMap<string, ExistingTopic>;
  readonly users: readonly User[] | RefusedError;
  readonly acls: readonly Acl[] | RefusedError;
  readonly quotas: readonly EntityQuotas[] | RefusedError;
}

export interface ExistingTopic extends TopicState {
  /** The replication factors of the partitions after any moves in progress, each once and in rising order. */
  readonly factors: readonly number[];
  /** All keys with their synonyms; `undefined` if the caller may not read them. */
  readonly entries: readonly ConfigEntry[] | undefined;
}

/** The parts to read. Any other list is left empty, so the caller needs no right to it. */
export interface Scope {
  readonly topic: (name: string) => boolean;
  readonly users?: boolean;
  readonly acls?: boolean;
  readonly quotas?: boolean;
}

/** A response with this many topics has a few MB. */
const TOPICS_PER_REQUEST = 1_000;

/** Reads the state in two round trips, whatever its size. */
export async function readClusterState(client: ClusterClient, scope: Scope): Promise<ClusterState> {
  const [{ clusterAuthorizedOperations: clusterRights }, listed, users, acls, quotas] = await Promise.all([
    client.ask(
      'describe the cluster',
      DESCRIBE_CLUSTER,
      { includeClusterAuthorizedOperations: true },
      topLevel,
    ),
    listTopics(client),
    scope.users ? listUsers(client).catch(refusal) : [],
    scope.acls ? listAcls(client).catch(refusal) : [],
    scope.quotas ? describeQuotas(client, []).catch(refusal) : [],
  ]);
  const wanted = listed.filter(
    ({ name, isInternal }) => !isInternal && !isBrokersTopic(name) && scope.topic(name),
  );
  const seesMoves = wanted.length > 0 && allows(clusterRights, AclOperationCode.DESCRIBE);
  const [moves, ...described] = await Promise.all([
    seesMoves ? listReassignments(client).catch(refusal) : [],
    ...chunksOf(wanted, TOPICS_PER_REQUEST).map(chunk =>
      describeConfigs(
        client,
        ConfigType.topic,
        chunk.map(({ name }) => name),
        { synonyms: true, skipsRefused: true },
      ),
    ),
  ]);
  const entries = new Map(described.flatMap(chunk => [...chunk]));
  const targets = new Map(
    (moves instanceof RefusedError ? [] : moves).map(move => [
      partitionKey(move.topic, move.partition),
      targetOf(move),
    ]),
  );
  const topics = wanted.map((topic): [string, ExistingTopic] => {
    const factors = topic.partitions.map(
      ({ partition, replicas }) => (targets.get(partitionKey(topic.name, partition)) ?? replicas).length,
    );
    return [
      topic.name,
      { ...topic, factors: [...new Set(factors)].sort((a, b) => a - b), entries: entries.get(topic.name) },
    ];
  });
  return { clusterRights, topics: new Map(topics), users, acls, quotas };
}

/** Whether a set of operations, as bits, has an `AclOperationCode`. */
export function allows(rights: number, operation: number): boolean {
  return (rights & (1 << operation)) !== 0;
}

/** Whether a list of ACLs was refused because the cluster has no authorizer. */
export function lacksAuthorizer(acls: ClusterState['acls']): boolean {
  return acls instanceof RefusedError && acls.code === Errors.SECURITY_DISABLED;
}

function refusal(error: unknown): RefusedError {
  if (error instanceof RefusedError) return error;
  throw error;
}
