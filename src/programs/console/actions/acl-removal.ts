import { selectsAcl } from '../../../broker/mirror/shared/selection.ts';
import { operationName } from '../../../common/client/admin/acl-names.ts';
import { deleteAcls, listAcls } from '../../../common/client/admin/acls.ts';
import { readSuperUsers } from '../../../common/client/admin/broker-keys.ts';
import { describeMirrors } from '../../../common/client/admin/mirrors.ts';
import { OPEN_KEY, readOpenKey } from '../../../common/client/admin/open-resources.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  aclKey,
  CLUSTER_NAME,
  PatternType,
  WILDCARD,
  WILDCARD_PRINCIPAL,
} from '../../../common/security/acl/acl.ts';
import { covers } from '../../../common/security/acl/acl-patterns.ts';
import { isAllowing, StandardAuthorizer } from '../../../common/security/acl/standard-authorizer.ts';
import type { AclRow } from '../api.ts';
import { counted, ifGiven, ProblemError } from '../problem.ts';
import type { ChangeOf } from '../requests.ts';
import type { UserSession } from '../user-session.ts';
import { aclRow } from '../views/access.ts';
import { checkUnchanged, type Plan, type PlanPart, planOfParts } from './plan.ts';
import { RESOURCE_OPTIONS, resourcesText, resourceText } from './service-acls.ts';

type Selection = Pick<AclRow, 'principal'> & Partial<AclRow>;

export async function planAclRemoval(session: UserSession, request: ChangeOf<'remove-acls'>): Promise<Plan> {
  const { action: _, ...selection } = request;
  const part = await aclRemoval(session, selection);
  if (part === undefined)
    throw new ProblemError(
      'not-found',
      `${selection.principal} has no such ACL.`,
      'It may have been removed.',
    );
  const acls = `${counted(part.changes.length, 'ACL')} of ${selection.principal}`;
  return planOfParts(session, [part], { summary: `Removes ${acls}.`, message: `Removed ${acls}.` });
}

/** The removal of exactly the ACLs that match now; `undefined` if there are none. */
export async function aclRemoval(session: UserSession, selection: Selection): Promise<PlanPart | undefined> {
  const { client } = session;
  const isSelected = (acl: Acl): boolean =>
    acl.principal === selection.principal &&
    Object.entries(selection).every(([key, value]) => aclRow(acl)[key as keyof AclRow] === value);
  const present = await listAcls(client);
  const removed = present.filter(isSelected).sort((a, b) => (aclKey(a) < aclKey(b) ? -1 : 1));
  if (removed.length === 0) return undefined;
  const risks = await risksOf(session, present, removed);
  const textOf = (acls: readonly Acl[], own: readonly string[]) =>
    JSON.stringify([acls.map(aclKey).sort(), own]);
  return {
    warnings: [...risks, ...(await mirrorWarnings(session, removed))],
    changes: removed.map(acl => ({ subject: resourceText(acl), from: ruleText(acl), to: null })),
    commands: commandsFor(session, present, removed),
    // The removal of another principal's ACL can make this one the last.
    async check() {
      const now = await listAcls(client);
      const selected = now.filter(isSelected);
      const risksNow = await risksOf(session, now, selected);
      checkUnchanged('The list of ACLs', textOf(removed, risks), textOf(selected, risksNow));
    },
    step: { what: counted(removed.length, 'ACL'), run: () => deleteAcls(client, removed) },
  };
}

/** `Allow Read`, or `Deny Write from 10.0.0.7`. */
function ruleText({ permissionType, operation, host }: Acl): string {
  const rule = `${permissionType === AclPermission.ALLOW ? 'Allow' : 'Deny'} ${operationName(operation)}`;
  return host === WILDCARD ? rule : `${rule} from ${host}`;
}

/** Says who gains access by the removal, and whether the caller loses it. */
async function risksOf(session: UserSession, present: readonly Acl[], removed: readonly Acl[]) {
  const gone = new Set(removed);
  const left = present.filter(acl => !gone.has(acl));
  const openKey = await readOpenKey(session.client);
  const opened = openKey === 'false' ? [] : removed.filter(each => !left.some(acl => covers(acl, each)));
  const condition = openKey === 'true' ? `${OPEN_KEY} is true, so` : `If ${OPEN_KEY} is true,`;
  const denials = removed.filter(({ permissionType }) => permissionType === AclPermission.DENY);
  return [
    await lockOutWarning(session, left, removed, openKey === 'true'),
    opened.length > 0 &&
      `${condition} a resource without an ACL is open to everybody. This removes the last ACL of: ${resourcesText(opened)}.`,
    denials.length > 0 && `Without its denial, the principal may gain access to: ${resourcesText(denials)}.`,
  ].filter(each => each !== false);
}

async function lockOutWarning(
  session: UserSession,
  left: readonly Acl[],
  removed: readonly Acl[],
  isOpen: boolean,
): Promise<string | false> {
  const { principal } = session;
  const { ALL, ALTER } = AclOperationCode;
  const own = removed.filter(
    acl =>
      acl.permissionType === AclPermission.ALLOW &&
      (principal === undefined || [principal, WILDCARD_PRINCIPAL].includes(acl.principal)),
  );
  const administers = own.some(
    ({ resourceType, operation }) =>
      resourceType === AclResourceType.CLUSTER && (operation === ALL || operation === ALTER),
  );
  if (principal === undefined)
    return administers && "If the console's login is this principal, you may be unable to undo this.";
  if (own.length === 0) return false;
  const superUsers = await readSuperUsers(session.client);
  if (superUsers?.has(principal)) return false;
  const authorizer = new StandardAuthorizer({ superUsers: new Set(), allowEveryoneIfNoAclFound: isOpen });
  for (const acl of left) authorizer.acls.set(aclKey(acl), acl);
  // The console does not know the address that the brokers see, so only the ACLs for every host count.
  const rule = authorizer.authorize({ principal, host: '' }, ALTER, AclResourceType.CLUSTER, CLUSTER_NAME);
  if (!administers || isAllowing(rule)) return `These ACLs apply to your own login, ${principal}.`;
  const unless = superUsers === undefined ? ', unless you are a super user' : '';
  return `This locks you out${unless}: ${principal} loses Alter on the cluster, and cannot undo this.`;
}

async function mirrorWarnings({ client }: UserSession, removed: readonly Acl[]): Promise<string[]> {
  return ((await ifGiven(describeMirrors(client))) ?? [])
    .filter(({ state, selection }) => selection.copiesAcls && (state === 'copying' || state === 'paused'))
    .filter(({ selection }) => removed.some(acl => selectsAcl(selection, acl)))
    .map(
      ({ name }) =>
        `The mirror ${name} copies ACLs. It creates again those that its source has, so remove them there.`,
    );
}

/** `odradek acl remove` tells neither hosts nor permissions apart. Where that matters, Kafka's tool is suggested. */
function commandsFor({ suggest }: UserSession, present: readonly Acl[], removed: readonly Acl[]): string[] {
  const { principal } = removed[0]!;
  const kept = present.filter(acl => acl.principal === principal && !removed.includes(acl));
  if (kept.length === 0) return [suggest('odradek acl remove', [], { principal, execute: true })];
  return [...Map.groupBy(removed, resourceText)].flatMap(([text, own]) => {
    const { resourceType, resourceName, patternType } = own[0]!;
    const isCluster = resourceType === AclResourceType.CLUSTER;
    const resource = { [RESOURCE_OPTIONS[resourceType]!]: isCluster || resourceName };
    const isPrefix = patternType === PatternType.PREFIXED;
    const isExact = !kept.some(
      acl => resourceText(acl) === text && own.some(({ operation }) => operation === acl.operation),
    );
    if (isExact) {
      const operations = [...new Set(own.map(({ operation }) => operationName(operation)))];
      const options = { principal, ...resource, prefix: isPrefix || undefined, execute: true } as const;
      return [suggest('odradek acl remove', operations, options)];
    }
    return own.map(acl => {
      const { permission, operation, host } = aclRow(acl);
      return suggest('kafka-acls.sh', [], {
        remove: true,
        [`${permission}-principal`]: principal,
        [`${permission}-host`]: host,
        operation,
        ...resource,
        'resource-pattern-type': isPrefix ? 'prefixed' : undefined,
      });
    });
  });
}
