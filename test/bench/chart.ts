import type { Trial } from './capacity-search.ts';
import type { FigureRow, Side } from './results.ts';
import { formatNumber } from './tables.ts';

const WIDTH = 760;
const MARGIN = 12;
const BAR_WIDTH_MAX = 420;
const LINE_HEIGHT = 17;
const ROW_HEIGHT = 96;
const [GREY, BLUE] = ['#9aa3ad', '#1f6feb'];
/** Two pairs of sides. The sides of a pair make the same promise. */
export const PROMISES = [
  ['odradekFsync', 'Odradek, fsync (default)', BLUE],
  ['apacheKafkaFsync', 'Apache Kafka, fsync', GREY],
  ['odradek', 'Odradek, page cache', BLUE],
  ['apacheKafka', 'Apache Kafka, page cache (default)', GREY],
] as const;
const LINES = [
  ['apacheKafka', 'Apache Kafka', GREY],
  ['release', 'the release', '#d4a72c'],
  ['odradek', 'Odradek', BLUE],
] as const;
const PLOT = { left: 80, right: WIDTH - 40, top: 70, bottom: 340 };

const text = (x: number, y: number, content: string) => `<text x="${x}" y="${y + 12}">${content}</text>`;

/** An SVG image with a group of bars for each figure. Each group has its own scale, which starts at zero. */
export function barChart(title: string, rows: readonly { label: string; row: FigureRow }[]): string {
  const shapes = rows.flatMap(({ label, row }, index) => {
    const top = 40 + index * ROW_HEIGHT;
    const largest = Math.max(...PROMISES.map(([side]) => row[side]![0]));
    const bars = PROMISES.flatMap(([side, name, colour], place) => {
      const [value] = row[side]!;
      const [y, width] = [top + (place + 1) * LINE_HEIGHT, Math.round((BAR_WIDTH_MAX * value) / largest)];
      return [
        `<rect x="${MARGIN}" y="${y}" width="${width}" height="${LINE_HEIGHT - 2}" fill="${colour}"/>`,
        text(MARGIN + width + 6, y, `${name}: ${formatNumber(value)} ${row.unit}`),
      ];
    });
    return [text(MARGIN, top, `${label}: ${row.figure}`), ...bars];
  });
  return image(title, 44 + rows.length * ROW_HEIGHT, shapes);
}

/** A logarithmic axis between two pixels that has room for all values. Its ticks are 1, 2, 5, 10 and so on. */
function axis(values: readonly number[], from: number, to: number) {
  const steps = Array.from(
    { length: 30 },
    (_, step) => [1, 2, 5][step % 3]! * 10 ** (Math.floor(step / 3) - 2),
  );
  const ticks = steps.slice(
    steps.findIndex(step => step > Math.min(...values)) - 1,
    steps.findIndex(step => step > Math.max(...values)) + 1,
  );
  const share = (value: number) => Math.log(value / ticks[0]!) / Math.log(ticks.at(-1)! / ticks[0]!);
  return { ticks, at: (value: number) => Math.round(from + (to - from) * share(value)) };
}

/** An SVG image with a line through the trials of each side, and a dashed line at `limitMs`. */
export function latencyChart(trialsOf: (side: Side) => readonly Trial[], limitMs: number): string {
  const { left, right, top, bottom } = PLOT;
  const all = LINES.flatMap(([side]) => trialsOf(side));
  const x = axis(
    all.map(({ rate }) => rate),
    left,
    right,
  );
  const y = axis([limitMs, ...all.map(({ p99Ms }) => p99Ms)], bottom, top);
  const lines = LINES.filter(([side]) => trialsOf(side).length > 0).flatMap(([side, name, colour], place) => {
    const points = trialsOf(side).map(({ rate, p99Ms }) => [x.at(rate), y.at(p99Ms)]);
    return [
      `<g fill="${colour}" font-weight="bold">${text(left + 120 * place, top - 28, name)}</g>`,
      `<polyline points="${points.join(' ')}" fill="none" stroke="${colour}" stroke-width="2"/>`,
      ...points.map(([cx, cy]) => `<circle cx="${cx}" cy="${cy}" r="3" fill="${colour}"/>`),
    ];
  });
  return image('p99 from end to end, by records a second (both axes are logarithmic)', bottom + 36, [
    ...x.ticks.flatMap(rate => [
      `<path d="M${x.at(rate)} ${top}V${bottom}" stroke="#e5e8eb"/>`,
      `<g text-anchor="middle">${text(x.at(rate), bottom + 6, rate.toLocaleString('en'))}</g>`,
    ]),
    ...y.ticks.flatMap(ms => [
      `<path d="M${left} ${y.at(ms)}H${right}" stroke="#e5e8eb"/>`,
      `<g text-anchor="end">${text(left - 6, y.at(ms) - 8, `${ms.toLocaleString('en')} ms`)}</g>`,
    ]),
    `<path d="M${left} ${y.at(limitMs)}H${right}" stroke="#cf222e" stroke-dasharray="5"/>`,
    ...lines,
  ]);
}

function image(title: string, height: number, shapes: readonly string[]): string {
  const size = `width="${WIDTH}" height="${height}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="12">`,
    `<title>${title}</title>`,
    `<rect ${size} fill="#fff"/>`,
    `<g font-size="15" font-weight="bold">${text(MARGIN, MARGIN, title)}</g>`,
    ...shapes,
    '</svg>\n',
  ].join('\n');
}
