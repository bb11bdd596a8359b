import { expect, test } from 'vitest';
import type { AclsImage } from '../../../../src/broker/metadata/image/acls-image.ts';
import { AclHandOver, type TopicRoles } from '../../../../src/broker/mirror/shared/acl-hand-over.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  aclKey,
  PatternType,
} from '../../../../src/common/security/acl/acl.ts';

/** Reads `allow shop topic or*`, with a host as an optional fifth word. */
function aclOf(line: string): Acl {
  const [verb, user, type, name, host = '*'] = line.split(' ') as [string, string, string, string, string?];
  const isPrefix = /.\*$/.test(name);
  return {
    resourceType: type === 'topic' ? AclResourceType.TOPIC : AclResourceType.GROUP,
    resourceName: isPrefix ? name.slice(0, -1) : name,
    patternType: isPrefix ? PatternType.PREFIXED : PatternType.LITERAL,
    principal: `User:${user}`,
    host,
    operation: AclOperationCode.ALL,
    permissionType: verb === 'allow' ? AclPermission.ALLOW : AclPermission.DENY,
  };
}

const SHOP = 'allow shop topic orders';

test.each([
  {
    rule: 'a grant is limited to the copies while its denial is not created',
    here: [],
    source: ['deny eve topic *', 'allow eve topic pay*'],
    wanted: ['deny eve topic payments', 'allow eve topic payments'],
  },
  {
    rule: 'a denial stays beside a grant that stays',
    here: ['allow shop topic or*', 'deny shop topic origins'],
    source: [],
    wanted: ['allow shop topic or*', 'deny shop topic origins'],
  },
  {
    rule: 'a denial stays while the one that replaces it is not created',
    here: ['allow eve topic *', 'deny eve topic secret'],
    source: ['allow eve topic *', 'deny eve topic *'],
    wanted: ['allow eve topic *', 'deny eve topic secret', 'deny eve topic payments'],
  },
  {
    rule: 'a group does not lose its last ACL while the source has one that is not created',
    here: [SHOP, 'allow eve group billing'],
    source: [SHOP, 'allow shop group billing'],
    wanted: [SHOP, 'allow eve group billing 0.0.0.0'],
  },
  {
    rule: 'the groups of a login that has not moved follow the source',
    here: [SHOP, 'allow shop group a', 'allow eve group a'],
    source: ['allow eve group b'],
    wanted: [SHOP, 'allow shop group a', 'allow eve group b'],
  },
  {
    rule: 'a topic that a moved application has created here keeps its grants and denials',
    here: ['allow shop topic *', 'deny eve topic *'],
    source: [],
    local: ['new'],
    wanted: ['orders', 'new'].flatMap(name => [`allow shop topic ${name}`, `deny eve topic ${name}`]),
  },
])('with orders promoted and payments a copy, $rule', ({ here, source, wanted, local = [] }) => {
  const roles = { promoted: ['orders'], copies: ['payments'], local };
  expect(wantedOf(here, [], source, roles)).toEqual(new Set(wanted.map(aclOf)));
});

test.each([
  {
    rule: 'wildcards do not reach it',
    source: ['deny shop topic *', 'allow eve topic *'],
    wanted: ['deny shop topic payments', 'allow eve topic payments'],
  },
  {
    rule: 'its user keeps its groups, and the groups of others are copied',
    source: ['deny shop group *', 'allow eve group b', 'deny eve group a'],
    wanted: ['allow eve group b', 'deny eve group a'],
  },
  {
    rule: 'a wildcard that the source revokes ends there too',
    owned: ['allow eve topic *'],
    source: [],
    wanted: [],
  },
  {
    rule: 'wildcards are copied if nobody here has a right to it',
    others: [],
    source: ['allow eve topic *'],
    wanted: ['allow eve topic *'],
  },
])(
  'if orders is a local topic, $rule',
  ({ owned = [], others = [SHOP, 'allow shop group a'], source, wanted }) => {
    const roles = { promoted: [], copies: ['payments'], local: ['orders'] };
    expect(wantedOf(owned, others, source, roles)).toEqual(new Set(wanted.map(aclOf)));
  },
);

function wantedOf(owned: string[], others: string[], source: string[], roles: TopicRoles): Set<Acl> {
  const acls = new Map([...owned, ...others].map(aclOf).map(acl => [aclKey(acl), acl]));
  const present = { acls, idOf: (acl: Acl) => (acls.has(aclKey(acl)) ? aclKey(acl) : undefined) };
  const handOver = new AclHandOver(present as unknown as AclsImage, owned.map(aclOf), roles);
  return new Set(handOver.apply(source.map(aclOf)).wanted);
}
