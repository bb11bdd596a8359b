import { classes, html, type View } from './html.ts';
import { icon } from './icon.ts';

export interface Column<Row, Sort extends string = never> {
  readonly title: string;
  readonly cell: (row: Row) => View;
  /** `number` stands on the right, and `text` may take several lines. */
  readonly kind?: 'number' | 'text';
  /** A narrow window shows the column only on request. If it is also `untitled`, it stands below the row instead. */
  readonly wide?: boolean;
  /** The title is only for screen readers, as for a column of buttons. */
  readonly untitled?: boolean;
  readonly sort?: Sort;
}

export interface Order<Sort extends string> {
  readonly sort: Sort | undefined;
  readonly descending: boolean;
  change(sort: Sort, descending: boolean): void;
}

/** The main link of a row: a click in the row follows it, and the keys `j` and `k` step through these links. */
export function rowLink(href: string, text: View): View {
  return html`<a data-row href=${href}>${text}</a>`;
}

/** Passes a click on a row to the row's main link or button, unless the user has hit a control or selected text. */
export function clickRow(event: MouseEvent): void {
  const target = event.target as Element;
  if (target.closest('a, button, input, label') !== null || getSelection()?.isCollapsed === false) return;
  target.closest('tr')?.querySelector<HTMLElement>('[data-row]')?.click();
}

export function table<Row, Sort extends string = never>(
  label: string,
  columns: readonly Column<Row, Sort>[],
  rows: readonly Row[],
  order?: Order<Sort>,
): View {
  const cells = (row: Row): View =>
    columns.map(column => html`<td class=${classesOf(column)}>${column.cell(row)}</td>`);
  const switchOfColumns =
    columns.some(({ wide, untitled }) => wide && !untitled) &&
    html`<label class="check all-columns"><input type="checkbox" />All columns</label>`;
  return html`<div class="scroller">
    <table aria-label=${label}>
      <thead><tr>${columns.map(column => header(column, order))}</tr></thead>
      <tbody onClick=${clickRow}>${rows.map(row => html`<tr>${cells(row)}</tr>`)}</tbody>
    </table>
    ${switchOfColumns}
  </div>`;
}

function classesOf({
  kind,
  wide,
  untitled,
}: Pick<Column<never>, 'kind' | 'wide' | 'untitled'>): string | undefined {
  return classes(kind, wide && (untitled ? 'below' : 'wide'));
}

function header<Row, Sort extends string>(column: Column<Row, Sort>, order: Order<Sort> | undefined): View {
  const { title, kind, sort } = column;
  const names = classesOf(column);
  if (sort === undefined || order === undefined) {
    return html`<th class=${names}><span class=${classes(column.untitled && 'unseen')}>${title}</span></th>`;
  }
  const isSorted = order.sort === sort;
  const direction = order.descending ? 'descending' : 'ascending';
  return html`<th class=${names} aria-sort=${isSorted ? direction : undefined}>
    <button type="button" onClick=${() => order.change(sort, isSorted ? !order.descending : kind === 'number')}>
      ${title}${isSorted && icon(order.descending ? 'down' : 'up')}
    </button>
  </th>`;
}
