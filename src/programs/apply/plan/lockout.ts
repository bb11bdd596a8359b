import { canonicalAddress } from '../../../common/base/text/ip-address.ts';
import { operationName, OPERATIONS_OF } from '../../../common/client/admin/acl-names.ts';
import { OPEN_KEY, type OpenKeyValue, readOpenKey } from '../../../common/client/admin/open-resources.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { readSuperUsers } from '../../../common/client/admin/broker-keys.ts';
import {
  type Acl,
  aclKey,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  CLUSTER_NAME,
  GROUP_PREFIX,
  PatternType,
  WILDCARD_PRINCIPAL,
} from '../../../common/security/acl/acl.ts';
import type { AclClient } from '../../../common/security/acl/acl-index.ts';
import { covers, type ResourcePattern } from '../../../common/security/acl/acl-patterns.ts';
import { isAllowing, StandardAuthorizer } from '../../../common/security/acl/standard-authorizer.ts';
import { vitalUsers } from '../../diagnosis/vital-users.ts';
import { allows, type ClusterState } from '../cluster-state.ts';
import type { DesiredState } from '../desired-state.ts';
import type { Change, ChangeOf, Plan } from './change.ts';
import { resourceText } from './plan-access.ts';

/*
 * Finds the changes after which the caller could not apply the files again, or undo the change.
 *
 * The protocol does not tell a client its principal, its address or its groups, and Apache Kafka hides `super.users`.
 * It does tell the client's rights on the cluster. So the ACLs are evaluated for each identity that explains those
 * rights. If there is none, the caller is a super user.
 */

const { ALTER, ALTER_CONFIGS, CLUSTER_ACTION, DESCRIBE, DESCRIBE_CONFIGS } = AclOperationCode;
/** The operations that a run needs, on the cluster and on each of its topics. */
const NEEDED = [ALTER, DESCRIBE, ALTER_CONFIGS, DESCRIBE_CONFIGS];
/** Stands for any principal that no ACL names. */
const STRANGER = 'User:';

type AclChange = ChangeOf<'create-acl'> | ChangeOf<'delete-acl'>;

/** The rules of the authorizer besides the ACLs. */
interface Rules {
  readonly open: OpenKeyValue;
  /** `undefined` if the brokers do not tell them. */
  readonly superUsers: ReadonlySet<string> | undefined;
}

/** Adds the risks of a lockout to the changes of `plan`, and warnings for resources that it closes or opens. */
export async function markLockouts(
  client: ClusterClient,
  desired: DesiredState,
  state: ClusterState,
  plan: Plan,
): Promise<void> {
  const aclChanges = [...plan.changesOf('create-acl'), ...plan.changesOf('delete-acl')];
  const logins = [
    ...plan.changesOf('set-password').filter(replacesPassword),
    ...plan.changesOf('delete-user'),
  ];
  if (aclChanges.length + logins.length === 0) return;
  const [open, superUsers, vital] = await Promise.all([
    readOpenKey(client),
    readSuperUsers(client),
    vitalUsers(
      client,
      logins.map(({ operation }) => operation.name),
    ),
  ]);
  for (const change of logins) {
    const reason = vital.get(change.operation.name);
    if (reason !== undefined) addRisk(change, reason);
  }
  if (aclChanges.length === 0) return;
  const before = state.acls as readonly Acl[];
  const deleted = new Set(plan.changesOf('delete-acl').map(({ operation }) => aclKey(operation)));
  const after = [
    ...before.filter(acl => !deleted.has(aclKey(acl))),
    ...plan.changesOf('create-acl').map(({ operation }) => operation),
  ];
  const acls = {
    before,
    after,
    changes: new Map(aclChanges.map(change => [aclKey(change.operation), change])),
  };
  const resources = [
    { resourceType: AclResourceType.CLUSTER, resourceName: CLUSTER_NAME },
    ...Array.from(desired.topics.keys(), resourceName => ({
      resourceType: AclResourceType.TOPIC,
      resourceName,
    })),
  ].map(resource => ({ ...resource, patternType: PatternType.LITERAL }));
  for (const caller of possibleCallers(client, { open, superUsers }, state.clusterRights, acls))
    for (const resource of resources) markLostRights(caller, resource, acls.changes);
  for (const change of aclChanges) {
    const { operation, permissionType } = change.operation;
    if (
      operation === CLUSTER_ACTION &&
      (change.action === 'delete') === (permissionType === AclPermission.ALLOW)
    )
      addRisk(change, 'Nodes that log in as this principal will be locked out.');
  }
  if (open !== 'false') warnOfOpenResources(open, acls);
}

function replacesPassword({ details }: ChangeOf<'set-password'>): boolean {
  return details.some(({ from }) => from !== null);
}

function addRisk({ risks }: Pick<Change, 'risks'>, message: string): void {
  if (risks.length === 0) risks.push({ kind: 'lockout', message });
}

interface AclTransition {
  readonly before: readonly Acl[];
  readonly after: readonly Acl[];
  /** By `aclKey`. */
  readonly changes: ReadonlyMap<string, AclChange>;
}

/** An identity that the caller may have, with the authorizers that would judge it. */
interface Caller {
  readonly identity: AclClient;
  readonly isCertain: boolean;
  readonly before: StandardAuthorizer;
  readonly after: StandardAuthorizer;
}

function possibleCallers(
  client: ClusterClient,
  { open, superUsers }: Rules,
  clusterRights: number,
  acls: AclTransition,
): Caller[] {
  const { sasl, tls } = client.security;
  const user = sasl === undefined && tls?.privateKey === undefined ? 'ANONYMOUS' : sasl?.user;
  const own = user === undefined ? undefined : `User:${user}`;
  if (own !== undefined && superUsers?.has(own)) return [];
  const all = [...acls.before, ...acls.after];
  const principals = [...new Set(all.map(({ principal }) => principal))];
  const byPrincipal = Map.groupBy(all, ({ principal }) => principal);
  const worlds = (open === 'true' || open === 'false' ? [open === 'true'] : [false, true]).map(isOpen => ({
    before: authorizerOf(acls.before, isOpen),
    after: authorizerOf(acls.after, isOpen),
  }));
  const explaining = (principal: string, group?: string): Caller[] => {
    const applying = [principal, WILDCARD_PRINCIPAL, group].flatMap(name => byPrincipal.get(name!) ?? []);
    const hosts = new Set(['', ...applying.map(({ host }) => canonicalAddress(host.split('/')[0]!) ?? '')]);
    const groups = group === undefined ? [] : [group.slice(GROUP_PREFIX.length)];
    const callers = [...hosts].flatMap(host =>
      worlds.map(world => ({
        ...world,
        identity: { principal, host, groups },
        isCertain:
          principal === own &&
          host === '' &&
          group === undefined &&
          worlds.length === 1 &&
          superUsers !== undefined,
      })),
    );
    return callers.filter(({ identity, before }) =>
      OPERATIONS_OF.get(AclResourceType.CLUSTER)!.every(
        operation =>
          isAllowing(before.authorize(identity, operation, AclResourceType.CLUSTER, CLUSTER_NAME)) ===
          allows(clusterRights, operation),
      ),
    );
  };
  const byName = own === undefined ? [] : explaining(own);
  if (byName.length > 0) return byName;
  const groups = principals.filter(principal => principal.startsWith(GROUP_PREFIX));
  const byGroup = groups.flatMap(group => explaining(own ?? STRANGER, group));
  // A known name that is no super user and explains nothing has been mapped to another principal.
  if (own !== undefined && superUsers === undefined) return byGroup;
  return [...byGroup, ...[STRANGER, ...principals].flatMap(principal => explaining(principal))];
}

function authorizerOf(acls: readonly Acl[], allowEveryoneIfNoAclFound: boolean): StandardAuthorizer {
  const authorizer = new StandardAuthorizer({ superUsers: new Set(), allowEveryoneIfNoAclFound });
  for (const acl of acls) authorizer.acls.set(aclKey(acl), acl);
  return authorizer;
}

function markLostRights(caller: Caller, resource: ResourcePattern, changes: AclTransition['changes']): void {
  const { resourceType, resourceName } = resource;
  for (const operation of NEEDED) {
    const had = caller.before.authorize(caller.identity, operation, resourceType, resourceName);
    const has = caller.after.authorize(caller.identity, operation, resourceType, resourceName);
    if (!isAllowing(had) || isAllowing(has)) continue;
    const lost = `${caller.isCertain ? 'loses' : 'may lose'} the right to ${operationName(operation)} ${resourceText(resource)}`;
    // The cause is a new DENY, a deleted ALLOW, or the first ACLs of a resource that was open.
    const rule = typeof has === 'string' ? had : has;
    const causes =
      typeof rule === 'string'
        ? changes.values().filter(change => change.action === 'create' && covers(change.operation, resource))
        : [changes.get(aclKey(rule))!];
    for (const cause of causes) addRisk(cause, `The login of this command ${lost}.`);
    return;
  }
}

/** Warns once for each resource that gets its first ACL, or loses its last one. */
function warnOfOpenResources(open: OpenKeyValue, { before, after, changes }: AclTransition): void {
  const condition = open === 'true' ? `${OPEN_KEY} is true, so` : `If ${OPEN_KEY} is true,`;
  const seen = new Set<string>();
  for (const { action, operation: acl, warnings } of changes.values()) {
    const resource = resourceText(acl);
    if (seen.has(resource)) continue;
    seen.add(resource);
    if ((action === 'create' ? before : after).some(other => covers(other, acl))) continue;
    warnings.push(
      action === 'create'
        ? `${condition} the first ACL shuts all other logins out of ${resource}.`
        : `${condition} ${resource} will be open to every login.`,
    );
  }
}
