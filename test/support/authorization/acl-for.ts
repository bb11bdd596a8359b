import type { Access, AclOperation, ResourceType } from '../../../src/broker/access/access.ts';
import { OPERATION_CODES } from '../../../src/broker/access/authorized-operations.ts';
import type { CreateAclsRequest } from '../../../src/common/protocol/messages/30-create-acls.ts';
import {
  AclPermission,
  AclResourceType,
  CLUSTER_NAME,
  PatternType,
} from '../../../src/common/security/acl/acl.ts';

export type Acl = CreateAclsRequest['creations'][number];

/** The resources that requests are about; nobody has a right on the topic `secret`, and `open` has no ACL. */
export const PATTERNS: Readonly<
  Record<ResourceType, readonly [type: number, name: string, patternType: number]>
> = {
  Topic: [AclResourceType.TOPIC, 'orders', PatternType.PREFIXED],
  Group: [AclResourceType.GROUP, 'group', PatternType.PREFIXED],
  Cluster: [AclResourceType.CLUSTER, CLUSTER_NAME, PatternType.LITERAL],
  TransactionalId: [AclResourceType.TRANSACTIONAL_ID, 'tx', PatternType.PREFIXED],
  DelegationToken: [AclResourceType.DELEGATION_TOKEN, '*', PatternType.LITERAL],
  User: [AclResourceType.USER, '*', PatternType.LITERAL],
};

export function aclFor(user: string, access: Access, changes: Partial<Acl> = {}): Acl {
  const [operation, type] = access.split(' ') as [AclOperation, ResourceType];
  const [resourceType, resourceName, resourcePatternType] = PATTERNS[type];
  return {
    resourceType,
    resourceName,
    resourcePatternType,
    principal: `User:${user}`,
    host: '*',
    operation: OPERATION_CODES[operation],
    permissionType: AclPermission.ALLOW,
    ...changes,
  };
}
