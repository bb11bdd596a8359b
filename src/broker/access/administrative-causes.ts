import type { Cause } from '../../common/base/cause-journal.ts';
import type { LogFields, SubjectJournal, SubjectType } from '../../common/base/logger.ts';
import { ApiKeys } from '../../common/protocol/api-keys.ts';
import { changesOf } from './administrative-changes.ts';
import type { Requester } from './requester.ts';

/** The APIs whose changes `odradek why` shows. */
const NOTED_APIS: ReadonlySet<number> = new Set([
  ApiKeys.CREATE_TOPICS,
  ApiKeys.DELETE_TOPICS,
  ApiKeys.CREATE_PARTITIONS,
  ApiKeys.ALTER_CONFIGS,
  ApiKeys.INCREMENTAL_ALTER_CONFIGS,
  ApiKeys.ALTER_CLIENT_QUOTAS,
]);

function isSubjectType(type: string): type is SubjectType {
  return type === 'topic' || type === 'group' || type === 'quota' || type === 'broker';
}

/** Identifies the client of a request in readable form. */
export function clientFields({
  principal,
  clientAddress,
  clientId,
}: Pick<Requester, 'principal' | 'clientAddress' | 'clientId'>): LogFields {
  return { principal, clientAddress, clientId };
}

/**
 * Records a client's changes once the controller has answered. The broker that received the request records them,
 * because users can query only brokers, and the controller may be an Apache Kafka node.
 */
export function noteChanges(
  causes: SubjectJournal,
  context: Requester,
  apiName: string,
  request: unknown,
  answer: unknown,
): void {
  if (!NOTED_APIS.has(context.apiKey)) return;
  for (const { type, name, message, fields } of changesOf(context.apiKey, request, answer)) {
    if (!isSubjectType(type)) continue;
    causes.note({ type, name }, message, { ...fields, ...clientFields(context), request: apiName });
  }
}

/** The details of a client's change that need no more than the right Describe. */
const PLAIN_DETAILS: ReadonlySet<string> = new Set(['request', 'partitions', 'replicationFactor']);

/**
 * Filters the causes for a user without DescribeConfigs: removes configuration changes, and hides the client behind
 * other changes. Causes that are not client changes, such as group membership events, are kept.
 */
export function withoutAdministration(causes: readonly Cause[]): Cause[] {
  return causes.flatMap(cause => {
    if (cause.details.get('request')?.endsWith('AlterConfigs') === true) return [];
    if (!cause.details.has('principal')) return [cause];
    const details = new Map([...cause.details].filter(([name]) => PLAIN_DETAILS.has(name)));
    return [{ ...cause, details }];
  });
}
