import { DESCRIBE_ACLS } from '../../protocol/messages/29-describe-acls.ts';
import { CREATE_ACLS } from '../../protocol/messages/30-create-acls.ts';
import { DELETE_ACLS } from '../../protocol/messages/31-delete-acls.ts';
import {
  type Acl,
  aclKey,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../security/acl/acl.ts';
import { type ClusterClient, failOn, topLevel } from '../cluster/cluster-client.ts';
import { type Refusals, refusalsOf, throwFirst } from './refusals.ts';

/** Selects ACLs. `null` and the code ANY match all values. */
export interface AclFilter {
  readonly resourceType: number;
  readonly resourceName: string | null;
  readonly patternType: number;
  readonly principal: string | null;
  readonly host: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

export const ANY_ACL: AclFilter = {
  resourceType: AclResourceType.ANY,
  resourceName: null,
  patternType: PatternType.ANY,
  principal: null,
  host: null,
  operation: AclOperationCode.ANY,
  permissionType: AclPermission.ANY,
};

/** Rejects with SECURITY_DISABLED if the cluster has no authorizer. */
export async function listAcls(client: ClusterClient, filter: AclFilter = ANY_ACL): Promise<Acl[]> {
  const { resources } = await client.ask('list the ACLs', DESCRIBE_ACLS, requestOf(filter), topLevel);
  return resources.flatMap(({ resourceType, resourceName, patternType, acls }) =>
    acls.map(acl => ({ resourceType, resourceName, patternType, ...acl })),
  );
}

export async function createAcls(client: ClusterClient, acls: readonly Acl[]): Promise<void> {
  throwFirst(await tryCreateAcls(client, acls));
}

/** As {@link createAcls}, but returns the errors by {@link aclKey}. */
export async function tryCreateAcls(client: ClusterClient, acls: readonly Acl[]): Promise<Refusals> {
  const { results } = await client.ask(
    'create ACLs',
    CREATE_ACLS,
    { creations: acls.map(({ patternType, ...acl }) => ({ ...acl, resourcePatternType: patternType })) },
    () => undefined,
  );
  return refusalsOf(
    results,
    (_, index) => aclKey(acls[index]!),
    () => 'create the ACL',
  );
}

/** Deletes the ACLs that match any of the filters, and returns them. */
export async function deleteAcls(client: ClusterClient, filters: readonly AclFilter[]): Promise<Acl[]> {
  const { filterResults } = await client.ask(
    'delete ACLs',
    DELETE_ACLS,
    { filters: filters.map(requestOf) },
    () => undefined,
  );
  return filterResults.flatMap(({ errorCode, errorMessage, matchingAcls }) => {
    failOn('delete ACLs', { errorCode, errorMessage });
    return matchingAcls.map(({ errorCode: code, errorMessage: message, ...acl }) => {
      failOn('delete the ACL', { errorCode: code, errorMessage: message });
      return acl;
    });
  });
}

function requestOf({ resourceType, resourceName, patternType, principal, host, ...rest }: AclFilter) {
  return {
    resourceTypeFilter: resourceType,
    resourceNameFilter: resourceName,
    patternTypeFilter: patternType,
    principalFilter: principal,
    hostFilter: host,
    ...rest,
  };
}
