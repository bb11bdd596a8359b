import {
  CONSUMER_OPERATIONS,
  operationName,
  PRODUCER_OPERATIONS,
  resourceTypeName,
} from '../../../common/client/admin/acl-names.ts';
import { listAcls } from '../../../common/client/admin/acls.ts';
import { OPEN_KEY } from '../../../common/client/admin/open-resources.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  aclKey,
  PatternType,
  WILDCARD,
  WILDCARD_PRINCIPAL,
} from '../../../common/security/acl/acl.ts';
import { covers } from '../../../common/security/acl/acl-patterns.ts';
import type { NamePattern, Preview, ServiceRights } from '../api.ts';
import { wrong } from '../input.ts';
import { counted, ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { brokerConfig } from '../views/configs.ts';
import { clusterOf, topicsOf } from '../views/inventory.ts';

const { TOPIC, GROUP, TRANSACTIONAL_ID } = AclResourceType;
/** The options of `odradek acl`, by type of resource. */
export const RESOURCE_OPTIONS: Readonly<Record<number, string>> = {
  [TOPIC]: 'topic',
  [GROUP]: 'group',
  [TRANSACTIONAL_ID]: 'transactional-id',
  [AclResourceType.CLUSTER]: 'cluster',
  [AclResourceType.DELEGATION_TOKEN]: 'delegation-token',
  [AclResourceType.USER]: 'user-principal',
};

interface AclPlan extends Pick<Preview, 'changes' | 'warnings'> {
  /** The ACLs that the user needs and does not have. */
  readonly missing: readonly Acl[];
  readonly commands: readonly string[];
}

/** Works out the ACLs of a service, with one change and one command for each resource. */
export async function planAcls(session: UserSession, rights: ServiceRights): Promise<AclPlan> {
  const wanted = aclsOf(rights);
  if (wanted.length === 0) return { missing: [], changes: [], commands: [], warnings: [] };
  const present = await listAcls(session.client);
  const keys = new Set(present.map(aclKey));
  const missing = wanted.filter(acl => !keys.has(aclKey(acl)));
  const principal = `User:${rights.user}`;
  const own = present.filter(acl => acl.principal === principal);
  const resources = [...new Map(missing.map(acl => [resourceText(acl), acl]))];
  const operationsOn = (resource: string, acls: readonly Acl[]): string[] =>
    acls
      .filter(acl => resourceText(acl) === resource && acl.permissionType === AclPermission.ALLOW)
      .filter(({ host }) => host === WILDCARD)
      .map(({ operation }) => operationName(operation));
  return {
    missing,
    changes: resources.map(([subject]) => ({
      subject,
      from: operationsOn(subject, own).join(', ') || null,
      to: operationsOn(subject, [...own, ...missing]).join(', '),
    })),
    commands: resources.map(([resource, { resourceType, resourceName, patternType }]) =>
      session.suggest('odradek acl allow', [principal, ...operationsOn(resource, missing)], {
        [RESOURCE_OPTIONS[resourceType]!]: resourceName,
        prefix: patternType === PatternType.PREFIXED || undefined,
      }),
    ),
    warnings: await warningsOn(session, wanted, present, own),
  };
}

function aclsOf({ user, writes, createsTopics, reads, groups, transactionalIds }: ServiceRights): Acl[] {
  const allow = (resourceType: number, role: typeof PRODUCER_OPERATIONS, patterns: NamePattern[] = []) =>
    patterns.flatMap(({ name, prefixed }) => {
      if (name === '' || (name === WILDCARD && prefixed))
        throw wrong('A name or a prefix', 'given, and a prefix not *');
      return role.get(resourceType)!.map(operation => ({
        resourceType,
        resourceName: name,
        patternType: prefixed ? PatternType.PREFIXED : PatternType.LITERAL,
        principal: `User:${user}`,
        host: WILDCARD,
        operation,
        permissionType: AclPermission.ALLOW,
      }));
    });
  const all = [
    ...allow(TOPIC, PRODUCER_OPERATIONS, writes),
    ...allow(TOPIC, CONSUMER_OPERATIONS, reads),
    ...allow(GROUP, CONSUMER_OPERATIONS, groups),
    ...allow(TRANSACTIONAL_ID, PRODUCER_OPERATIONS, transactionalIds),
  ].filter(({ operation }) => createsTopics || operation !== AclOperationCode.CREATE);
  return [...new Map(all.map(acl => [aclKey(acl), acl])).values()];
}

async function warningsOn(
  session: UserSession,
  wanted: readonly Acl[],
  present: readonly Acl[],
  own: readonly Acl[],
): Promise<string[]> {
  const { principal } = wanted[0]!;
  const keys = new Set(wanted.map(aclKey));
  const others = own.filter(acl => !keys.has(aclKey(acl))).length;
  const denials = present.filter(
    acl =>
      acl.permissionType === AclPermission.DENY &&
      [principal, WILDCARD_PRINCIPAL].includes(acl.principal) &&
      wanted.some(
        each =>
          [AclOperationCode.ALL, each.operation].includes(acl.operation) &&
          (covers(acl, each) || covers(each, acl)),
      ),
  );
  const unguarded = wanted.filter(each => !present.some(acl => covers(acl, each)));
  const topics = new Set((await topicsOf(session)).map(({ name }) => name));
  const unknown = wanted.filter(
    ({ resourceType, patternType, resourceName: name }) =>
      resourceType === TOPIC && patternType === PatternType.LITERAL && name !== WILDCARD && !topics.has(name),
  );
  const has = (type: number): boolean =>
    wanted.some(
      ({ resourceType, operation }) => resourceType === type && operation === AclOperationCode.READ,
    );
  const about = (acls: readonly Acl[], words: string): string | false =>
    acls.length > 0 && `${words}: ${resourcesText(acls)}.`;
  return [
    others > 0 && `${principal} also keeps ${counted(others, 'other ACL')}.`,
    about(denials, 'An ACL that denies comes first, and there is one for'),
    about(wanted.filter(isForAll), 'This includes all that exist and all that will'),
    about(unknown, 'Check the name, because this does not exist or is hidden from you'),
    has(TOPIC) && !has(GROUP) && 'No group is named. Most consumers need one.',
    unguarded.length > 0 &&
      (await isOpenByDefault(session)) &&
      about(unguarded, `The brokers set ${OPEN_KEY}, so its first ACL shuts all other users out of`),
  ].filter(each => each !== false);
}

async function isOpenByDefault(session: UserSession): Promise<boolean> {
  const broker = (await clusterOf(session)).brokers.find(({ fenced }) => !fenced);
  const config = broker && (await ifGiven(brokerConfig(session, { broker: broker.id })));
  const entry = config?.entries.find(({ name }) => name === OPEN_KEY);
  // A broker that lists the key and hides its value may have it turned on.
  return entry !== undefined && entry.value?.toLowerCase() !== 'false';
}

function isForAll({ patternType, resourceName }: Acl): boolean {
  return patternType === PatternType.LITERAL && resourceName === WILDCARD;
}

export function resourcesText(acls: readonly Acl[]): string {
  return [...new Set(acls.map(resourceText))].join(', ');
}

/** `Topic orders`, or `Topic prefix orders-`. */
export function resourceText({ resourceType, resourceName, patternType }: Acl): string {
  return `${resourceTypeName(resourceType)} ${patternType === PatternType.PREFIXED ? 'prefix ' : ''}${resourceName}`;
}
