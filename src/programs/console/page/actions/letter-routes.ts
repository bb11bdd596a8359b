/* Shows where dead letters will go. Their headers decide that, and anybody may have written those. */
import type { ShownRecord } from '../../api.ts';
import { count, ranges } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { type Column, table } from '../ui/table.ts';

export type Chosen = Pick<ShownRecord, 'topic' | 'partition' | 'offset' | 'origin'>;

interface Ticks {
  /** The routes whose letters are not sent. */
  readonly leftOut: readonly string[];
  readonly isFixed: boolean;
  toggle(route: string): void;
}

/** Names the place to which a letter goes back. */
export function routeOf({ topic, partition }: NonNullable<Chosen['origin']>): string {
  return `${topic}, ${partition === null ? 'partition by key' : `partition ${partition}`}`;
}

/** One row for each place, with the letters that go there. All `letters` have an origin. */
export function routeTable(letters: readonly Chosen[], { leftOut, isFixed, toggle }: Ticks): View {
  const routes = [...Map.groupBy(letters, ({ origin }) => routeOf(origin!))].sort(([a], [b]) =>
    a.localeCompare(b, 'en', { numeric: true }),
  );
  const columns: Column<(typeof routes)[number]>[] = [
    {
      title: 'Goes to',
      kind: 'text',
      cell: ([route]) => html`<label class="check"><input type="checkbox" checked=${!leftOut.includes(route)}
        disabled=${isFixed} onChange=${() => toggle(route)} /><b>${route}</b></label>`,
    },
    { title: 'Records', kind: 'number', cell: ([, own]) => count(own.length) },
    { title: 'Letters', kind: 'text', cell: ([, own]) => placesOf(own) },
  ];
  return html`<div class="card changes" tabindex="0">${table('Destinations', columns, routes)}</div>`;
}

export function placesOf(letters: readonly Chosen[]): View {
  return [...Map.groupBy(letters, ({ partition }) => partition)]
    .sort(([a], [b]) => a - b)
    .map(([partition, own]) => {
      const offsets = ranges(own.map(({ offset }) => BigInt(offset)));
      return html`<div>${`partition ${partition}, offset${own.length === 1 ? '' : 's'} ${offsets}`}</div>`;
    });
}
