import { CONSUMER_OPERATIONS, PRODUCER_OPERATIONS } from '../../common/client/admin/acl-names.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  CLUSTER_NAME,
  PatternType,
  WILDCARD,
} from '../../common/security/acl/acl.ts';
import { OPERATION_CODES } from '../../broker/access/authorized-operations.ts';
import type { Rights, UserOptions } from './cluster.ts';
import { checkOneOf, checkOptions, shown } from './option-check.ts';

const { ALL } = AclOperationCode;
const { TOPIC, GROUP, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER, CLUSTER } = AclResourceType;

const OPERATIONS: ReadonlyMap<string, number> = new Map([['All', ALL], ...Object.entries(OPERATION_CODES)]);
const PATTERN_TYPES = { literal: PatternType.LITERAL, prefixed: PatternType.PREFIXED } as const;

/** The options that name resources, with the type of each. */
const RESOURCES = {
  topic: TOPIC,
  group: GROUP,
  transactionalId: TRANSACTIONAL_ID,
  delegationToken: DELEGATION_TOKEN,
  userPrincipal: USER,
} as const;
const RESOURCE_OPTIONS = Object.keys(RESOURCES) as (keyof typeof RESOURCES)[];

const OPTIONS: readonly (keyof Rights)[] = [
  ...(['producer', 'consumer', 'operation', 'cluster', 'resourcePatternType', 'host'] as const),
  ...RESOURCE_OPTIONS,
];

/** The ACLs of a user. `owner` names its options in errors. Throws RangeError. */
export function aclsOf(owner: string, user: string, { allow = [], deny = [] }: UserOptions): Acl[] {
  const permissions = [
    { name: 'allow', given: allow, permissionType: AclPermission.ALLOW },
    { name: 'deny', given: deny, permissionType: AclPermission.DENY },
  ];
  return permissions.flatMap(({ name, given, permissionType }) =>
    listOf(given).flatMap(rights =>
      aclsFor(`${owner}.${name}`, rights).map(acl => ({ ...acl, principal: `User:${user}`, permissionType })),
    ),
  );
}

function aclsFor(owner: string, rights: Rights): Omit<Acl, 'principal' | 'permissionType'>[] {
  checkOptions(owner, rights, OPTIONS);
  const { producer = false, consumer = false, resourcePatternType = 'literal', host = WILDCARD } = rights;
  checkOneOf(`${owner}.resourcePatternType`, resourcePatternType, Object.keys(PATTERN_TYPES));
  if (typeof host !== 'string') throw new RangeError(`${owner}.host: ${shown(host)}: it is an IP address`);
  const resources = RESOURCE_OPTIONS.flatMap(option =>
    namesOf(`${owner}.${option}`, rights[option]).map(name => ({ type: RESOURCES[option] as number, name })),
  );
  if (rights.cluster === true) resources.push({ type: CLUSTER, name: CLUSTER_NAME });
  if (resources.length === 0) {
    throw new RangeError(`${owner}: name a resource: ${RESOURCE_OPTIONS.join(', ')} or cluster`);
  }
  const operations = operationsOf(owner, rights);
  return resources.flatMap(({ type, name }) => {
    const codes = new Set([
      ...operations,
      ...((producer && PRODUCER_OPERATIONS.get(type)) || []),
      ...((consumer && CONSUMER_OPERATIONS.get(type)) || []),
    ]);
    if (codes.size === 0) {
      const option = RESOURCE_OPTIONS.find(each => RESOURCES[each] === type) ?? 'cluster';
      throw new RangeError(
        `${owner}.${option}: ${producer ? 'a producer' : 'a consumer'} needs none: give an operation`,
      );
    }
    const patternType = type === CLUSTER ? PatternType.LITERAL : PATTERN_TYPES[resourcePatternType];
    return Array.from(codes, operation => ({
      resourceType: type,
      resourceName: name,
      patternType,
      host,
      operation,
    }));
  });
}

function operationsOf(owner: string, { producer, consumer, operation }: Rights): number[] {
  if (operation === undefined) return producer || consumer ? [] : [ALL];
  return listOf(operation).map(name => {
    checkOneOf(`${owner}.operation`, name, [...OPERATIONS.keys()]);
    return OPERATIONS.get(name)!;
  });
}

function namesOf(owner: string, given: string | readonly string[] | undefined): readonly string[] {
  const names = given === undefined ? [] : listOf(given);
  if (names.every(name => typeof name === 'string' && name !== '')) return names;
  throw new RangeError(`${owner}: ${shown(given)}: it is a name, or a list of names`);
}

function listOf<T>(value: T | readonly T[]): readonly T[] {
  return Array.isArray(value) ? (value as readonly T[]) : [value as T];
}
