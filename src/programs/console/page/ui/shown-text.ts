/* Shows the text of a key or a value. JSON is indented and coloured token by token, so no number is ever parsed. */
import type { ShownBytes } from '../../api.ts';
import { html, type View } from './html.ts';
import { muted } from './parts.ts';

/** The text that a search has looked for. */
export type Needle = { readonly text: string; readonly ignoreCase: boolean } | undefined;

/** A string (perhaps cut off), a bracket or a separator, or a number or a word. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*(?:"|\\?$)|[{}[\],:]|[^\s"{}[\],:]+/gs;

/** Longer texts get no colours and no marks: each of those is an element. */
const DECORATED_MAX = 50_000;
/** Deeper levels are not indented further, so that the text cannot grow with the square of its length. */
const DEPTH_MAX = 16;
/** A row has room for fewer characters and tokens than this. */
const LINE_MAX = 240;
const LINE_TOKENS_MAX = 60;
/** A match further right than this may be outside the row. */
const VISIBLE = 32;

/** The beginning of the text in one line, or the part around the needle. */
export function oneLine(shown: ShownBytes | null, needle: Needle): View {
  if (shown === null) return muted('null');
  if (shown.text === '') return muted('empty');
  const { match } = shown;
  const at = indexIn(shown.text, needle);
  // The needle lies behind the cut, or the record spells it with other spaces or escapes.
  if (at < 0 && match !== undefined) return [match.before, html`<mark>${match.text}</mark>`, match.after];
  const tokens = shown.json ? (shown.text.match(TOKEN) ?? []) : [];
  const hit = tokens.findIndex(token => indexIn(token.slice(0, VISIBLE), needle) >= 0);
  if (!shown.json || (at >= 0 && hit < 0)) {
    const start = at > VISIBLE ? at - VISIBLE / 2 : 0;
    return [start > 0 && '…', marked(shown.text.slice(start, start + LINE_MAX), needle)];
  }
  // The name of the field comes before the match, unless it would push the match out of sight.
  const lead = tokens.slice(Math.max(0, hit - 2), hit).join('');
  const start = at <= VISIBLE ? 0 : lead.length > VISIBLE / 2 ? hit : Math.max(0, hit - 2);
  const line = tokens.slice(start, start + LINE_TOKENS_MAX).map((token, index) => {
    const next = tokens[start + index + 1];
    // Names lose their quotes, which leaves more room for the values.
    const short = next === ':' ? token.replace(/^"(\w+)"$/, '$1') : token;
    return [coloured(short.slice(0, LINE_MAX), next, needle), /^[,:]$/.test(token) && ' '];
  });
  return [start > 0 && '…', line];
}

/** Gives the names in JSON back the quotes that {@link oneLine} leaves out. */
export function withQuotedNames(text: string): string {
  return text.replace(TOKEN, (token, at: number) =>
    /^\w+$/.test(token) && text[at + token.length] === ':' ? `"${token}"` : token,
  );
}

/** The whole text, with one line for each field of JSON. */
export function inFull({ text, json }: Pick<ShownBytes, 'text' | 'json'>, needle: Needle): View {
  const isDecorated = text.length <= DECORATED_MAX;
  if (!json) return isDecorated ? marked(text, needle) : text;
  const tokens = text.match(TOKEN) ?? [];
  const opens = (token: string | undefined): boolean => token === '{' || token === '[';
  const closes = (token: string | undefined): boolean => token === '}' || token === ']';
  let depth = 0;
  const parts = tokens.flatMap((token, index) => {
    const next = tokens[index + 1];
    if (opens(token)) depth++;
    if (closes(next)) depth = Math.max(0, depth - 1);
    let space = token === ':' ? ' ' : '';
    if (token === ',' || opens(token) !== closes(next))
      space = `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`;
    return [isDecorated ? coloured(token, next, needle) : token, space];
  });
  return isDecorated ? parts : parts.join('');
}

function coloured(token: string, next: string | undefined, needle: Needle): View {
  if (/^[{}[\],:]$/.test(token)) return token;
  const kind = token.startsWith('"') ? 'string' : 'literal';
  return html`<span class="json-${next === ':' ? 'name' : kind}">${marked(token, needle)}</span>`;
}

function patternOf({ text, ignoreCase }: NonNullable<Needle>): RegExp {
  return new RegExp(`(${RegExp.escape(text)})`, ignoreCase ? 'iu' : 'u');
}

function indexIn(text: string, needle: Needle): number {
  return needle === undefined ? -1 : text.search(patternOf(needle));
}

function marked(text: string, needle: Needle): View {
  if (needle === undefined) return text;
  return text
    .split(patternOf(needle))
    .map((part, index) => (index % 2 === 0 ? part : html`<mark>${part}</mark>`));
}
