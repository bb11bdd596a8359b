/* A table that the server filters, sorts and cuts into pages. Filter, order and page are parameters of the URL. */
import type { Page } from '../../api.ts';
import { changeQuery, parameter } from '../state/place.ts';
import type { JsonRoute, RequestOf, ResponseOf } from '../state/requests.ts';
import { type Answer, REFRESH_MS, useAnswer } from '../state/use-answer.ts';
import { filterBox } from './fields.ts';
import { count, counted } from './format.ts';
import { html, type View } from './html.ts';
import { button, warnings } from './parts.ts';
import { empty, loaded } from './states.ts';
import { type Column, type Order, table } from './table.ts';

const PAGE_ROWS = 50;

type PagedRoute = {
  [Route in JsonRoute]: ResponseOf<Route> extends Page<unknown> ? Route : never;
}[JsonRoute];
type RowOf<Route extends PagedRoute> = ResponseOf<Route>['rows'][number];
type SortOf<Route extends PagedRoute> = NonNullable<RequestOf<Route>['sort']>;

interface PagedTable<Route extends PagedRoute> {
  /** The name of one row, such as `topic`. */
  readonly noun: string;
  /** The first column with a `sort` must be the server's default order. */
  readonly columns: (rows: RowOf<Route>[]) => readonly Column<RowOf<Route>, SortOf<Route>>[];
  /** Shown if there are no rows, and no filter is the cause. */
  readonly none: View;
  /** Further controls beside the filter. */
  readonly tools?: View;
}

export function usePagedTable<Route extends PagedRoute>(
  route: Route,
  request: RequestOf<Route>,
  { noun, columns, none, tools }: PagedTable<Route>,
): View {
  type Sort = SortOf<Route>;
  const filter = parameter('filter');
  const skip = Math.max(0, Number.parseInt(parameter('skip') ?? '', 10) || 0);
  const sorts = columns([]).flatMap(column => (column.sort === undefined ? [] : [column.sort]));
  const order: Order<Sort> = {
    sort: sorts.find(sort => sort === parameter('sort')) ?? sorts[0],
    descending: parameter('descending') !== undefined,
    change: (sort, descending) => changeQuery({ sort, descending, skip: undefined }),
  };
  const paging = { filter, sort: order.sort, descending: order.descending, skip, limit: PAGE_ROWS };
  const answer = useAnswer(route, { ...request, ...paging }, REFRESH_MS) as Answer<Page<RowOf<Route>>>;

  const show = ({ rows, total, notes }: Page<RowOf<Route>>): View => {
    if (rows.length > 0) return [table(`${noun}s`, columns(rows), rows, order), pager(skip, total, noun)];
    if (notes !== undefined && total === 0)
      return empty(`No ${noun} is known`, 'The list may be incomplete.');
    if (filter === undefined && total === 0) return none;
    const showAll = button('Show all', () => changeQuery({ filter: undefined, skip: undefined }));
    if (total > 0)
      return empty('This page is past the end', `The list has ${counted(total, noun)}.`, showAll);
    return empty(`No ${noun} matches`, `Nothing in this list contains “${filter}”.`, showAll);
  };
  return html`<section class="card">
    <div class="card-head row">${filterBox(`Filter ${noun}s`)}${tools}</div>
    ${loaded(answer, page => [warnings(page.notes), show(page)])}
  </section>`;
}

function pager(skip: number, total: number, noun: string): View {
  if (skip === 0 && total <= PAGE_ROWS) return html`<div class="card-foot row">${counted(total, noun)}</div>`;
  const end = Math.min(total, skip + PAGE_ROWS);
  return html`<div class="card-foot row">
    <span role="status">${count(skip + 1)}–${count(end)} of ${counted(total, noun)}</span>
    <div class="row push">
      ${button('Previous', () => changeQuery({ skip: skip > PAGE_ROWS && skip - PAGE_ROWS }), { disabled: skip === 0 })}
      ${button('Next', () => changeQuery({ skip: end }), { disabled: end === total })}
    </div>
  </div>`;
}
