/* Fields of records as columns. The parameter `columns` has their paths, one in each line. */
import type { ShownRecord } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { changeQuery, parameter } from '../state/place.ts';
import { badInput } from '../state/requests.ts';
import { dialog } from '../ui/dialog.ts';
import { checkbox, type Values } from '../ui/fields.ts';
import { UNKNOWN } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { muted } from '../ui/parts.ts';
import { inFull, type Needle } from '../ui/shown-text.ts';

const COLUMNS_MAX = 12;
const OFFERED_MAX = 500;

export function chosenColumns(): string[] {
  return parameter('columns')?.split('\n').slice(0, COLUMNS_MAX) ?? [];
}

export function columnTitle(path: string): string {
  return path.replace(/^value\./, '');
}

export function fieldCell({ fields }: ShownRecord, path: string, needle: Needle): View {
  const text = fields && Object.hasOwn(fields.texts, path) ? fields.texts[path] : undefined;
  const absent = fields?.isWhole ? UNKNOWN : 'too large';
  return html`<td class="column mono" data-title=${columnTitle(path)} title=${text}>
    ${text === undefined ? muted(absent) : inFull({ text, json: false }, needle)}
  </td>`;
}

/** Offers the fields that `records` have. */
export function ColumnsDialog({ records }: { records: readonly ShownRecord[] }): View {
  const { close } = useFrame();
  const chosen = chosenColumns();
  const found = records.flatMap(({ fields }) => Object.keys(fields?.texts ?? {}));
  const paths = [...new Set([...chosen, ...found])];
  const run = async (values: Values): Promise<void> => {
    const columns = Object.keys(values);
    if (columns.length > COLUMNS_MAX) throw badInput(`Choose at most ${COLUMNS_MAX} fields.`);
    changeQuery({ columns: columns.join('\n') });
    close();
  };
  const title = 'Fields as columns';
  if (paths.length === 0)
    return dialog({ title, body: html`<p>The records on this page have neither fields nor headers.</p>` });
  const body = html`<p>The records on this page have these fields and headers.</p>
    <div class="paths mono">${paths.slice(0, OFFERED_MAX).map(path => checkbox(path, path, chosen.includes(path)))}</div>
    ${paths.length > OFFERED_MAX && muted(`Only the first ${OFFERED_MAX} are offered. A search narrows them down.`)}`;
  return dialog({ title, body, submit: { label: 'Show', run } });
}
