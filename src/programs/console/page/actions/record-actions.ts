/* The dialog that exports records, and the message about written ones. */
import type { RecordPlace, SearchRequest } from '../../api.ts';
import { downloadLink } from '../state/requests.ts';
import { dialog } from '../ui/dialog.ts';
import { counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { icon } from '../ui/icon.ts';
import { muted } from '../ui/parts.ts';

export function writtenMessage(written: readonly RecordPlace[]): string {
  const [{ topic, partition, offset }] = written as [RecordPlace];
  if (written.length === 1) return `Wrote the record to ${topic}, partition ${partition}, offset ${offset}.`;
  return `Wrote ${counted(written.length, 'record')} to ${[...new Set(written.map(place => place.topic))].join(', ')}.`;
}

export function exportDialog(request: SearchRequest, scope: string): View {
  const download = (format: 'jsonl' | 'csv', label: string, search = request): View =>
    html`<a class="button" download href=${downloadLink('GET /api/export', { search: JSON.stringify(search), format })}>
      ${icon('download')}${label}
    </a>`;
  const isNewestFirst = request.order !== 'oldest' || request.latestPerKey === true;
  const forCopy =
    isNewestFirst && !request.latestPerKey
      ? html`${download('jsonl', 'Oldest first', { ...request, order: 'oldest' })}
        ${muted('The same lines, in the order that a copy with odradek produce needs.')}`
      : '';
  const body = html`<p>The file has ${scope}, not only those on this page.
      The ${isNewestFirst ? 'newest' : 'oldest'} come first. If records are missing, its last lines say why.</p>
    <div class="downloads">
      ${download('jsonl', 'JSON lines')}${muted('One record in each line, for programs.')}
      ${forCopy}
      ${download('csv', 'CSV')}${muted('One record in each row, for spreadsheets.')}
    </div>`;
  return dialog({ title: `Export from ${request.topic}`, body });
}
