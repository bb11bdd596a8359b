/* The URL is the page's state: the path chooses the view, and the query holds its subject, tab, filter and order. */
import { useEffect, useReducer } from 'preact/hooks';
import type { Formats, RecordPlace, TransactionRow } from '../../api.ts';

/** Parameters of a query. `undefined`, `false` and the empty string stand for a parameter that is left out. */
export type Query = Record<string, string | number | boolean | undefined>;

/** The sub-path under which a proxy serves the console: `/kafka`, or ''. The script lies directly in it. */
const BASE_PATH = new URL(import.meta.url).pathname.replace(/\/[^/]*$/, '');

/** The path of the present view, without the sub-path. */
export function currentPath(): string {
  const { pathname } = location;
  return `${pathname}/`.startsWith(`${BASE_PATH}/`) ? pathname.slice(BASE_PATH.length) || '/' : pathname;
}

/** The URL for a path of the console. Every link and every request takes its URL from here. */
export function link(path: string, query: Query = {}): string {
  const given = Object.entries(query).filter(
    ([, value]) => value !== undefined && value !== false && value !== '',
  );
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return BASE_PATH + (search === '' ? path : `${path}?${search}`);
}

export const topicLink = (name: string, tab?: string): string => link('/topic', { name, tab });
export const subjectLink = (name: string, version?: number): string => link('/subject', { name, version });
export const groupLink = (id: string): string => link('/group', { id });

/** A transaction that hangs may have no transactional id. */
export function transactionName({ id, producerId }: Pick<TransactionRow, 'id' | 'producerId'>): string {
  return id ?? `producer ${producerId}`;
}

export function transactionLink(transaction: Pick<TransactionRow, 'id' | 'producerId'>): string {
  return link('/transactions', { filter: transactionName(transaction) });
}

export function recordLink({ topic, partition, offset }: RecordPlace, formats: Formats = {}): string {
  return link('/record', { topic, partition, offset, ...formats });
}

export function parameter(name: string): string | undefined {
  return new URLSearchParams(location.search).get(name) ?? undefined;
}

/** `replace` leaves no entry in the browser's history, as is right for each letter of a filter. */
export function navigate(url: string, how: 'push' | 'replace' = 'push'): void {
  const isSame = url === location.pathname + location.search;
  if (how === 'push' && !isSame) history.pushState(null, '', url);
  else history.replaceState(null, '', url);
  dispatchEvent(new Event('popstate'));
}

/** Changes some parameters of the present URL and keeps the others. */
export function changeQuery(changes: Query, how: 'push' | 'replace' = 'push'): void {
  const present = Object.fromEntries(new URLSearchParams(location.search));
  navigate(link(currentPath(), { ...present, ...changes }), how);
}

/** Renders the calling component again whenever the URL changes, and follows links without loading the page anew. */
export function useNavigation(): void {
  const [, moved] = useReducer<number, unknown>(count => count + 1, 0);
  useEffect(() => {
    addEventListener('popstate', moved);
    addEventListener('click', followLink);
    return () => {
      removeEventListener('popstate', moved);
      removeEventListener('click', followLink);
    };
  }, []);
}

function followLink(event: MouseEvent): void {
  const anchor = (event.target as Element).closest('a');
  const isPlain = !(
    event.ctrlKey ||
    event.metaKey ||
    event.shiftKey ||
    event.altKey ||
    event.defaultPrevented
  );
  if (anchor === null || !isPlain || anchor.hasAttribute('download') || anchor.target !== '') return;
  event.preventDefault();
  navigate(anchor.pathname + anchor.search);
}
