import { html, type View } from './html.ts';

const circle = (x: number, y: number, r: number): string =>
  `M ${x - r} ${y} a ${r} ${r} 0 1 0 ${2 * r} 0 a ${r} ${r} 0 1 0 ${-2 * r} 0`;

/** The outline of each icon, in a square of 24 units. */
const PATHS = {
  cluster: 'M 4 4 h 7 v 9 h -7 z M 15 4 h 5 v 5 h -5 z M 15 13 h 5 v 7 h -5 z M 4 17 h 7 v 3 h -7 z',
  topic: 'M 12 3 l 9 5 l -9 5 l -9 -5 z M 3 12.5 l 9 5 l 9 -5 M 3 17 l 9 5 l 9 -5',
  group: `${circle(9, 8, 3.5)} M 2.5 20 a 6.5 6 0 0 1 13 0 M 16 4.7 a 3.5 3.5 0 0 1 0 6.6 M 18.5 15 q 3 1.5 3 5`,
  search: `${circle(10.5, 10.5, 6.5)} M 15.5 15.5 l 5 5`,
  schema:
    'M 9 4 q -3 0 -3 3 v 2 q 0 3 -3 3 q 3 0 3 3 v 2 q 0 3 3 3 M 15 4 q 3 0 3 3 v 2 q 0 3 3 3 q -3 0 -3 3 v 2 q 0 3 -3 3',
  transaction: 'M 4 8 h 16 l -4 -4 M 20 16 h -16 l 4 4',
  access: 'M 12 3 l 8 3 v 6 q 0 6 -8 9 q -8 -3 -8 -9 v -6 z M 9 12 l 2 2 l 4 -4',
  plus: 'M 12 5 v 14 M 5 12 h 14',
  close: 'M 6 6 l 12 12 M 18 6 l -12 12',
  trash: 'M 4 7 h 16 M 9 7 v -3 h 6 v 3 M 6 7 l 1 13 h 10 l 1 -13',
  send: 'M 21 3 l -7 18 l -4 -7 l -7 -4 z M 21 3 l -11 11',
  again: 'M 4 4 v 5 h 5 M 4.5 9 a 8 8 0 1 1 -0.3 5',
  download: 'M 12 4 v 11 M 7 11 l 5 5 l 5 -5 M 4 20 h 16',
  copy: 'M 9 9 h 11 v 11 h -11 z M 5 15 h -1 v -11 h 11 v 1',
  link: 'M 10 14 l 4 -4 M 11 6.5 l 1.5 -1.5 a 4.5 4.5 0 0 1 6.5 6.5 l -1.5 1.5 M 13 17.5 l -1.5 1.5 a 4.5 4.5 0 0 1 -6.5 -6.5 l 1.5 -1.5',
  edit: 'M 4 20 l 1 -5 l 11 -11 l 4 4 l -11 11 z',
  play: 'M 7 4 l 13 8 l -13 8 z',
  pause: 'M 8 5 v 14 M 16 5 v 14',
  check: 'M 5 12.5 l 5 5 l 9 -11',
  good: `${circle(12, 12, 9)} M 8 12.5 l 3 3 l 5 -6`,
  info: `${circle(12, 12, 9)} M 12 11 v 5 M 12 8 v 0.1`,
  warn: 'M 12 3.5 l 10 17 h -20 z M 12 10 v 4 M 12 17.3 v 0.1',
  bad: `${circle(12, 12, 9)} M 12 7.5 v 5.5 M 12 16.3 v 0.1`,
  why: `${circle(12, 12, 9)} M 9.3 9.5 a 2.7 2.7 0 1 1 4 2.3 q -1.3 0.7 -1.3 1.9 M 12 16.8 v 0.1`,
  up: 'M 6 15 l 6 -6 l 6 6',
  down: 'M 6 9 l 6 6 l 6 -6',
  left: 'M 15 6 l -6 6 l 6 6',
  right: 'M 9 6 l 6 6 l -6 6',
  theme: 'M 20 14.5 a 8.5 8.5 0 1 1 -10.5 -10.5 a 7 7 0 0 0 10.5 10.5',
  keyboard: 'M 2 6 h 20 v 12 h -20 z M 8 14.5 h 8 M 6 10 h 0.1 M 10 10 h 0.1 M 14 10 h 0.1 M 18 10 h 0.1',
  leave: 'M 10 4 h -6 v 16 h 6 M 10 12 h 11 M 17 8 l 4 4 l -4 4',
} as const;

export type IconName = keyof typeof PATHS;

/** An icon is decoration: screen readers skip it. */
export function icon(name: IconName, tone = ''): View {
  return html`<svg class="icon ${tone}" viewBox="0 0 24 24" aria-hidden="true"><path d=${PATHS[name]} /></svg>`;
}
