import { type Acl, AclPermission } from './acl.ts';
import { type AclClient, AclIndex } from './acl-index.ts';

/** The reason for an authorization decision: an ACL, or the rule that applied without one. */
export type AuthorizationRule = Acl | 'SuperUser' | 'DefaultAllow' | 'DefaultDeny';

export interface StandardAuthorizerOptions {
  /** Principals, as `Type:name`, that may do everything, whatever the ACLs say. */
  readonly superUsers: ReadonlySet<string>;
  /** Whether everybody may do everything to resources that have no ACL at all. */
  readonly allowEveryoneIfNoAclFound: boolean;
}

/**
 * Authorizes operations like Apache Kafka's class of the same name:
 *
 * 1. A super user may do everything.
 * 2. A DENY for the principal, its host and the operation overrides any ALLOW.
 * 3. Without an ALLOW, access is denied, unless the resource has no ACL at all and `allowEveryoneIfNoAclFound` is set.
 *
 * A resource's ACLs are the ACLs with its name, with `*`, or with a prefix of its name.
 */
export class StandardAuthorizer {
  readonly acls = new AclIndex();
  private readonly options: StandardAuthorizerOptions;

  constructor(options: StandardAuthorizerOptions) {
    this.options = options;
  }

  isSuperUser(principal: string): boolean {
    return this.options.superUsers.has(principal);
  }

  authorize(
    client: AclClient,
    operation: number,
    resourceType: number,
    resourceName: string,
  ): AuthorizationRule {
    if (this.isSuperUser(client.principal)) return 'SuperUser';
    const { acl, hasAcls } = this.acls.match(client, operation, resourceType, resourceName);
    if (acl !== undefined) return acl;
    return !hasAcls && this.options.allowEveryoneIfNoAclFound ? 'DefaultAllow' : 'DefaultDeny';
  }

  /** Whether the client may do the operation to at least one resource of the type, existing or not. */
  authorizeByResourceType(client: AclClient, operation: number, resourceType: number): boolean {
    // As in Kafka, a placeholder name stands for resources without ACLs of their own.
    if (isAllowing(this.authorize(client, operation, resourceType, 'hardcode'))) return true;
    return this.acls.allowsSome(client, operation, resourceType);
  }
}

export function isAllowing(rule: AuthorizationRule): boolean {
  if (typeof rule === 'string') return rule !== 'DefaultDeny';
  return rule.permissionType === AclPermission.ALLOW;
}
