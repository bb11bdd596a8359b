/* The dialogs that remove ACLs, quotas and users. */
import type { AclRow, QuotaRow } from '../../api.ts';
import { type Choices, checkbox, field } from '../ui/fields.ts';
import type { View } from '../ui/html.ts';
import { changeDialog } from './change-dialog.ts';

export function removeAclDialog(acl: AclRow): View {
  const { principal, permission, operation, resourceType, resourceName, prefixed } = acl;
  const resource = `${resourceType} ${prefixed ? 'prefix ' : ''}${resourceName}`;
  const selections = { one: acl, resource: { resourceType, resourceName, prefixed }, all: {} };
  const choices: Choices = [
    ['one', `Only this ACL: ${permission} ${operation} on ${resource}`],
    ['resource', `All its ACLs on ${resource}`],
    ['all', 'All its ACLs'],
  ];
  return changeDialog({
    title: `Remove ACLs of ${principal}`,
    verb: 'Remove',
    form: field({ name: 'scope', label: 'ACLs to remove', choices }),
    change: ({ scope }) => ({
      action: 'remove-acls',
      principal,
      ...selections[scope as keyof typeof selections],
    }),
  });
}

/** `user shop, client-id default`. */
export function ownerOf({ entity }: QuotaRow): string {
  return entity.map(({ type, name }) => `${type} ${name ?? 'default'}`).join(', ');
}

export function removeQuotaDialog(row: QuotaRow): View {
  const { entity, values } = row;
  const choices: Choices = [['', 'All'], ...values.map(({ key }) => [key, key] as const)];
  return changeDialog({
    title: `Remove quotas of ${ownerOf(row)}`,
    verb: 'Remove',
    form: values.length > 1 ? field({ name: 'key', label: 'Quotas to remove', choices }) : undefined,
    change: ({ key }) => ({ action: 'remove-quotas', entity, ...(key && { keys: [key] }) }),
  });
}

export function deleteUserDialog(user: string): View {
  return changeDialog({
    title: `Delete ${user}`,
    verb: 'Delete the user',
    form: checkbox('withRights', 'Also remove its ACLs and quotas', true),
    change: values => ({ action: 'delete-user', user, withRights: 'withRights' in values }),
    confirmation: user,
  });
}
