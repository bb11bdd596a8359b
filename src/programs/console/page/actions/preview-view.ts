/* Shows the server's preview of a change. */
import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { Preview } from '../../api.ts';
import { count, duration, UNKNOWN } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { button, command, muted, notice, prose } from '../ui/parts.ts';
import { type Column, table } from '../ui/table.ts';

type Row = Preview['changes'][number];

const FIRST_ROWS = 1_000;
const FIRST_NAMES = 5;

const COLUMNS: readonly Column<Row>[] = [
  { title: 'What', kind: 'text', cell: ({ subject }) => subject },
  {
    title: 'Now',
    kind: 'text',
    cell: ({ subject, from }) => (from === null ? UNKNOWN : [from, inWords(subject, from)]),
  },
  { title: 'Afterwards', kind: 'text', cell: afterwards },
];

export function previewView(preview: Preview): View {
  const { summary, warnings, changes } = preview;
  return html`${prose(summary)}
    ${
      warnings.length > 0 &&
      notice(
        'warn',
        warnings.map(text => h(Warning, { text })),
      )
    }
    ${changes.length > 0 && h(Changes, { changes })}
    ${preview.command !== '' && equalCommands(preview.command)}`;
}

function afterwards({ subject, to, fallback }: Row): View {
  const value = to ?? fallback;
  if (value === undefined) return muted('Removed');
  return [html`<b>${value}</b>`, inWords(subject, value), to === null && muted(' (the default)')];
}

/** The meaning of a value of a key in ms. */
function inWords(key: string, value: string): View {
  if (!key.endsWith('.ms') || !/^-?\d+$/.test(value)) return undefined;
  const ms = Number(value);
  if (ms > Number.MAX_SAFE_INTEGER || (ms === -1 && key.endsWith('retention.ms'))) return muted(' forever');
  return ms >= 1000 && muted(` ${duration(ms)}`);
}

function Changes({ changes }: { changes: readonly Row[] }): View {
  const [shown, setShown] = useState(FIRST_ROWS);
  const more = changes.length - shown;
  return html`<div class="card changes" tabindex="0">${table('Changes', COLUMNS, changes.slice(0, shown))}</div>
    ${more > 0 && html`<div>${button(`And ${count(more)} more`, () => setShown(changes.length), { kind: 'quiet' })}</div>`}`;
}

/** A warning has all names. The end of a long list is folded away. */
function Warning({ text }: { text: string }): View {
  const [isOpen, setOpen] = useState(false);
  const sentences = text.split(/(?<=\.) /);
  const fold = (sentence: string): View => {
    const parts = sentence.split(', ');
    if (parts.length <= FIRST_NAMES + 1) return `${sentence} `;
    const more = button(`and ${count(parts.length - FIRST_NAMES)} more`, () => setOpen(true), {
      kind: 'quiet',
    });
    return [parts.slice(0, FIRST_NAMES).join(', '), ' ', more, ' '];
  };
  const folded = sentences.map(fold);
  return isOpen || !folded.some(Array.isArray) ? prose(text) : html`<p>${folded}</p>`;
}

function equalCommands(lines: string): View {
  return lines.includes('\n')
    ? html`<details><summary>The commands that do the same</summary>${command(lines)}</details>`
    : html`<div class="stack tight">${muted('This command does the same:')}${command(lines)}</div>`;
}
