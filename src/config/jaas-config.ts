import type { Parsed } from './listeners.ts';

/** A login as `sasl.jaas.config` gives it: `module required option="value" ...;` */
export interface JaasEntry {
  /** The last part of the class name: `PlainLoginModule`. */
  readonly loginModule: string;
  readonly options: ReadonlyMap<string, string>;
}

type Token =
  | { readonly kind: 'text'; readonly text: string; readonly at: number }
  | { readonly kind: '=' | ';' | 'end'; readonly at: number };

const CONTROL_FLAGS: ReadonlySet<string> = new Set(['required', 'requisite', 'sufficient', 'optional']);

/**
 * Parses the value of `sasl.jaas.config` by the rules of Kafka's parser: quotes may be double or single, a backslash in
 * quotes escapes, comments begin with a slash, and the entry ends with a semicolon. A mistake is told by its position
 * only: any piece of the text may be a password.
 */
export function parseJaasEntry(text: string): Parsed<JaasEntry> {
  const tokens = tokensOf(text);
  if (!tokens.ok) return tokens;
  let index = 0;
  const next = (): Token => tokens.value[Math.min(index++, tokens.value.length - 1)]!;
  const problem = (token: Token, expected: string): Parsed<JaasEntry> => {
    const place = token.kind === 'end' ? 'at its end' : `at character ${token.at + 1}`;
    return { ok: false, problem: `${place}: ${expected}` };
  };

  const module = next();
  if (module.kind !== 'text') {
    return problem(module, 'the class of a login module is expected, then required, then its options');
  }
  const flag = next();
  if (flag.kind !== 'text' || !CONTROL_FLAGS.has(flag.text.toLowerCase())) {
    return problem(flag, "the word 'required' is expected after the class of the login module");
  }
  const options = new Map<string, string>();
  for (;;) {
    const name = next();
    if (name.kind === ';') break;
    if (name.kind === 'end') return problem(name, 'a semicolon is missing');
    const equals = next();
    if (name.kind !== 'text' || equals.kind !== '=') {
      const hint = 'a value with blanks, slashes or other signs needs double quotes around it';
      return problem(name, `an option of the form name="value" or a semicolon is expected; ${hint}`);
    }
    const value = next();
    if (value.kind !== 'text') return problem(value, 'the value of an option is expected, in double quotes');
    options.set(name.text, value.text);
  }
  const rest = next();
  if (rest.kind !== 'end')
    return problem(rest, 'nothing may follow the semicolon: there is one login module');
  return { ok: true, value: { loginModule: module.text.slice(module.text.lastIndexOf('.') + 1), options } };
}

function tokensOf(text: string): Parsed<Token[]> {
  const tokens: Token[] = [];
  let at = 0;
  while (at < text.length) {
    const sign = text[at]!;
    if (sign <= ' ') at++;
    else if (sign === '/') at = endOfComment(text, at);
    else if (sign === '=' || sign === ';') tokens.push({ kind: sign, at: at++ });
    else if (sign === '"' || sign === "'") {
      const quoted = readQuoted(text, at);
      if (quoted === undefined) {
        return { ok: false, problem: `at character ${at + 1}: the quote that opens here is not closed` };
      }
      tokens.push({ kind: 'text', text: quoted.text, at });
      at = quoted.end;
    } else {
      const begin = at;
      while (at < text.length && text[at]! > ' ' && !'/=;"\''.includes(text[at]!)) at++;
      tokens.push({ kind: 'text', text: text.slice(begin, at), at: begin });
    }
  }
  tokens.push({ kind: 'end', at });
  return { ok: true, value: tokens };
}

/** One slash is enough for a comment that ends with its line. */
function endOfComment(text: string, at: number): number {
  const isBlock = text[at + 1] === '*';
  const end = isBlock ? text.indexOf('*/', at + 2) : text.slice(at).search(/[\r\n]/) + at;
  if (end < at) return text.length;
  return isBlock ? end + 2 : end;
}

const ESCAPES: ReadonlyMap<string, string> = new Map([
  ['a', '\x07'],
  ['b', '\b'],
  ['f', '\f'],
  ['n', '\n'],
  ['r', '\r'],
  ['t', '\t'],
  ['v', '\v'],
]);

/** The text in the quotes that open at `at`, and where it goes on behind them; `undefined` if they do not close. */
function readQuoted(text: string, at: number): { text: string; end: number } | undefined {
  const quote = text[at];
  let result = '';
  let index = at + 1;
  while (index < text.length && text[index] !== '\n' && text[index] !== '\r') {
    const sign = text[index++]!;
    if (sign === quote) return { text: result, end: index };
    if (sign !== '\\') {
      result += sign;
      continue;
    }
    const [octal] = /^(?:[0-3][0-7]{0,2}|[4-7][0-7]?)/.exec(text.slice(index, index + 3)) ?? [];
    const escaped = text[index] ?? '';
    result +=
      octal === undefined
        ? (ESCAPES.get(escaped) ?? escaped)
        : String.fromCharCode(Number.parseInt(octal, 8));
    index += octal?.length ?? 1;
  }
  return undefined;
}
