import { operationName, resourceTypeName } from '../../../common/client/admin/acl-names.ts';
import { listAcls } from '../../../common/client/admin/acls.ts';
import { describeQuotas } from '../../../common/client/admin/quotas.ts';
import { describeScramUsers } from '../../../common/client/admin/scram-users.ts';
import { type Acl, AclPermission, PatternType } from '../../../common/security/acl/acl.ts';
import { scramMechanism } from '../../../common/security/sasl/scram-credential.ts';
import type { AclRow, Page, Paging, QuotaRow, UserRow } from '../api.ts';
import type { UserSession } from '../user-session.ts';
import { pageOf } from './paging.ts';

export async function aclPage(
  session: UserSession,
  request: Paging<'principal' | 'resource'>,
): Promise<Page<AclRow>> {
  const acls = await session.cached('acls', () => listAcls(session.client));
  const { rows, total } = pageOf(
    acls,
    request,
    ({ principal, resourceName }) => `${principal} ${resourceName}`,
    {
      principal: each => `${each.principal} ${each.resourceType} ${each.resourceName} ${each.operation}`,
      resource: ({ resourceType, resourceName }) => `${resourceType} ${resourceName}`,
    },
  );
  return { total, rows: rows.map(aclRow) };
}

export function aclRow(acl: Acl): AclRow {
  return {
    principal: acl.principal,
    host: acl.host,
    permission: acl.permissionType === AclPermission.ALLOW ? 'allow' : 'deny',
    operation: operationName(acl.operation),
    resourceType: resourceTypeName(acl.resourceType),
    resourceName: acl.resourceName,
    prefixed: acl.patternType === PatternType.PREFIXED,
  };
}

export async function userPage({ client }: UserSession, request: Paging<'name'>): Promise<Page<UserRow>> {
  const users = (await describeScramUsers(client)).map(({ user, credentials }) => ({
    name: user,
    credentials: credentials.map(({ mechanism, iterations }) => ({
      mechanism: scramMechanism(mechanism)?.name ?? 'unknown',
      iterations,
    })),
  }));
  return pageOf(users, request, ({ name }) => name, { name: ({ name }) => name });
}

export async function quotaPage({ client }: UserSession, request: Paging<'entity'>): Promise<Page<QuotaRow>> {
  const quotas = (await describeQuotas(client, [])).map(({ entity, values }) => ({
    // Descending, the user comes before the client id.
    entity: Array.from(entity, ([type, name]) => ({ type, name })).sort((a, b) => (a.type < b.type ? 1 : -1)),
    values: Array.from(values, ([key, value]) => ({ key, value })).sort((a, b) => (a.key < b.key ? -1 : 1)),
  }));
  const nameOf = ({ entity }: QuotaRow): string =>
    entity.map(({ type, name }) => `${type} ${name ?? ''}`).join(' ');
  return pageOf(quotas, request, nameOf, { entity: nameOf });
}
