import { h } from 'preact';
import type { AclRow, QuotaRow, UserRow } from '../../api.ts';
import { rightsDialog } from '../actions/rights-dialog.ts';
import { useFrame } from '../state/frame.ts';
import { count, size } from '../ui/format.ts';
import { heading, tabs } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { usePagedTable } from '../ui/paged-table.ts';
import { badge, button, command, listed, muted } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import type { Column } from '../ui/table.ts';
import { whyButton } from '../ui/why.ts';

/** ACLs, SCRAM users and quotas. A dialog adds them for a service, and the command line makes other changes. */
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

const ACL_COLUMNS: readonly Column<AclRow, 'principal' | 'resource'>[] = [
  { title: 'Principal', kind: 'text', sort: 'principal', cell: ({ principal }) => html`<b>${principal}</b>` },
  {
    title: 'Permission',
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
  return usePagedTable(
    'GET /api/acls',
    {},
    {
      noun: 'ACL',
      columns: () => ACL_COLUMNS,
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
  return usePagedTable(
    'GET /api/users',
    {},
    {
      noun: 'user',
      columns: () => USER_COLUMNS,
      none: empty(
        'No users',
        'The cluster stores no SCRAM passwords. This command tells how to add one:',
        command('kafka-configs.sh --help'),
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
  return usePagedTable(
    'GET /api/quotas',
    {},
    {
      noun: 'quota',
      columns: () => QUOTA_COLUMNS,
      tools: html`<div class="push">${whyButton({ question: 'throttled' }, 'Who is throttled?')}</div>`,
      none: empty(
        'No quotas',
        'No client has a limit on its rate. This command tells how to set one:',
        command('odradek quota --help'),
      ),
    },
  );
}
