import { h } from 'preact';
import { useMemo } from 'preact/hooks';
import type { ShownBytes, ShownRecord } from '../../api.ts';
import { changeQuery, parameter } from '../state/place.ts';
import { timeLabel } from '../state/time-zone.ts';
import { localTime, size, UNKNOWN } from '../ui/format.ts';
import { classes, html, type View } from '../ui/html.ts';
import { icon } from '../ui/icon.ts';
import { badge } from '../ui/parts.ts';
import { clickRow } from '../ui/table.ts';
import { chosenColumns, columnTitle, fieldCell } from './field-columns.ts';
import { RecordDetail } from './record-detail.ts';
import { type Needle, oneLine } from '../ui/shown-text.ts';
import { idOf } from './use-records.ts';

/** The records that the user has ticked. */
export interface Selection {
  readonly records: readonly ShownRecord[];
  change(records: readonly ShownRecord[]): void;
}

interface RecordTableProps {
  readonly records: readonly ShownRecord[];
  readonly needle: Needle;
  /** Without it, the rows have no boxes to tick. */
  readonly selection: Selection | undefined;
}

/** One row for each record. The record that the parameter `open` names is shown in full below its row. */
export function recordTable({ records, needle, selection }: RecordTableProps): View {
  const open = parameter('open');
  const columns = chosenColumns();
  const ticked = new Set(selection?.records.map(idOf));
  const tick = (label: string, isOn: boolean, next: () => readonly ShownRecord[]): View =>
    html`<input type="checkbox" aria-label=${label} checked=${isOn} onChange=${() => selection?.change(next())} />`;
  const rows = records.map(record => {
    const id = idOf(record);
    const toggled = (): ShownRecord[] =>
      ticked.has(id)
        ? selection!.records.filter(other => idOf(other) !== id)
        : [...selection!.records, record];
    const box = selection && tick(`Select ${placeOf(record)}`, ticked.has(id), toggled);
    return h(RecordRow, { key: id, record, needle, columns, box, isOpen: id === open });
  });
  const isAll = records.every(record => ticked.has(idOf(record)));
  const all = selection && tick('Select all', isAll, () => (isAll ? [] : records));
  return html`<div class="scroller"><table class="records" aria-label="Records">
    <thead>
      <tr>
        ${all && html`<td class="tick">${all}</td>`}
        <th class="time">${timeLabel()}</th>
        <th class="number wide">Partition</th>
        <th class="number wide">Offset</th>
        <th class="key">Key</th>
        ${columns.map(path => html`<th class="column wide" title=${path}>${columnTitle(path)}</th>`)}
        <th class="value">Value</th>
        <th class="format">Format</th>
        <th class="number wide">Size</th>
      </tr>
    </thead>
    <tbody onClick=${clickRow}>${rows}</tbody>
  </table></div>`;
}

function placeOf({ partition, offset }: ShownRecord): string {
  return `partition ${partition}, offset ${offset}`;
}

/** JSON behind a schema id is told from plain JSON, on which the readers of a schema would fail. */
function formatOf(shown: ShownBytes | null): string {
  if (shown === null) return UNKNOWN;
  return shown.format === 'json' && shown.schema !== null ? 'json schema' : shown.format;
}

function formatCell({ key, value }: ShownRecord): View {
  const lines = Object.entries({ Key: key, Value: value }).flatMap(([name, shown]) =>
    shown === null ? [] : [`${name}: ${formatOf(shown)} ${shown.schema ?? ''}`],
  );
  return html`<td class="format" title=${lines.join('\n')}>
    ${badge(formatOf(value), value?.schema ? 'info' : undefined)}
  </td>`;
}

interface RecordRowProps {
  readonly record: ShownRecord;
  readonly needle: Needle;
  readonly columns: readonly string[];
  readonly box: View;
  readonly isOpen: boolean;
}

function RecordRow({ record, needle, columns, box, isOpen }: RecordRowProps): View {
  // Preact skips the cells of a row while they are the same objects, which keeps long and live lists quick.
  const cells = useMemo(() => {
    const { partition, offset, key, value } = record;
    const problem = value?.problem ?? key?.problem;
    return html`<td class="number wide">${partition}</td>
      <td class="number wide" >${offset}</td>
      <td class="key mono">${oneLine(key, needle)}</td>
      ${columns.map(path => fieldCell(record, path, needle))}
      <td class="value mono">
        ${
          problem &&
          html`<span class="flag" role="img" aria-label="Not decoded" title=${problem}>${icon('warn', 'warn')}</span>`
        }
        ${oneLine(value, needle)}
      </td>
      ${formatCell(record)}
      <td class="number muted wide">${size((key?.bytes ?? 0) + (value?.bytes ?? 0))}</td>`;
  }, [record, columns.join('\n')]);
  const time = record.timestamp === null ? UNKNOWN : localTime(record.timestamp);
  const [, date, clock = time] = time.match(/^(.* )(.*)$/) ?? [];
  // Opening a record pauses the live list, which would push it out of sight.
  const toggle = (): void => changeQuery({ open: !isOpen && idOf(record), live: undefined }, 'replace');
  const detail = isOpen && h(RecordDetail, { record, needle, isFromList: true });
  return html`<tr class=${classes(isOpen && 'open')}>
      ${box && html`<td class="tick">${box}</td>`}
      <td class="time">
        <button type="button" data-row aria-expanded=${isOpen} onClick=${toggle}>
          ${icon(isOpen ? 'down' : 'right')}<span><span class="muted wide">${date}</span>${clock}</span>
          <span class="unseen">${placeOf(record)}</span>
        </button>
      </td>
      ${cells}
    </tr>
    ${detail && html`<tr class="detail"><td colspan=${(box ? 8 : 7) + columns.length}>${detail}</td></tr>`}`;
}
