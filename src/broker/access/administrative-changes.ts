import type { LogFields, SubjectType } from '../../common/base/logger.ts';
import { ConfigResourceType, configResourceKey } from '../metadata/config-resource.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import { Errors } from '../../common/protocol/errors.ts';
import type {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from '../../common/protocol/messages/19-create-topics.ts';
import type { DeleteTopicsResponse } from '../../common/protocol/messages/20-delete-topics.ts';
import type { DeleteRecordsResponse } from '../../common/protocol/messages/21-delete-records.ts';
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
} from '../../common/protocol/messages/33-alter-configs.ts';
import type { AlterReplicaLogDirsResponse } from '../../common/protocol/messages/34-alter-replica-log-dirs.ts';
import type {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
} from '../../common/protocol/messages/37-create-partitions.ts';
import type { DeleteGroupsResponse } from '../../common/protocol/messages/42-delete-groups.ts';
import type { ElectLeadersResponse } from '../../common/protocol/messages/43-elect-leaders.ts';
import type { AlterPartitionReassignmentsResponse } from '../../common/protocol/messages/45-alter-partition-reassignments.ts';
import type {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
} from '../../common/protocol/messages/49-alter-client-quotas.ts';
import type {
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
} from '../../common/protocol/messages/51-alter-user-scram-credentials.ts';
import type {
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
} from '../../common/protocol/messages/57-update-features.ts';
import { AlterMirrorRequest } from '../../common/protocol/messages/30007-alter-mirror.ts';
import {
  DrainNodesRequest,
  type DrainNodesResponse,
} from '../../common/protocol/messages/30012-drain-nodes.ts';
import { TopicCause } from '../../common/base/topic-causes.ts';

/** A change that a client's request has made. It never holds a secret. */
export interface AdministrativeChange {
  /** The kind of thing that was changed. In the audit log it is the field that holds `name`. */
  readonly type:
    | SubjectType
    | 'brokerLogger'
    | 'clientMetrics'
    | 'controller'
    | 'feature'
    | 'mirror'
    | 'token'
    | 'user';
  readonly name: string;
  readonly message: string;
  readonly fields?: LogFields;
}

type Changes = AdministrativeChange[];

interface Result {
  readonly errorCode?: number | undefined;
}

const CONFIG_TYPES = new Map<number, AdministrativeChange['type']>([
  [ConfigResourceType.TOPIC, 'topic'],
  [ConfigResourceType.BROKER, 'broker'],
  [ConfigResourceType.GROUP, 'group'],
  [ConfigResourceType.BROKER_LOGGER, 'brokerLogger'],
  [ConfigResourceType.CLIENT_METRICS, 'clientMetrics'],
]);

/** A handler may leave out an error code that is NONE. */
const isDone = ({ errorCode = Errors.NONE }: Result): boolean => errorCode === Errors.NONE;

function createdTopics({ topics }: CreateTopicsRequest, answer: CreateTopicsResponse): Changes {
  const wanted = new Map(topics.map(topic => [topic.name, topic]));
  return answer.topics.filter(isDone).map(({ name, numPartitions, replicationFactor }) => ({
    type: 'topic',
    name,
    message: TopicCause.created,
    fields: {
      partitions: numPartitions > 0 ? numPartitions : wanted.get(name)?.numPartitions,
      replicationFactor: replicationFactor > 0 ? replicationFactor : wanted.get(name)?.replicationFactor,
      configs: wanted.get(name)?.configs.map(config => config.name) ?? [],
    },
  }));
}

function deletedTopics(_request: unknown, { responses }: DeleteTopicsResponse): Changes {
  return responses
    .filter(isDone)
    .flatMap(({ name }) => (name === null ? [] : [{ type: 'topic', name, message: TopicCause.deleted }]));
}

function createdPartitions(
  { topics }: CreatePartitionsRequest,
  { results }: CreatePartitionsResponse,
): Changes {
  const counts = new Map(topics.map(({ name, count }) => [name, count]));
  return results.filter(isDone).map(({ name }) => ({
    type: 'topic',
    name,
    message: 'the topic got more partitions',
    fields: { partitions: counts.get(name) },
  }));
}

/** Names the keys only: a value may be a secret. */
function alteredConfigs({ resources }: AlterConfigsRequest, { responses }: AlterConfigsResponse): Changes {
  const wanted = new Map(
    resources.map(each => [configResourceKey(each.resourceType, each.resourceName), each]),
  );
  return responses.filter(isDone).flatMap(({ resourceType, resourceName: name }) => {
    const type = CONFIG_TYPES.get(resourceType);
    const altered = wanted.get(configResourceKey(resourceType, name));
    if (type === undefined || altered === undefined) return [];
    const keys = altered.configs.map(config => config.name);
    return [{ type, name, message: 'the configuration was changed', fields: { keys } }];
  });
}

function alteredQuotas({ entries }: AlterClientQuotasRequest, answer: AlterClientQuotasResponse): Changes {
  const partsOf = ({ entity }: Pick<(typeof entries)[number], 'entity'>) =>
    entity.map(({ entityType, entityName }) => `${entityType} ${entityName ?? '(default)'}`);
  const keyOf = (entry: Pick<(typeof entries)[number], 'entity'>) => JSON.stringify(partsOf(entry).sort());
  const wanted = new Map(entries.map(entry => [keyOf(entry), entry.ops]));
  return answer.entries.filter(isDone).map(entry => ({
    type: 'quota',
    name: entry.entity[0]?.entityName ?? '',
    message: 'the quota was changed',
    fields: {
      of: partsOf(entry),
      limits: wanted.get(keyOf(entry))?.map(({ key, value, remove }) => `${key}=${remove ? 'none' : value}`),
    },
  }));
}

function alteredPasswords(
  { upsertions }: AlterUserScramCredentialsRequest,
  { results }: AlterUserScramCredentialsResponse,
): Changes {
  const set = new Set(upsertions.map(({ name }) => name));
  return results.filter(isDone).map(({ user }) => ({
    type: 'user',
    name: user,
    message: set.has(user) ? 'a password was set' : 'a password was removed',
  }));
}

function updatedFeatures(
  { featureUpdates }: UpdateFeaturesRequest,
  { results = [] }: Partial<UpdateFeaturesResponse>,
): Changes {
  return featureUpdates
    .filter(({ feature }) => results.every(result => result.feature !== feature || isDone(result)))
    .map(({ feature, maxVersionLevel }) => ({
      type: 'feature',
      name: feature,
      message: 'the level of the feature was set',
      fields: { featureLevel: maxVersionLevel },
    }));
}

/** Returns one change for a topic if at least one of its partitions has no error. */
function ofPartitions(
  topic: string,
  results: readonly (Result & { readonly partitionIndex: number })[],
  message: string,
): Changes {
  const partitions = results.filter(isDone).map(({ partitionIndex }) => partitionIndex);
  return partitions.length === 0 ? [] : [{ type: 'topic', name: topic, message, fields: { partitions } }];
}

function deletedRecords(_request: unknown, { topics }: DeleteRecordsResponse): Changes {
  return topics.flatMap(({ name, partitions }) => {
    // After a timeout the leader has deleted the records, and only its followers are late.
    const results = partitions.map(each =>
      each.errorCode === Errors.REQUEST_TIMED_OUT ? { ...each, errorCode: Errors.NONE } : each,
    );
    return ofPartitions(name, results, 'records were deleted');
  });
}

function movedReplicas(_request: unknown, { results }: AlterReplicaLogDirsResponse): Changes {
  const message = 'replicas were assigned to a log directory';
  return results.flatMap(({ topicName, partitions }) => ofPartitions(topicName, partitions, message));
}

function reassignments(_request: unknown, { responses }: AlterPartitionReassignmentsResponse): Changes {
  const message = 'a reassignment was started or cancelled';
  return responses.flatMap(({ name, partitions }) => ofPartitions(name, partitions, message));
}

function electedLeaders(_request: unknown, { replicaElectionResults }: ElectLeadersResponse): Changes {
  return replicaElectionResults.flatMap(({ topic, partitionResult }) => {
    const results = partitionResult.map(({ partitionId, errorCode }) => ({
      partitionIndex: partitionId,
      errorCode,
    }));
    return ofPartitions(topic, results, 'leaders were elected');
  });
}

function deletedGroups(_request: unknown, { results }: DeleteGroupsResponse): Changes {
  return results
    .filter(isDone)
    .map(({ groupId }) => ({ type: 'group', name: groupId, message: 'the group was deleted' }));
}

function alteredMirror({ name, action, topics }: AlterMirrorRequest): Changes {
  const fields = { action, topics: topics?.map(each => each.name) };
  return [{ type: 'mirror', name, message: 'the mirror was changed', fields }];
}

function drainedNodes({ nodeIds, isDrained }: DrainNodesRequest, { outcome }: DrainNodesResponse): Changes {
  if (outcome !== 'done') return [];
  const message = isDrained ? 'the node was drained' : 'the node is no longer drained';
  return nodeIds.map(id => ({ type: 'broker', name: String(id), message }));
}

/** The change made by a request that names a single resource, in `field`. */
function ofOne(type: AdministrativeChange['type'], field: string, message: string) {
  return (request: Readonly<Record<string, unknown>>): Changes => [
    { type, name: String(request[field]), message },
  ];
}

const CHANGES = new Map<number, (request: never, answer: never) => Changes>([
  [ApiKeys.CREATE_TOPICS, createdTopics],
  [ApiKeys.DELETE_TOPICS, deletedTopics],
  [ApiKeys.CREATE_PARTITIONS, createdPartitions],
  [ApiKeys.ALTER_CONFIGS, alteredConfigs],
  [ApiKeys.INCREMENTAL_ALTER_CONFIGS, alteredConfigs],
  [ApiKeys.ALTER_CLIENT_QUOTAS, alteredQuotas],
  [ApiKeys.ALTER_USER_SCRAM_CREDENTIALS, alteredPasswords],
  [ApiKeys.UPDATE_FEATURES, updatedFeatures],
  [ApiKeys.DELETE_RECORDS, deletedRecords],
  [ApiKeys.ALTER_REPLICA_LOG_DIRS, movedReplicas],
  [ApiKeys.ALTER_PARTITION_REASSIGNMENTS, reassignments],
  [ApiKeys.ELECT_LEADERS, electedLeaders],
  [ApiKeys.DELETE_GROUPS, deletedGroups],
  [AlterMirrorRequest.apiKey!, alteredMirror],
  [DrainNodesRequest.apiKey!, drainedNodes],
  [ApiKeys.UNREGISTER_BROKER, ofOne('broker', 'brokerId', 'the broker was unregistered')],
  [ApiKeys.UNREGISTER_CONTROLLER, ofOne('controller', 'controllerId', 'the controller was unregistered')],
  [ApiKeys.ADD_RAFT_VOTER, ofOne('controller', 'voterId', 'the voter was added')],
  [ApiKeys.REMOVE_RAFT_VOTER, ofOne('controller', 'voterId', 'the voter was removed')],
]);

/** Whether {@link changesOf} knows the API. The handlers of ACLs and tokens report their changes themselves. */
export function isAdministrative(apiKey: number): boolean {
  return CHANGES.has(apiKey);
}

/** The changes that a request has made, according to its answer. */
export function changesOf(
  apiKey: number,
  request: unknown,
  answer: unknown,
): readonly AdministrativeChange[] {
  const isTrial = (request as { readonly validateOnly?: boolean }).validateOnly === true;
  if (isTrial || !isDone(answer as Result)) return [];
  return CHANGES.get(apiKey)?.(request as never, answer as never) ?? [];
}
