import { Document, isScalar, visit } from 'yaml';
import { compareText } from '../../../common/base/collections/lists.ts';
import { operationName } from '../../../common/client/admin/acl-names.ts';
import { type EntityQuotas, entityKey } from '../../../common/client/admin/quotas.ts';
import { type ClusterClient, RefusedError } from '../../../common/client/cluster/cluster-client.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { type Acl, aclKey, AclPermission, PatternType, WILDCARD } from '../../../common/security/acl/acl.ts';
import { someOf } from '../../diagnosis/some-of.ts';
import { type ExistingTopic, lacksAuthorizer, readClusterState } from '../cluster-state.ts';
import { canonicalValue, controllerOf, settingsOf } from '../topic-settings.ts';
import {
  type AclFields,
  type ConfigFieldValue,
  ENTITY_FIELDS,
  type FileFields,
  type QuotaFields,
  RESOURCE_FIELDS,
  type TopicFields,
} from './file-schema.ts';

export interface ExportedState {
  /** It has no `owns`, so that it cannot prune anything. */
  readonly file: FileFields;
  /** A sentence for each part that the cluster has refused to give. */
  readonly gaps: readonly string[];
  /** A sentence for each part that files do not describe. */
  readonly notes: readonly string[];
}

/** Describes the cluster in the format of the files. The same state always gives the same order. */
export async function exportState(client: ClusterClient): Promise<ExportedState> {
  const state = await readClusterState(client, { topic: () => true, users: true, acls: true, quotas: true });
  const { users, acls, quotas } = state;
  const topics = [...state.topics.values()];
  const namesOf = (some: readonly ExistingTopic[]): string => someOf(some.map(({ name }) => name));
  const hidden = topics.filter(({ entries }) => entries === undefined);
  const controlled = topics.filter(
    ({ entries }) => entries !== undefined && controllerOf(entries) !== undefined,
  );
  const file: FileFields = {
    topics: topics
      .filter(({ entries }) => entries !== undefined && controllerOf(entries) === undefined)
      .map(topicFields),
  };
  if (!(users instanceof RefusedError))
    file.users = users.map(({ name, mechanisms }) => ({
      name,
      mechanisms: mechanisms.map(each => each.name).sort(),
    }));
  if (!(acls instanceof RefusedError)) file.acls = aclFields(acls);
  if (!(quotas instanceof RefusedError))
    file.quotas = quotas
      .toSorted((a, b) => compareText(entityKey(a.entity), entityKey(b.entity)))
      .map(quotaFields);
  const refusals = [users, lacksAuthorizer(acls) ? [] : acls, quotas].filter(
    list => list instanceof RefusedError,
  );
  const gaps = refusals.map(({ message }) => message);
  if (hidden.length > 0) gaps.push(`cannot read the configuration of ${namesOf(hidden)}`);
  const notes =
    controlled.length === 0
      ? []
      : [`Topics of a mirror or a running restore are left out: ${namesOf(controlled)}`];
  return { file, gaps, notes };
}

/** The file as YAML. No value spans lines, and a text with unusual characters is quoted as in JSON. */
export function yamlText(file: FileFields): string {
  const document = new Document(file, { aliasDuplicateObjects: false });
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every(isScalar);
    },
    Scalar(_, scalar) {
      if (typeof scalar.value === 'string' && /[^ -~]/.test(scalar.value)) scalar.type = 'QUOTE_DOUBLE';
    },
  });
  return document.toString({ lineWidth: 0, doubleQuotedAsJSON: true, flowCollectionPadding: false });
}

function topicFields({ name, partitions, factors, entries }: ExistingTopic): TopicFields {
  const settings = Array.from(settingsOf(name, entries!), ([key, value]) => [key, fieldValue(key, value)]);
  return {
    name,
    partitions: partitions.length,
    ...(factors.length === 1 && { replicas: factors[0]! }),
    ...(settings.length > 0 && { config: Object.fromEntries(settings) }),
  };
}

/** An integer beyond 53 bits stays a text, because most readers of JSON would round it. */
function fieldValue(key: string, value: string): ConfigFieldValue {
  const text = canonicalValue(key, value);
  const type = TOPIC_KEYS.get(key)?.type;
  if (type === 'BOOLEAN' && (text === 'true' || text === 'false')) return text === 'true';
  const number = Number(text);
  const isExact = type === 'DOUBLE' ? Number.isFinite(number) : Number.isSafeInteger(number);
  return ['INT', 'LONG', 'DOUBLE'].includes(type ?? '') && isExact && String(number) === text ? number : text;
}

/** One entry for all operations of a principal on a resource from a host. */
function aclFields(acls: readonly Acl[]): AclFields[] {
  const sorted = acls.toSorted(
    (a, b) =>
      compareText(a.principal, b.principal) ||
      a.resourceType - b.resourceType ||
      compareText(a.resourceName, b.resourceName) ||
      a.patternType - b.patternType ||
      compareText(a.host, b.host) ||
      a.operation - b.operation,
  );
  const groups = Map.groupBy(sorted, acl => aclKey({ ...acl, operation: 0, permissionType: 0 }));
  return Array.from(groups.values(), group => {
    const { principal, resourceType, resourceName, patternType, host } = group[0]!;
    const field = Object.entries(RESOURCE_FIELDS).find(([, type]) => type === resourceType)?.[0];
    const [allow, deny] = [AclPermission.ALLOW, AclPermission.DENY].map(permission =>
      group.filter(acl => acl.permissionType === permission).map(acl => operationName(acl.operation)),
    ) as [string[], string[]];
    return {
      principal,
      ...(field === undefined ? { cluster: true } : { [field]: resourceName }),
      ...(patternType === PatternType.PREFIXED && { prefix: true }),
      ...(host !== WILDCARD && { host }),
      ...(allow.length > 0 && { allow }),
      ...(deny.length > 0 && { deny }),
    };
  });
}

function quotaFields({ entity, values }: EntityQuotas): QuotaFields {
  const names = ENTITY_FIELDS.filter(({ type }) => entity.has(type)).map(({ type, named, others }) =>
    entity.get(type) === null ? [others, true] : [named, entity.get(type)],
  );
  return { ...Object.fromEntries(names), limits: Object.fromEntries([...values].sort()) };
}
