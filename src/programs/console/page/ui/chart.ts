import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { History } from '../../api.ts';
import { type Answer, REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { clockTime, rounded, size, UNKNOWN } from './format.ts';
import { html, type View } from './html.ts';

/** The measures of a sample, each with the way in which it is drawn. */
const MEASURES = {
  recordsPerSecond: { unit: 'records/s', colour: '', text: rounded },
  lag: { unit: 'records', colour: 'violet', text: rounded },
  bytes: { unit: '', colour: 'violet', text: size },
} as const;

interface ChartProps {
  readonly title: string;
  readonly measure: keyof typeof MEASURES;
  readonly history: Answer<History>;
}

/** Follows the samples of the cluster, a topic or a group, at the pace that the server asks for. */
export function useHistory(subject: { topic?: string; group?: string }): Answer<History> {
  const [everyMs, setEveryMs] = useState(REFRESH_MS);
  const history = useAnswer('GET /api/history', subject, everyMs);
  if (history.data !== undefined && history.data.intervalMs !== everyMs) setEveryMs(history.data.intervalMs);
  return history;
}

/** One measure over time. The large number is the newest value, or the value under the pointer. */
export function chart(props: ChartProps): View {
  return h(Chart, props);
}

function Chart({ title, measure, history }: ChartProps): View {
  const { unit, colour, text } = MEASURES[measure];
  /** The place of the pointer, from 0 at the left to 100 at the right. */
  const [pointer, setPointer] = useState<number>();
  const samples = (history.data?.samples ?? []).flatMap(({ time, [measure]: value }) =>
    value === null ? [] : [{ time, value }],
  );
  const [start, end] = [samples[0]?.time ?? 0, samples.at(-1)?.time ?? 0];
  const top = ceiling(Math.max(0, ...samples.map(({ value }) => value)), measure === 'bytes' ? 1024 : 1000);
  const points = samples.map(sample => ({
    ...sample,
    x: (100 * (sample.time - start)) / (end - start),
    y: 100 - (100 * sample.value) / top,
  }));
  const distance = ({ x }: { x: number }): number => Math.abs(x - (pointer ?? 100));
  const shown = points.toSorted((a, b) => distance(a) - distance(b))[0];
  const line = `M ${points.map(({ x, y }) => `${x.toFixed(2)} ${y.toFixed(2)}`).join(' L ')}`;
  const isDrawn = shown !== undefined && end > start;

  // An older value must not pass for the present one.
  const isUnknown = pointer === undefined && history.data?.samples.at(-1)?.[measure] === null;

  const onPointerMove = (event: PointerEvent): void => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    setPointer((100 * (event.clientX - left)) / width);
  };
  const drawing = html`<span class="top axis">${text(top)}</span>
    <svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img"
      aria-label="${title} from ${clockTime(start)} to ${clockTime(end)}">
      <path class="grid" d="M 0 0 h 100 M 0 50 h 100 M 0 100 h 100" />
      <path class="area" d="${line} V 100 H 0 z" />
      <path d=${line} />
      ${pointer !== undefined && html`<path class="cursor" d="M ${shown?.x} 0 v 100" />`}
      <path class="dot" d="M ${shown?.x} ${shown?.y} h 0.001" />
    </svg>`;
  return html`<figure class="card chart">
    <figcaption>
      <div>${title}</div>
      <span class="value">${shown === undefined || isUnknown ? UNKNOWN : text(shown.value)}</span> ${unit}
      ${isDrawn && pointer !== undefined && ` at ${clockTime(shown.time)}`}
    </figcaption>
    <div class="plot ${colour}" onPointerMove=${onPointerMove} onPointerLeave=${() => setPointer(undefined)}>
      ${isDrawn ? drawing : html`<p>${whyBlank(history)}</p>`}
    </div>
    <div class="axis">
      <span>${isDrawn ? clockTime(start) : '\u00a0'}</span><span>${isDrawn && clockTime(end)}</span>
    </div>
  </figure>`;
}

function whyBlank({ data, problem }: Answer<History>): string {
  if (problem !== undefined) return problem.message;
  return (data?.samples.length ?? 0) > 3 ? 'Nothing to measure.' : 'The chart fills while this page is open.';
}

/** A round number that is at least `value`. `step` is the factor from one unit to the next. */
function ceiling(value: number, step: number): number {
  let unit = 1;
  while (value > unit * step) unit *= step;
  const round = [1, 10, 100].flatMap(power => [1, 1.5, 2, 3, 4, 6, 8].map(factor => factor * power));
  return unit * (round.find(candidate => candidate * unit >= value) ?? step);
}
