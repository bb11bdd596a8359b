import { h } from 'preact';
import type { AclRow, QuotaRow, UserRow } from '../../api.ts';
import { deleteUserDialog, ownerOf, removeAclDialog, removeQuotaDialog } from '../actions/removal-dialogs.ts';
import { newPasswordDialog, rightsDialog } from '../actions/rights-dialog.ts';
import { useFrame } from '../state/frame.ts';
import { count, size } from '../ui/format.ts';
import { heading, tabs } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import type { IconName } from '../ui/icon.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { badge, button, command, iconButton, listed, muted } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import type { Column } from '../ui/table.ts';
import { whyButton } from '../ui/why.ts';

/** ACLs, SCRAM users and quotas. A dialog adds them for a service, and each row can be removed. */
export function AccessView(): View {
  const { readOnly, open } = useFrame();
  const actions =
    !readOnly && button('Add a service', () => open(rightsDialog()), { icon: 'plus', kind: 'primary' });
  return [
    heading({ title: 'Access', actions }),
    tabs({}, [
      { id: 'acls', label: 'ACLs', view: () => h(Acls, {}) },
      { id: 'users', label: 'Users', view: () => h(Users, {}) },
      { id: 'quotas', label: 'Quotas', view: () => h(Quotas, {}) },
    ]),
  ];
}

type RowAction = readonly [icon: IconName, label: string, dialog: () => View];

/** The column with the buttons of each row. A read-only console has none. */
function useActions<Row>(actionsOf: (row: Row) => readonly RowAction[]): Column<Row>[] {
  const { readOnly, open } = useFrame();
  const cell = (row: Row): View =>
    actionsOf(row).map(([symbol, label, dialog]) => iconButton(symbol, label, () => open(dialog())));
  return readOnly ? [] : [{ title: 'Actions', untitled: true, kind: 'number', cell }];
}

const ACL_COLUMNS: readonly Column<AclRow, 'principal' | 'resource'>[] = [
  { title: 'Principal', kind: 'text', sort: 'principal', cell: ({ principal }) => html`<b>${principal}</b>` },
  {
    title: 'Permission',
    kind: 'text',
    cell: ({ permission, operation }) => [
      permission === 'allow' ? badge('Allow', 'good') : badge('Deny', 'bad'),
      ' ',
      operation,
    ],
  },
  {
    title: 'Resource',
    kind: 'text',
    sort: 'resource',
    cell: ({ resourceType, resourceName, prefixed }) => [
      muted(resourceType),
      ` ${resourceName} `,
      prefixed && badge('Prefix'),
    ],
  },
  { title: 'From host', wide: true, cell: ({ host }) => (host === '*' ? muted('Any') : host) },
];

function Acls(): View {
  const actions = useActions<AclRow>(acl => [
    [
      'trash',
      `Remove ${acl.permission} ${acl.operation} on ${acl.resourceName} for ${acl.principal}`,
      () => removeAclDialog(acl),
    ],
  ]);
  return usePagedTable(
    'GET /api/acls',
    {},
    {
      noun: 'ACL',
      columns: () => [...ACL_COLUMNS, ...actions],
      none: empty(
        'No ACLs',
        'An ACL allows or denies an operation to a user. This command tells how to add one:',
        command('odradek acl --help'),
      ),
    },
  );
}

const USER_COLUMNS: readonly Column<UserRow, 'name'>[] = [
  { title: 'User', kind: 'text', sort: 'name', cell: ({ name }) => html`<b>${name}</b>` },
  {
    title: 'Credentials',
    kind: 'text',
    cell: ({ credentials }) =>
      listed(
        credentials.map(({ mechanism, iterations }) => [
          mechanism,
          muted(` ${count(iterations)} iterations`),
        ]),
      ),
  },
];

function Users(): View {
  const actions = useActions<UserRow>(({ name }) => [
    ['edit', `New password for ${name}`, () => newPasswordDialog(name)],
    ['trash', `Delete ${name}`, () => deleteUserDialog(name)],
  ]);
  return usePagedTable(
    'GET /api/users',
    {},
    {
      noun: 'user',
      columns: () => [...USER_COLUMNS, ...actions],
      none: empty(
        'No users',
        'The cluster stores no SCRAM passwords. This command tells how to add one:',
        command('odradek user --help'),
      ),
    },
  );
}

const QUOTA_COLUMNS: readonly Column<QuotaRow, 'entity'>[] = [
  {
    title: 'Applies to',
    kind: 'text',
    sort: 'entity',
    cell: ({ entity }) =>
      listed(
        entity.map(({ type, name }) => [
          muted(type),
          ' ',
          name === null ? badge('Default') : html`<b>${name}</b>`,
        ]),
      ),
  },
  {
    title: 'Limits',
    kind: 'text',
    cell: ({ values }) =>
      values.map(
        ({ key, value }) =>
          html`<div><code>${key}</code> ${key.endsWith('_byte_rate') ? `${size(value)}/s` : value}</div>`,
      ),
  },
];

function Quotas(): View {
  const actions = useActions<QuotaRow>(row => [
    ['trash', `Remove quotas of ${ownerOf(row)}`, () => removeQuotaDialog(row)],
  ]);
  return usePagedTable(
    'GET /api/quotas',
    {},
    {
      noun: 'quota',
      columns: () => [...QUOTA_COLUMNS, ...actions],
      tools: html`<div class="push">${whyButton({ question: 'throttled' }, 'Who is throttled?')}</div>`,
      none: empty(
        'No quotas',
        'No client has a limit on its rate. This command tells how to set one:',
        command('odradek quota --help'),
      ),
    },
  );
}
