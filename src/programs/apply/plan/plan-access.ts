import { operationName, resourceTypeName } from '../../../common/client/admin/acl-names.ts';
import { problemOfAcl } from '../../../common/client/admin/acl-problem.ts';
import { type EntityQuotas, entityKey, type QuotaEntity } from '../../../common/client/admin/quotas.ts';
import type { User } from '../../../common/client/admin/users.ts';
import {
  type Acl,
  aclKey,
  AclPermission,
  AclResourceType,
  PatternType,
  WILDCARD,
} from '../../../common/security/acl/acl.ts';
import type { ResourcePattern } from '../../../common/security/acl/acl-patterns.ts';
import { SCRAM_MECHANISMS } from '../../../common/security/sasl/scram-credential.ts';
import type { DesiredState } from '../desired-state.ts';
import { matches, matchesAny, ownsAcl, ownsQuota } from '../ownership.ts';
import { type Detail, differences, type Plan } from './change.ts';

/**
 * A password cannot be read back. A trial login could lock the account, and a fingerprint in the salt would let anybody
 * test guesses offline. So an existing user gets its password only if one of the patterns of `setPasswords` names it.
 */
export function planUsers(
  desired: DesiredState,
  users: readonly User[],
  setPasswords: readonly string[],
  plan: Plan,
): void {
  const existing = new Map(users.map(({ name, mechanisms }) => [name, mechanisms]));
  const withPassword = [...desired.users.values()].filter(({ password }) => password !== undefined);
  for (const pattern of setPasswords) {
    if (withPassword.some(({ name }) => matches(pattern, name))) continue;
    plan.problems.push({
      place: undefined,
      message: `--set-password ${pattern}: the files have no such user with a password`,
    });
  }
  let hasUncompared = false;
  for (const { name, password: source, mechanisms: listed, place } of desired.users.values()) {
    const present = existing.get(name) ?? [];
    const wanted = listed ?? (present.length > 0 ? present : SCRAM_MECHANISMS);
    const missing = wanted.filter(each => !present.includes(each));
    const replaced = source !== undefined && matchesAny(setPasswords, name) ? present : [];
    const details = [
      ...replaced.map(({ name: key }) => ({ key, from: 'a password', to: 'a new password' })),
      ...missing.map(({ name: key }) => ({ key, from: null, to: 'a password' })),
    ];
    hasUncompared ||= source !== undefined && replaced.length < present.length;
    if (details.length > 0) {
      const action = present.length === 0 ? 'create' : 'change';
      plan.add(
        'set-password',
        { name, mechanisms: [...replaced, ...missing], source },
        { action, kind: 'user', name, details, place },
      );
    }
    const surplus = present.filter(each => !wanted.includes(each));
    if (surplus.length > 0 && matchesAny(desired.owns.users, name))
      plan.add(
        'delete-user',
        { name, mechanisms: surplus },
        { action: 'delete', kind: 'user', name: `${name} (only ${surplus[0]!.name})`, place },
      );
  }
  for (const user of users) {
    if (!desired.users.has(user.name) && matchesAny(desired.owns.users, user.name))
      plan.add('delete-user', user, { action: 'delete', kind: 'user', name: user.name });
  }
  if (hasUncompared)
    plan.notes.push(
      "Passwords are not compared. 'odradek apply --set-password NAME' changes that of an existing user.",
    );
}

export function planAcls(desired: DesiredState, acls: readonly Acl[], plan: Plan): void {
  const existing = new Map(acls.map(acl => [aclKey(acl), acl]));
  for (const [key, { acl, place }] of desired.acls) {
    if (existing.has(key)) continue;
    const message = problemOfAcl(acl);
    if (message !== undefined) plan.problems.push({ place, message });
    plan.add('create-acl', acl, { action: 'create', kind: 'acl', name: aclText(acl), place });
  }
  for (const [key, acl] of existing) {
    if (!desired.acls.has(key) && ownsAcl(desired.owns, acl))
      plan.add('delete-acl', acl, { action: 'delete', kind: 'acl', name: aclText(acl) });
  }
}

/** `allow User:shop Read on Topic prefix shop. from 10.0.0.7` */
function aclText(acl: Acl): string {
  const permission = acl.permissionType === AclPermission.ALLOW ? 'allow' : 'deny';
  const host = acl.host === WILDCARD ? '' : ` from ${acl.host}`;
  return `${permission} ${acl.principal} ${operationName(acl.operation)} on ${resourceText(acl)}${host}`;
}

export function resourceText({ resourceType, resourceName, patternType }: ResourcePattern): string {
  if (resourceType === AclResourceType.CLUSTER) return 'the cluster';
  return `${resourceTypeName(resourceType)}${patternType === PatternType.PREFIXED ? ' prefix' : ''} ${resourceName}`;
}

export function planQuotas(desired: DesiredState, quotas: readonly EntityQuotas[], plan: Plan): void {
  const existing = new Map(quotas.map(quota => [entityKey(quota.entity), quota]));
  const changesOf = (details: readonly Detail[]) =>
    new Map(details.map(({ key, to }) => [key, to === null ? null : Number(to)]));
  for (const [key, { entity, values, place }] of desired.quotas) {
    const details = differences(existing.get(key)?.values ?? new Map(), values);
    if (details.length === 0) continue;
    const action = existing.has(key) ? 'change' : 'create';
    plan.add(
      'alter-quota',
      { entity, changes: changesOf(details) },
      { action, kind: 'quota', name: entityText(entity), details, place },
    );
  }
  for (const [key, { entity, values }] of existing) {
    if (desired.quotas.has(key) || !ownsQuota(desired.owns, entity)) continue;
    const details = differences(values, new Map());
    plan.add(
      'alter-quota',
      { entity, changes: changesOf(details) },
      { action: 'delete', kind: 'quota', name: entityText(entity), details },
    );
  }
}

/** `user shop, client-id (others)` */
function entityText(entity: QuotaEntity): string {
  return [...entity]
    .sort()
    .reverse()
    .map(([type, name]) => `${type} ${name ?? '(others)'}`)
    .join(', ');
}
