import { type Pair, parseLines } from 'dot-properties';
import { ToolError } from '../../base/tool-error.ts';
import { decodeText, isMisread, NOT_UTF8 } from './text-encoding.ts';

/** One `key=value` of a properties file. */
export interface PropertyEntry {
  readonly key: string;
  readonly value: string;
  /** The line of the key, counted from 1. */
  readonly line: number;
  /** No `=` follows the key. Java allows that, but such a line is often the rest of the value before it. */
  readonly lacksEqualsSign?: true;
}

export interface PropertiesFile {
  /** The file name to show in messages. */
  readonly name: string;
  /** In the order of the file; a key may come twice, then the last one counts. */
  readonly entries: readonly PropertyEntry[];
  /** Syntax errors. */
  readonly problems: readonly { readonly line: number; readonly message: string }[];
  /** Valid syntax that seldom means what was intended. */
  readonly warnings: readonly { readonly line: number; readonly key: string; readonly message: string }[];
}

/** A value that opens a block of PEM and does not close it. */
const UNCLOSED_PEM = /-----BEGIN (?![\s\S]*-----END )/;
const BROKEN_PEM =
  'this line is PEM text outside of a value: end the line of the key, and each line of the PEM text but the last, ' +
  'with a backslash';
const LONE_RETURN =
  'a lone carriage return begins a new line here, as after sed has appended to a line with a Windows line end. ' +
  "To join the parts, remove the carriage returns: sed -i 's/\\r//g' FILE";

/**
 * Parses Java's properties syntax: `#` and `!` comments, `=`, `:` or blanks between key and value, lines that go on
 * after a backslash, and escapes. Only comments may have bytes that {@link decodeText} cannot read. Lines of
 * PEM text that lack the backslashes are one problem and no entries: their keys would be parts of a private key.
 */
export function parsePropertiesFile(name: string, bytes: Uint8Array): PropertiesFile {
  const text = decodeText(bytes);
  const lineOf = lineCounter(text);
  const entries: PropertyEntry[] = [];
  const problems: { line: number; message: string }[] = [];
  const warnings: { line: number; key: string; message: string }[] = [];
  let isInPem = false;
  let isPemReported = false;
  for (const node of parseLines(text, true)) {
    if (node.type !== 'PAIR') continue;
    const { key, value, range } = node as Required<Pair>;
    const line = lineOf(range[0]);
    const source = text.slice(range[0], range[range.length - 1]);
    const misread = isMisread(source) ? source.split(/\r\n?|\n/).findIndex(isMisread) : -1;
    if (misread >= 0) problems.push({ line: line + misread, message: NOT_UTF8 });
    // In UTF-16 without a byte-order mark, every further line would repeat the problem.
    if (key.includes('\0')) break;
    if (/^-----(BEGIN|END)$/.test(key) || (isInPem && !key.includes('.'))) {
      if (!isPemReported) problems.push({ line, message: BROKEN_PEM });
      isPemReported = true;
      isInPem = !source.includes('-----END ');
      continue;
    }
    isInPem = UNCLOSED_PEM.test(value);
    isPemReported = false;
    if (/(?<!\\)(\\\\)*\\u(?![0-9a-fA-F]{4})/.test(source)) {
      problems.push({ line, message: '\\u must be followed by four hexadecimal digits' });
    }
    const [lost] = /(?<!\\)(?:\\\\)*\\[^\\tnrfu:=#! \t\r\n]/.exec(source) ?? [];
    if (lost !== undefined) {
      const message = `${lost.slice(-2)} is read without its backslash: write \\\\ or /`;
      warnings.push({ line, key, message });
    }
    if (text[range[0] - 1] === '\r' && text.includes('\n'))
      warnings.push({ line, key: '', message: LONE_RETURN });
    if (key === '') problems.push({ line, message: 'a value without a key' });
    else if (text.slice(range[1], range[2]).includes('=')) entries.push({ key, value, line });
    else entries.push({ key, value, line, lacksEqualsSign: true });
  }
  return { name, entries, problems, warnings };
}

/** The entries, for a reader that accepts errors of syntax. Throws {@link ToolError} if one is in another encoding. */
export function readableEntries({ name, entries, problems }: PropertiesFile): readonly PropertyEntry[] {
  const misread = problems.find(({ message }) => message === NOT_UTF8);
  if (misread !== undefined) throw new ToolError(`${name}:${misread.line}: ${NOT_UTF8}`);
  return entries;
}

/** Returns a function that maps a position to its line. Call it with ascending positions. */
function lineCounter(text: string): (position: number) => number {
  const breaks = /\r\n|\r|\n/g;
  let line = 1;
  let next = breaks.exec(text);
  return position => {
    while (next !== null && next.index < position) {
      line++;
      next = breaks.exec(text);
    }
    return line;
  };
}

/** One line of a properties file, in ASCII, from which Java and {@link parsePropertiesFile} read this key and value. */
export function propertyLine(key: string, value: string): string {
  const escaped = (character: string): string =>
    character === '\\' ? '\\\\' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${key.replace(/[^\w.-]/g, escaped)}=${value.replace(/^ | $|[^ -[\]-~]/g, escaped)}`;
}
