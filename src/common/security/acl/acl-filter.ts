import { type Acl, AclOperationCode, AclPermission, AclResourceType, PatternType, WILDCARD } from './acl.ts';

/** The filter of DescribeAcls and DeleteAcls. Null and ANY match any value. */
export interface AclFilter {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  /**
   * {@link PatternType}. MATCH selects all ACLs that apply to the named resource; ANY selects the literal and prefixed
   * ACLs with exactly that name.
   */
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

/** The only ACL that the filter can match; `undefined` if the filter has a wildcard field. */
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
