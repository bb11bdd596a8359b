import type { ConfigEntry } from '../../api.ts';
import { parameter } from '../state/place.ts';
import type { Answer } from '../state/use-answer.ts';
import { filterBox, querySwitch } from './fields.ts';
import { meaningOf, UNKNOWN } from './format.ts';
import { html, type View } from './html.ts';
import { badge, muted } from './parts.ts';
import { empty, loaded } from './states.ts';
import { type Column, table } from './table.ts';

/** The sources of a value, from the one that wins to the one that loses. */
const SOURCES: Record<ConfigEntry['source'], string> = {
  own: 'Set here',
  broker: 'Broker',
  cluster: 'All brokers',
  file: 'File',
  default: 'Default',
};

const COLUMNS: readonly Column<ConfigEntry>[] = [
  {
    title: 'Key',
    kind: 'text',
    cell: ({ name, documentation }) =>
      html`<code title=${documentation ?? undefined}>${breakable(name)}</code>`,
  },
  { title: 'Value', kind: 'text', cell: shownValue },
  {
    title: 'Source',
    wide: true,
    cell: ({ source }) =>
      source === 'default'
        ? muted(SOURCES[source])
        : badge(SOURCES[source], source === 'own' ? 'info' : undefined),
  },
];

/** The configuration of a topic or a broker, with the values that somebody has set on top. */
export function configTable(
  answer: Answer<{ entries: ConfigEntry[] }>,
  tools?: (entry: ConfigEntry) => View,
  action?: View,
): View {
  const filter = (parameter('filter') ?? '').toLowerCase();
  const rank = ({ source }: ConfigEntry): number => Object.keys(SOURCES).indexOf(source);
  const columns = [...COLUMNS];
  if (tools !== undefined) columns.push({ title: 'Actions', untitled: true, kind: 'number', cell: tools });
  const show = ({ entries }: { entries: ConfigEntry[] }): View => {
    const rows = entries
      .filter(({ name, source }) => name.includes(filter) && (source !== 'default' || !parameter('set')))
      .sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
    if (rows.length === 0) return empty('No key matches', 'Shorten the filter, or show the defaults too.');
    return table('Configuration', columns, rows);
  };
  return html`<section class="card">
    <div class="card-head row">
      ${filterBox('Filter keys')}${querySwitch('set', 'Hide defaults')}<div class="push">${action}</div>
    </div>
    ${loaded(answer, show)}
  </section>`;
}

function shownValue({ name, value, sensitive }: ConfigEntry): View {
  if (sensitive) return muted('Secret');
  if (!value) return muted(UNKNOWN);
  return html`<code>${breakable(value)}</code> ${meaning(name, value)}`;
}

/** The value of a setting in words, to stand after its number. */
export function meaning(key: string, value: string): View {
  const words = meaningOf(key, value);
  return words !== undefined && muted(` ${words}`.replaceAll(' ', '\u00a0'));
}

/** Lets a line end after a dot or a comma. */
function breakable(text: string): View {
  return text.split(/(?<=[.,])/).map(part => html`${part}<wbr />`);
}
