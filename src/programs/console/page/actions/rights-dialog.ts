/* The dialogs that give a service its rights or a new password, and then show its client settings. */
import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { Change, Done, NamePattern, ServiceRights, ServiceSettings } from '../../api.ts';
import { dialog } from '../ui/dialog.ts';
import { checkbox, field, type Values } from '../ui/fields.ts';
import { html, type View } from '../ui/html.ts';
import { button, command, muted, notice, prose } from '../ui/parts.ts';
import { changeDialog } from './change-dialog.ts';

const MECHANISMS = ['SCRAM-SHA-512', 'SCRAM-SHA-256'].map(name => [name, name] as const);
const RATE = { type: 'number', min: 0.001, max: 1_000_000, step: 'any', placeholder: 'The default' };

export function rightsDialog(): View {
  const form = html`<div class="fields">
      ${field({ name: 'user', label: 'User', input: { required: true, autocapitalize: 'none' } })}
      ${field({ name: 'mechanism', label: 'Mechanism', choices: MECHANISMS })}
    </div>
    ${checkbox('replacePassword', 'Replace the password if the user exists')}
    <p class="muted">Put commas between names. A name that ends in * is a prefix, such as orders-*.</p>
    <div class="fields">
      ${field({ name: 'writes', label: 'Topics to write' })}
      ${field({ name: 'reads', label: 'Topics to read' })}
    </div>
    ${checkbox('createsTopics', 'It may create the topics that it writes')}
    <div class="fields">
      ${field({ name: 'groups', label: 'Groups' })}
      ${field({ name: 'transactionalIds', label: 'Transactional ids' })}
    </div>
    <div class="fields">
      ${field({ name: 'producerRate', label: 'Write quota', hint: 'MiB/s at each broker', input: RATE })}
      ${field({ name: 'consumerRate', label: 'Read quota', hint: 'MiB/s at each broker', input: RATE })}
    </div>`;
  return changeDialog({
    title: 'Give a service its rights',
    verb: 'Give the rights',
    form,
    change: changeOf,
    result: settingsDialog,
  });
}

export function newPasswordDialog(user: string): View {
  return changeDialog({
    title: `New password for ${user}`,
    verb: 'Replace the password',
    change: () => ({ action: 'set-password', user }),
    result: settingsDialog,
  });
}

function settingsDialog({ message, service }: Done): View {
  return h(SettingsDialog, { key: {}, message, ...service! });
}

function changeOf(values: Values): Change {
  const { user = '', producerRate, consumerRate } = values;
  const bytes = (mebibytes: string): number => Math.round(Number(mebibytes) * 2 ** 20);
  return {
    action: 'give-rights',
    user: user.trim(),
    mechanism: values.mechanism as NonNullable<ServiceRights['mechanism']>,
    replacePassword: 'replacePassword' in values,
    writes: patternsOf(values.writes),
    createsTopics: 'createsTopics' in values,
    reads: patternsOf(values.reads),
    groups: patternsOf(values.groups),
    transactionalIds: patternsOf(values.transactionalIds),
    ...(producerRate && { producerByteRate: bytes(producerRate) }),
    ...(consumerRate && { consumerByteRate: bytes(consumerRate) }),
  };
}

function patternsOf(text = ''): NamePattern[] {
  return text
    .split(',')
    .map(name => name.trim())
    .filter(name => name !== '')
    .map(name => (/.\*$/.test(name) ? { name: name.slice(0, -1), prefixed: true } : { name }));
}

function SettingsDialog({
  message,
  files,
  hasPassword,
  warnings,
}: ServiceSettings & { message: string }): View {
  const [shown, setShown] = useState(files[0]!);
  const body = html`${notice('good', prose(message))}
    ${warnings.length > 0 && notice('warn', warnings.map(prose))}
    <p>${
      hasPassword
        ? html`<b>Copy the settings now.</b> The password is not shown again.`
        : 'The user has kept its password. Write that in place of PASSWORD.'
    }</p>
    <div class="row">${files.map(file => button(file.name, () => setShown(file), { pressed: file === shown }))}</div>
    ${command(shown.text)}
    ${files.some(({ name }) => name === 'ca.pem') && muted('The service also needs ca.pem, in its working directory.')}`;
  return dialog({ title: 'Client settings', body, isOnlyOnce: hasPassword });
}
