import type { LogFields, Subject, SubjectJournal, SubjectType } from '../../base/logger.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import { ApiKeys } from '../../protocol/api-keys.ts';
import { Errors } from '../../protocol/errors.ts';
import type { CreateTopicsRequest, CreateTopicsResponse } from '../../protocol/messages/19-create-topics.ts';
import type { DeleteTopicsResponse } from '../../protocol/messages/20-delete-topics.ts';
import type { AlterConfigsRequest, AlterConfigsResponse } from '../../protocol/messages/33-alter-configs.ts';
import type {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
} from '../../protocol/messages/37-create-partitions.ts';
import type {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
} from '../../protocol/messages/49-alter-client-quotas.ts';
import type { RequestContext } from '../network/request-context.ts';

/** A change that the controller has made for a client. */
interface Change {
  readonly subject: Subject;
  readonly message: string;
  readonly fields?: LogFields;
}

const SUBJECT_TYPES: ReadonlyMap<number, SubjectType> = new Map([
  [ConfigResourceType.TOPIC, 'topic'],
  [ConfigResourceType.BROKER, 'broker'],
  [ConfigResourceType.GROUP, 'group'],
]);

const isDone = ({ errorCode }: { readonly errorCode: number }): boolean => errorCode === Errors.NONE;
const topicNamed = (name: string): Subject => ({ type: 'topic', name });

function createdTopics({ topics }: CreateTopicsRequest, answer: CreateTopicsResponse): Change[] {
  const wanted = new Map(topics.map(topic => [topic.name, topic]));
  return answer.topics.filter(isDone).map(({ name, numPartitions, replicationFactor }) => ({
    subject: topicNamed(name),
    message: 'the topic was created',
    fields: {
      partitions: numPartitions > 0 ? numPartitions : wanted.get(name)?.numPartitions,
      replicationFactor: replicationFactor > 0 ? replicationFactor : wanted.get(name)?.replicationFactor,
      configs: wanted.get(name)?.configs.map(config => config.name) ?? [],
    },
  }));
}

function deletedTopics(_request: unknown, { responses }: DeleteTopicsResponse): Change[] {
  return responses
    .filter(isDone)
    .flatMap(({ name }) =>
      name === null ? [] : [{ subject: topicNamed(name), message: 'the topic was deleted' }],
    );
}

function createdPartitions(
  { topics }: CreatePartitionsRequest,
  { results }: CreatePartitionsResponse,
): Change[] {
  const counts = new Map(topics.map(({ name, count }) => [name, count]));
  return results.filter(isDone).map(({ name }) => ({
    subject: topicNamed(name),
    message: 'the topic got more partitions',
    fields: { partitions: counts.get(name) },
  }));
}

/** Names the keys only: a value may be a secret. */
function alteredConfigs({ resources }: AlterConfigsRequest, { responses }: AlterConfigsResponse): Change[] {
  return responses.filter(isDone).flatMap(({ resourceType, resourceName: name }) => {
    const type = SUBJECT_TYPES.get(resourceType);
    const altered = resources.find(each => each.resourceType === resourceType && each.resourceName === name);
    if (type === undefined || altered === undefined) return [];
    const keys = altered.configs.map(config => config.name);
    return [{ subject: { type, name }, message: 'the configuration was changed', fields: { keys } }];
  });
}

function alteredQuotas({ entries }: AlterClientQuotasRequest, answer: AlterClientQuotasResponse): Change[] {
  return answer.entries.filter(isDone).map(({ entity }, index) => ({
    subject: { type: 'quota', name: entity[0]?.entityName ?? '' },
    message: 'the quota was changed',
    fields: {
      of: entity.map(({ entityType, entityName }) => `${entityType} ${entityName ?? '(default)'}`),
      limits: entries[index]?.ops.map(({ key, value, remove }) => `${key}=${remove ? 'none' : value}`),
    },
  }));
}

const CHANGES: ReadonlyMap<number, (request: never, answer: never) => readonly Change[]> = new Map<
  number,
  (request: never, answer: never) => readonly Change[]
>([
  [ApiKeys.CREATE_TOPICS, createdTopics],
  [ApiKeys.DELETE_TOPICS, deletedTopics],
  [ApiKeys.CREATE_PARTITIONS, createdPartitions],
  [ApiKeys.ALTER_CONFIGS, alteredConfigs],
  [ApiKeys.INCREMENTAL_ALTER_CONFIGS, alteredConfigs],
  [ApiKeys.ALTER_CLIENT_QUOTAS, alteredQuotas],
]);

/** The client that sent a request, for people. */
export function clientFields({
  principal,
  clientAddress,
  clientId,
}: Pick<RequestContext, 'principal' | 'clientAddress' | 'clientId'>): LogFields {
  return { principal, clientAddress, clientId };
}

/**
 * Notes who has changed what, once the controller has answered. The broker that a client asks notes it, and not the
 * controller: people can ask brokers only, and the controller may be a node of Apache Kafka.
 */
export function noteChanges(
  causes: SubjectJournal,
  context: RequestContext,
  apiName: string,
  request: unknown,
  answer: unknown,
): void {
  const changesOf = CHANGES.get(context.apiKey);
  if (changesOf === undefined || (request as { readonly validateOnly?: boolean }).validateOnly === true)
    return;
  for (const { subject, message, fields } of changesOf(request as never, answer as never)) {
    causes.note(subject, message, { ...fields, ...clientFields(context), request: apiName });
  }
}
