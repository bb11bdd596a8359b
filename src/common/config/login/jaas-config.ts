import { isMisread, NOT_UTF8 } from '../properties/text-encoding.ts';
import type { Parsed } from '../listeners.ts';

/** A login as `sasl.jaas.config` gives it: `module required option="value" ...;` */
export interface JaasEntry {
  /** The last part of the class name: `PlainLoginModule`. */
  readonly loginModule: string;
  readonly options: ReadonlyMap<string, string>;
}

/** The login modules of each section of a JAAS file, by the name of the section. */
export type JaasSections = ReadonlyMap<string, readonly JaasEntry[]>;

type Token =
  | { readonly kind: 'text'; readonly text: string; readonly at: number }
  | { readonly kind: '=' | ';' | '{' | '}' | 'end'; readonly at: number };

const CONTROL_FLAGS: ReadonlySet<string> = new Set(['required', 'requisite', 'sufficient', 'optional']);

/** A syntax error. It reports only the position, because any part of the text may be a password. */
class JaasSyntaxError extends Error {
  /** The index of the character; `undefined` for the end of the text. */
  readonly at: number | undefined;

  constructor(token: Pick<Token, 'kind' | 'at'>, expected: string) {
    super(expected);
    this.at = token.kind === 'end' ? undefined : token.at;
  }
}

/**
 * Parses the value of `sasl.jaas.config` by the rules of Kafka's parser: quotes may be double or single, a backslash in
 * quotes escapes, comments begin with a slash, and the entry ends with a semicolon.
 */
export function parseJaasEntry(text: string): Parsed<JaasEntry> {
  return parsed(
    at => `at character ${at + 1}`,
    () => {
      const next = tokenReader(text, '=;');
      const entry = readEntry(next(), next, value => value);
      expect(next(), 'end', 'nothing may follow the semicolon: there is one login module');
      return entry;
    },
  );
}

/**
 * Parses a JAAS file by the rules of the Java virtual machine: sections `Name { entry; entry; };`, with the quotes and
 * comments of {@link parseJaasEntry}. `${name}` in a value stands for one of the system `properties`.
 */
export function parseJaasSections(
  text: string,
  properties: ReadonlyMap<string, string>,
): Parsed<JaasSections> {
  const expand = (value: string, token: Token): string => {
    if (isMisread(value)) throw new JaasSyntaxError(token, NOT_UTF8);
    return value.replace(/\$\{\{.*?\}\}|\$\{([^{}]*)\}/g, (whole, name: string | undefined) => {
      const property = name === undefined ? whole : properties.get(name);
      if (property !== undefined) return property;
      throw new JaasSyntaxError(token, 'the value refers to a system property that no -D in KAFKA_OPTS sets');
    });
  };
  return parsed(
    at => `in line ${text.slice(0, at).split(/\r\n?|\n/).length}`,
    () => {
      const next = tokenReader(text, '=;{}');
      const sections = new Map<string, JaasEntry[]>();
      for (let name = next(); name.kind !== 'end'; name = next()) {
        if (name.kind !== 'text') throw new JaasSyntaxError(name, 'the name of a section is expected');
        if (sections.has(name.text)) throw new JaasSyntaxError(name, 'an earlier section has the same name');
        expect(next(), '{', 'an opening brace is expected after the name of a section');
        const entries: JaasEntry[] = [];
        for (let module = next(); module.kind !== '}'; module = next()) {
          entries.push(readEntry(module, next, expand));
        }
        expect(next(), ';', 'a semicolon is expected after the closing brace');
        sections.set(name.text, entries);
      }
      return sections;
    },
  );
}

function parsed<T>(placeOf: (at: number) => string, parse: () => T): Parsed<T> {
  try {
    return { ok: true, value: parse() };
  } catch (error) {
    if (!(error instanceof JaasSyntaxError)) throw error;
    return {
      ok: false,
      problem: `${error.at === undefined ? 'at its end' : placeOf(error.at)}: ${error.message}`,
    };
  }
}

function expect(token: Token, kind: Token['kind'], expected: string): void {
  if (token.kind !== kind) throw new JaasSyntaxError(token, expected);
}

/** Reads one entry up to its semicolon. `module` is its first token. */
function readEntry(
  module: Token,
  next: () => Token,
  expand: (value: string, token: Token) => string,
): JaasEntry {
  if (module.kind !== 'text') {
    throw new JaasSyntaxError(
      module,
      'the class of a login module is expected, then required, then its options',
    );
  }
  const flag = next();
  if (flag.kind !== 'text' || !CONTROL_FLAGS.has(flag.text.toLowerCase())) {
    throw new JaasSyntaxError(flag, "the word 'required' is expected after the class of the login module");
  }
  const options = new Map<string, string>();
  for (let name = next(); name.kind !== ';'; name = next()) {
    if (name.kind === 'end' || name.kind === '}') throw new JaasSyntaxError(name, 'a semicolon is missing');
    const equals = next();
    if (name.kind !== 'text' || equals.kind !== '=') {
      const hint = 'a value with blanks, slashes or other signs needs double quotes around it';
      throw new JaasSyntaxError(
        name,
        `an option of the form name="value" or a semicolon is expected; ${hint}`,
      );
    }
    const value = next();
    if (value.kind !== 'text')
      throw new JaasSyntaxError(value, 'the value of an option is expected, in double quotes');
    options.set(name.text, expand(value.text, value));
  }
  return { loginModule: module.text.slice(module.text.lastIndexOf('.') + 1), options };
}

/** Returns a function that gives the next token. Each of the characters of `signs` is a token by itself. */
function tokenReader(text: string, signs: string): () => Token {
  const tokens: Token[] = [];
  let at = 0;
  while (at < text.length) {
    const sign = text[at]!;
    if (sign <= ' ') at++;
    else if (sign === '/') at = endOfComment(text, at);
    else if (signs.includes(sign)) tokens.push({ kind: sign as '=' | ';' | '{' | '}', at: at++ });
    else if (sign === '"' || sign === "'") {
      const quoted = readQuoted(text, at);
      if (quoted === undefined) {
        throw new JaasSyntaxError({ kind: 'text', at }, 'the quote that opens here is not closed');
      }
      tokens.push({ kind: 'text', text: quoted.text, at });
      at = quoted.end;
    } else {
      const begin = at;
      while (at < text.length && text[at]! > ' ' && !`/"'${signs}`.includes(text[at]!)) at++;
      tokens.push({ kind: 'text', text: text.slice(begin, at), at: begin });
    }
  }
  let index = 0;
  return () => tokens[index++] ?? { kind: 'end', at };
}

/** A single slash starts a line comment. */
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

/** Returns the text in the quotes that open at `at`, and the position after them; `undefined` if they do not close. */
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
