import { isUtf8 } from 'node:buffer';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { NAME_LENGTH_MAX, type WorkLimit } from './limits.ts';

const TOKEN =
  /[A-Za-z_]\w*|\.?\d(?:[eE][+-]\d|[\w.]){0,400}|"[^"\\\n]*(?:\\[^\n][^"\\\n]*)*"|'[^'\\\n]*(?:\\[^\n][^'\\\n]*)*'|./sy;
const ESCAPE = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([dD][89abAB]\w\w\\u\w{4}|\w{4})|U(\w{8})|.)/gs;
const ESCAPED = 'abfnrtv\\"\'?';
const UNESCAPED = '\x07\b\f\n\r\t\v\\"\'?';
/** The escape sequence for each byte. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const letter = ESCAPED[UNESCAPED.indexOf(String.fromCharCode(byte))];
  return `\\${letter ?? byte.toString(8).padStart(3, '0')}`;
});

/** Reads the tokens of a `.proto` file, one at a time. Its methods throw `MalformedError`. */
export class Tokens {
  /** The next token, a string with its quotes. It is empty at the end. */
  next = '';
  /** The position after the next token. */
  end: number;
  private readonly text: string;
  private readonly limit: WorkLimit;

  constructor(text: string, limit: WorkLimit) {
    this.text = text;
    this.limit = limit;
    this.end = text.startsWith('\ufeff') ? 1 : 0;
    this.take();
  }

  get isString(): boolean {
    return this.next.length > 1 && (this.next[0] === '"' || this.next[0] === "'");
  }

  take(): string {
    const token = this.next;
    this.limit.spend(1);
    this.skipSpace();
    const start = this.end;
    TOKEN.lastIndex = start;
    if (TOKEN.test(this.text)) this.end = TOKEN.lastIndex;
    this.next = this.text.slice(start, this.end);
    return token;
  }

  /** Takes the next token if it is `token`. */
  skip(token: string): boolean {
    if (this.next !== token) return false;
    this.take();
    return true;
  }

  expect(token: string): void {
    if (!this.skip(token)) this.expected(`'${token}'`);
  }

  name(): string {
    if (!/^[A-Za-z_]/.test(this.next)) this.expected('a name');
    if (this.next.length > NAME_LENGTH_MAX) this.fail(`a name has more than ${NAME_LENGTH_MAX} characters`);
    return this.take();
  }

  /** Takes a string, and the strings that continue it. */
  string(): Buffer {
    if (!this.isString) this.expected('a string in quotes');
    let bytes = '';
    while (this.isString) {
      const part = unescaped(this.next.slice(1, -1), this.limit);
      bytes += part ?? this.fail('the string has an escape sequence that Protobuf does not know');
      this.take();
    }
    return Buffer.from(bytes, 'latin1');
  }

  expected(what: string): never {
    const found = this.next === '' ? 'the end of the text' : JSON.stringify(this.next.slice(0, 40));
    return this.fail(`expected ${what}, but found ${found}`);
  }

  fail(problem: string): never {
    const line = this.text.slice(0, this.end - this.next.length).split(/\r\n?|\n/).length;
    throw new MalformedError(`line ${line}: ${problem}`);
  }

  private skipSpace(): void {
    const { text } = this;
    for (;;) {
      const code = text.charCodeAt(this.end);
      if (code === 32 || (code >= 9 && code <= 13)) this.end++;
      else if (code !== 47) return;
      else if (text[this.end + 1] === '/') this.end += text.slice(this.end).search(/[\r\n]|$/);
      else if (text[this.end + 1] === '*') {
        const close = text.indexOf('*/', this.end + 2);
        if (close < 0) this.fail('a comment is never closed');
        this.end = close + 2;
      } else return;
    }
  }
}

/** The bytes of the inside of a string, one in each character. It is `undefined` if an escape sequence is wrong. */
export function unescaped(text: string, limit: WorkLimit): string | undefined {
  const bytesOf = (characters: string): string => Buffer.from(characters).toString('latin1');
  let isValid = true;
  const bytes = bytesOf(text).replace(
    ESCAPE,
    (all, octal?: string, hex?: string, units?: string, point?: string) => {
      limit.spend(1);
      if (octal || hex) return String.fromCharCode(Number(octal ? `0o${octal}` : `0x${hex}`) & 0xff);
      const codes = (units ?? point)?.split('\\u').map(digits => Number(`0x${digits}`));
      if (codes?.every(code => code <= 0x10ffff)) return bytesOf(String.fromCodePoint(...codes));
      const character = UNESCAPED[ESCAPED.indexOf(all[1]!)];
      if (character === undefined) isValid = false;
      return character ?? '';
    },
  );
  return isValid ? bytes : undefined;
}

/** The inside of a string with these bytes. Bytes that are valid UTF-8 stay text, unless `encoding` is `latin1`. */
export function escaped(
  bytes: Buffer,
  encoding: 'utf8' | 'latin1' = isUtf8(bytes) ? 'utf8' : 'latin1',
): string {
  const special = encoding === 'utf8' ? /["\\]|[^ -~\x80-\uffff]/g : /["\\]|[^ -~]/g;
  return bytes.toString(encoding).replace(special, character => ESCAPES[character.charCodeAt(0)]!);
}
