/* The dialogs that write a record, and that export records. */
import { useState } from 'preact/hooks';
import type { InputBytes, RecordPlace, SearchRequest } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { ask, downloadLink } from '../state/requests.ts';
import { dialog } from '../ui/dialog.ts';
import { assignments, type Choices, field, type Values } from '../ui/fields.ts';
import { counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { icon } from '../ui/icon.ts';
import { muted } from '../ui/parts.ts';

const ENCODINGS: Choices = [
  ['text', 'Text or JSON, as typed'],
  ['base64', 'Bytes, typed in Base64'],
  ['null', 'No value (a tombstone)'],
];

export function writtenMessage(written: readonly RecordPlace[]): string {
  const [{ topic, partition, offset }] = written as [RecordPlace];
  if (written.length === 1) return `Wrote the record to ${topic}, partition ${partition}, offset ${offset}.`;
  return `Wrote ${counted(written.length, 'record')} to ${[...new Set(written.map(place => place.topic))].join(', ')}.`;
}

export function ProduceDialog({ topic, partitions }: { topic: string; partitions: number }): View {
  const { done } = useFrame();
  const [encoding, setEncoding] = useState('text');
  const run = async ({ key, value = '', headers, partition }: Values): Promise<void> => {
    const bytes: InputBytes = encoding === 'base64' ? { base64: value.replace(/\s/g, '') } : value;
    const record = {
      key: key ?? null,
      value: encoding === 'null' ? null : bytes,
      headers: assignments(headers, 'Headers').map(({ name, value }) => ({ key: name, value })),
      ...(partition && { partition: Number(partition) }),
    };
    done(writtenMessage((await ask('POST /api/produce', { topic, records: [record] })).written));
  };
  const onChange = (event: Event): void => setEncoding((event.target as HTMLSelectElement).value);
  const body = html`${field({ name: 'key', label: 'Key', input: { placeholder: 'None' } })}
    ${field({ name: 'value', label: 'Value', rows: 7, input: { disabled: encoding === 'null' } })}
    <div class="fields">
      ${field({ name: 'encoding', label: 'Kind of value', choices: ENCODINGS, input: { onChange } })}
      ${field({
        name: 'partition',
        label: 'Partition',
        input: { type: 'number', min: 0, max: partitions - 1, placeholder: 'Chosen by the key' },
      })}
    </div>
    ${field({ name: 'headers', label: 'Headers', rows: 2, hint: 'Optional. One name=value in each line.' })}`;
  return dialog({ title: `Produce to ${topic}`, body, submit: { label: 'Produce', run } });
}

export function exportDialog(request: SearchRequest, scope: string): View {
  const download = (format: 'jsonl' | 'csv', label: string): View =>
    html`<a class="button" download href=${downloadLink('GET /api/export', { search: JSON.stringify(request), format })}>
      ${icon('download')}${label}
    </a>`;
  const body = html`<p>The file has ${scope}, not only those on this page.
      If records are missing, its last lines say why.</p>
    <div class="downloads">
      ${download('jsonl', 'JSON lines')}${muted('One record in each line, for programs.')}
      ${download('csv', 'CSV')}${muted('One record in each row, for spreadsheets.')}
    </div>`;
  return dialog({ title: `Export from ${request.topic}`, body });
}
