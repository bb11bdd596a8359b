import { type Acl, AclOperationCode, AclPermission, AclResourceType, PatternType, WILDCARD } from './acl.ts';

/** What DescribeAcls and DeleteAcls ask for; null and ANY leave a field open. */
export interface AclFilter {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  /**
   * {@link PatternType}. MATCH asks for all ACLs that count for the resource of that name, ANY for literal and prefixed
   * ones of exactly that name.
   */
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

/** The ACL that is the only one a filter can match; `undefined` where it leaves something open. */
export function onlyMatchOf(filter: AclFilter): Acl | undefined {
  const { resourceNameFilter, principalFilter, hostFilter } = filter;
  const { resourceTypeFilter, patternTypeFilter, operation, permissionType } = filter;
  if (resourceNameFilter === null || principalFilter === null || hostFilter === null) return undefined;
  const isOpen =
    resourceTypeFilter === AclResourceType.ANY ||
    patternTypeFilter === PatternType.ANY ||
    patternTypeFilter === PatternType.MATCH ||
    operation === AclOperationCode.ANY ||
    permissionType === AclPermission.ANY;
  if (isOpen) return undefined;
  return {
    resourceType: resourceTypeFilter,
    resourceName: resourceNameFilter,
    patternType: patternTypeFilter,
    principal: principalFilter,
    host: hostFilter,
    operation,
    permissionType,
  };
}

export function matchesAcl(filter: AclFilter, acl: Acl): boolean {
  const { resourceTypeFilter, principalFilter, hostFilter, operation, permissionType } = filter;
  return (
    (resourceTypeFilter === AclResourceType.ANY || resourceTypeFilter === acl.resourceType) &&
    (operation === AclOperationCode.ANY || operation === acl.operation) &&
    (permissionType === AclPermission.ANY || permissionType === acl.permissionType) &&
    (principalFilter === null || principalFilter === acl.principal) &&
    (hostFilter === null || hostFilter === acl.host) &&
    matchesPattern(filter, acl)
  );
}

function matchesPattern({ resourceNameFilter: name, patternTypeFilter }: AclFilter, acl: Acl): boolean {
  if (patternTypeFilter === PatternType.MATCH) {
    if (name === null || name === acl.resourceName) return true;
    return acl.patternType === PatternType.PREFIXED
      ? name.startsWith(acl.resourceName)
      : acl.resourceName === WILDCARD;
  }
  const isOfType = patternTypeFilter === PatternType.ANY || patternTypeFilter === acl.patternType;
  return isOfType && (name === null || name === acl.resourceName);
}
