import {
  inVersions,
  type Message,
  parseVersions,
  type TypeRef,
} from '../../../src/common/protocol/schema.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';

/** What fields hold, by their names. */
const VALUES: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ['topic', 'orders'],
  ['topics', 'orders'],
  ['name', 'orders'],
  ['topicName', 'orders'],
  ['resourceName', 'orders'],
  ['principalType', 'User'],
  ['ownerPrincipalType', 'User'],
  ['ownerPrincipalName', 'owner'],
  ['resourceType', 2],
  ['groupId', 'group'],
  ['groupIds', 'group'],
  ['subscribedTopicNames', 'orders'],
  ['groups', 'group'],
  ['groupsNames', 'group'],
  ['key', 'group'],
  ['coordinatorKeys', 'group'],
  ['clientSoftwareName', 'test'],
  ['clientSoftwareVersion', '1'],
  ['subjectType', 'topic'],
  ['subjectName', 'orders'],
  ['clusterId', null],
  ['nodeId', -1],
  ['replicaId', -1],
  ['replicaEpoch', -1],
  ['currentLeaderEpoch', -1],
  ['lastFetchedEpoch', -1],
  ['timestamp', -1],
  ['maxNumOffsets', 1],
  ['acks', -1],
  ['timeoutMs', 1000],
  ['maxBytes', 1_000_000],
  ['partitionMaxBytes', 1_000_000],
  ['sessionId', 0],
  ['sessionEpoch', -1],
  ['transactionalId', null],
  ['groupInstanceId', null],
  ['endpointType', 1],
  ['generationId', -1],
  ['generationIdOrMemberEpoch', -1],
  ['memberEpoch', -1],
  ['sessionTimeoutMs', 10_000],
  ['rebalanceTimeoutMs', 1000],
  ['numPartitions', 1],
  ['replicationFactor', 1],
  ['count', 3],
  ['producerId', -1],
  ['producerEpoch', -1],
  ['responsePartitionLimit', 10],
  ['forgottenTopicsData', []],
  ['assignments', []],
  ['cursor', null],
  ['configs', []],
  ['configurationKeys', null],
  ['statesFilter', []],
  ['typesFilter', []],
  ['resourceTypes', []],
]);

/**
 * A plausible request of any API at any version, about the topic `orders`: each field that the version has. `values`
 * replaces what fields hold, by their names; a tagged field is only in the request if it is there.
 */
export function sampleRequest(
  message: Message,
  version: number,
  topicId: string,
  values: Readonly<Record<string, unknown>> = {},
): Record<string, unknown> {
  return sampleFields(message.fields, { version, topicId, values: new Map(Object.entries(values)) });
}

export function sampleRecords(): Buffer {
  return new RecordBatchBuilder({}).append({ timestamp: 1, key: null, value: Buffer.from('v') }).build();
}

/** Every error code in an answer, wherever it stands. */
export function errorCodes(value: unknown): number[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return [];
  return Object.entries(value).flatMap(([name, item]) =>
    name === 'errorCode' || name === 'partitionErrorCode' ? [item as number] : errorCodes(item),
  );
}

/** What all fields of a request are made with. */
interface Making {
  readonly version: number;
  readonly topicId: string;
  /** Those that replace {@link VALUES}, as they are. */
  readonly values: ReadonlyMap<string, unknown>;
}

function sample(type: TypeRef, name: string, making: Making): unknown {
  if (typeof type !== 'string' && 'element' in type) return [sample(type.element, name, making)];
  if (typeof type !== 'string') return sampleFields(type.fields, making);
  if (type === 'records') return sampleRecords();
  if (type === 'uuid') return making.topicId;
  if (type === 'bytes') return Buffer.from('bytes');
  const given = VALUES.get(name);
  if (given !== undefined && given !== null) return given;
  if (type === 'string') return '';
  return type === 'bool' ? false : 0;
}

function sampleFields(fields: Message['fields'], making: Making): Record<string, unknown> {
  const { version, values } = making;
  const value: Record<string, unknown> = {};
  for (const [name, field] of Object.entries(fields)) {
    if (!inVersions(parseVersions(field.versions), version)) continue;
    if (values.has(name)) {
      value[name] = values.get(name);
      continue;
    }
    if (field.options.tag !== undefined) continue;
    const given = VALUES.get(name);
    const isNull = given === null && inVersions(parseVersions(field.options.nullable), version);
    value[name] = isNull || Array.isArray(given) ? given : sample(field.type, name, making);
  }
  return value;
}
