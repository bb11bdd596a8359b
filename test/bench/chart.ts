import type { FigureRow } from './results.ts';
import { formatNumber } from './tables.ts';

const WIDTH = 760;
const MARGIN = 12;
const BAR_WIDTH_MAX = 520;
const LINE_HEIGHT = 17;
const ROW_HEIGHT = 62;
const BARS = [
  ['apacheKafka', 'Apache Kafka', '#9aa3ad'],
  ['odradek', 'Odradek', '#1f6feb'],
] as const;

/** An SVG image with a pair of bars for each figure. Each pair has its own scale, which starts at zero. */
export function barChart(title: string, rows: readonly { label: string; row: FigureRow }[]): string {
  const text = (x: number, y: number, content: string) => `<text x="${x}" y="${y + 12}">${content}</text>`;
  const shapes = rows.flatMap(({ label, row }, index) => {
    const top = 40 + index * ROW_HEIGHT;
    const largest = Math.max(...BARS.map(([side]) => row[side]![0]));
    const bars = BARS.flatMap(([side, name, colour], place) => {
      const [value] = row[side]!;
      const [y, width] = [top + (place + 1) * LINE_HEIGHT, Math.round((BAR_WIDTH_MAX * value) / largest)];
      return [
        `<rect x="${MARGIN}" y="${y}" width="${width}" height="${LINE_HEIGHT - 2}" fill="${colour}"/>`,
        text(MARGIN + width + 6, y, `${name}: ${formatNumber(value)} ${row.unit}`),
      ];
    });
    return [text(MARGIN, top, `${label}: ${row.figure}`), ...bars];
  });
  const size = `width="${WIDTH}" height="${44 + rows.length * ROW_HEIGHT}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="12">`,
    `<title>${title}</title>`,
    `<rect ${size} fill="#fff"/>`,
    `<g font-size="15" font-weight="bold">${text(MARGIN, MARGIN, title)}</g>`,
    ...shapes,
    '</svg>\n',
  ].join('\n');
}
