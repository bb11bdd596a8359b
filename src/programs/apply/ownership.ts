import type { QuotaEntity } from '../../common/client/admin/quotas.ts';
import { type Acl, PatternType, WILDCARD } from '../../common/security/acl/acl.ts';
import { covers } from '../../common/security/acl/acl-patterns.ts';

/** The names that the files own, and that `--prune` may therefore delete. A pattern is a name, or a prefix and `*`. */
export interface Ownership {
  readonly topics: readonly string[];
  readonly users: readonly string[];
  readonly acls: readonly AclSelector[];
  /** Each selector has patterns by entity type. */
  readonly quotas: readonly QuotaEntity[];
}

/** Selects the ACLs that match both parts. At least one part is given. */
export interface AclSelector {
  readonly principal: string | undefined;
  readonly resource: Pick<Acl, 'resourceType' | 'resourceName'> | undefined;
}

export function matches(pattern: string, name: string): boolean {
  return pattern.endsWith(WILDCARD) ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

export function matchesAny(patterns: readonly string[], name: string): boolean {
  return patterns.some(pattern => matches(pattern, name));
}

/** A selector with a resource owns an ACL only if it owns every resource to which the ACL applies. */
export function ownsAcl({ acls }: Ownership, acl: Acl): boolean {
  return acls.some(({ principal, resource }) => {
    if (principal !== undefined && !matches(principal, acl.principal)) return false;
    if (resource === undefined) return true;
    const { resourceType, resourceName: name } = resource;
    const isPrefix = name.endsWith(WILDCARD);
    const patternType = isPrefix ? PatternType.PREFIXED : PatternType.LITERAL;
    return covers({ resourceType, resourceName: isPrefix ? name.slice(0, -1) : name, patternType }, acl);
  });
}

/** A default quota applies to any name, so only the pattern `*` owns it. */
export function ownsQuota({ quotas }: Ownership, entity: QuotaEntity): boolean {
  return quotas.some(selector =>
    [...selector].every(([type, pattern]) => entity.has(type) && matches(pattern!, entity.get(type) ?? '')),
  );
}
