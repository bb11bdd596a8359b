import { AclResourceType } from '../../../common/security/acl/acl.ts';

/** The options that name a resource of an ACL, each with its resource type. */
export const RESOURCE_OPTIONS = [
  ['topic', AclResourceType.TOPIC],
  ['group', AclResourceType.GROUP],
  ['transactional-id', AclResourceType.TRANSACTIONAL_ID],
  ['delegation-token', AclResourceType.DELEGATION_TOKEN],
  ['user-principal', AclResourceType.USER],
] as const;
