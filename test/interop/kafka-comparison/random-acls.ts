import { DESCRIBE_GROUPS } from '../../../src/common/protocol/messages/15-describe-groups.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import {
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../src/common/security/acl/acl.ts';
import type { Acl } from '../../support/authorization/acl-for.ts';
import { connectAs, type Ports } from '../../support/authorization/connect-as.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import { outlineOf } from './answer-outline.ts';

/** The topics and groups that the ACLs are about; no ACL is about `open`, and groups of that name are open to all. */
export const NAMES = ['a', 'ab', 'abc', 'b'];
const GROUPS = [...NAMES, 'open'];
/** All of the loopback device. */
export const ADDRESSES = ['127.0.0.1', '127.0.0.9', '127.1.0.1'];
const HOSTS = [
  ...['*', '*', '127.0.0.1', '127.0.0.9', '127.0.0.0/8', '127.0.0.0/29', '127.0.0.8/29', '127.1.0.0/16'],
  ...['127.0.0.9/32', '127.0.0.1/31', '0.0.0.0/0', '10.0.0.0/8', '::/0'],
];
const { ALL, READ, WRITE, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS } = AclOperationCode;
const OPERATIONS = [ALL, READ, WRITE, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS];
const ACLS_PER_USER = 4;

/** ACLs by chance, some for each user and some for everybody. */
export function randomAcls(seed: number, users: readonly string[]): Acl[] {
  const random = new SimRandom(seed);
  const oneOf = <T>(values: readonly T[]): T => values[random.below(values.length)]!;
  const aclOf = (principal: string): Acl => {
    const resourceType = oneOf([AclResourceType.TOPIC, AclResourceType.GROUP]);
    const isPrefix = random.chance(0.4);
    // An ACL for everybody and everything would be for the clients of other tests too, and one for all groups would close
    // those that are open.
    const mayBeForAll = resourceType === AclResourceType.TOPIC && principal !== 'User:*';
    return {
      resourceType,
      resourceName: mayBeForAll && !isPrefix && random.chance(0.3) ? '*' : oneOf(NAMES),
      resourcePatternType: isPrefix ? PatternType.PREFIXED : PatternType.LITERAL,
      principal,
      host: oneOf(HOSTS),
      operation: oneOf(OPERATIONS),
      permissionType: random.chance(0.3) ? AclPermission.DENY : AclPermission.ALLOW,
    };
  };
  return [
    ...Array.from({ length: ACLS_PER_USER }, () => aclOf('User:*')),
    ...users.flatMap(user => Array.from({ length: ACLS_PER_USER }, () => aclOf(`User:${user}`))),
  ];
}

/** What a user may do to each topic and group from an address, as a broker says. */
export async function operationsOf(ports: Ports, user: string, address: string): Promise<string[]> {
  const client = await connectAs(ports, user, address);
  const topics = await client.send(METADATA, 9, {
    topics: NAMES.map(name => ({ name })),
    includeTopicAuthorizedOperations: true,
  });
  const groups = await client.send(DESCRIBE_GROUPS, 5, {
    groups: GROUPS,
    includeAuthorizedOperations: true,
  });
  // Who may write to some topic may have a producer id.
  const producer = await client.send(INIT_PRODUCER_ID, 4, {
    transactionalId: null,
    transactionTimeoutMs: 1000,
  });
  client.close();
  return [topics, groups, producer].flatMap(outlineOf);
}
