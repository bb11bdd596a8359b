import type { MirrorRow } from '../../api.ts';
import { count, duration, UNKNOWN, withLocalTimes } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { badge, card, firstFew, meter, type Tone } from '../ui/parts.ts';
import { type Column, table } from '../ui/table.ts';

const STATE_TONES: Readonly<Record<string, Tone>> = {
  copying: 'good',
  'first copy': 'info',
  paused: 'warn',
  waiting: 'warn',
  stopped: 'bad',
};
const NOTE_TONES: Readonly<Record<string, Tone>> = { problem: 'bad', warning: 'warn' };

const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** A mirror with a problem does not look well, even if its other topics are being copied. */
function stateBadge({ state, notes }: MirrorRow): View {
  const hasProblem = notes.some(({ level }) => level === 'problem');
  return badge(capitalized(state), hasProblem && state !== 'stopped' ? 'warn' : STATE_TONES[state]);
}

const COLUMNS: readonly Column<MirrorRow>[] = [
  { title: 'Mirror', kind: 'text', cell: ({ name }) => html`<b>${name}</b>` },
  { title: 'State', cell: stateBadge },
  { title: 'Source cluster', wide: true, cell: ({ sourceClusterId }) => sourceClusterId },
  { title: 'Topics', kind: 'number', wide: true, cell: ({ topics }) => count(topics) },
  {
    title: 'Copied',
    kind: 'number',
    cell: ({ copiedPercent }) =>
      copiedPercent === null ? UNKNOWN : meter(`${copiedPercent} %`, copiedPercent / 100),
  },
  { title: 'Lag', kind: 'number', cell: ({ lagMs }) => (lagMs === null ? UNKNOWN : duration(lagMs)) },
  {
    title: 'Consumer group offsets',
    kind: 'number',
    wide: true,
    cell: ({ checkpointAgeMs }) => (checkpointAgeMs === null ? UNKNOWN : `${duration(checkpointAgeMs)} old`),
  },
];

/** Shows nothing for a cluster without mirrors. */
export function mirrorCard(mirrors: readonly MirrorRow[]): View {
  if (mirrors.length === 0) return false;
  const notes = mirrors.flatMap(({ name, notes }) =>
    notes.map(
      ({ level, text }) => html`<li>
        <div>${badge(capitalized(level), NOTE_TONES[level])}</div>
        <div class="finding"><b>${name}</b>: ${withLocalTimes(text)}</div>
      </li>`,
    ),
  );
  return card('Mirrors', [
    table('Mirrors', COLUMNS, mirrors),
    notes.length > 0 && firstFew(notes, some => html`<ul class="problems">${some}</ul>`),
  ]);
}
