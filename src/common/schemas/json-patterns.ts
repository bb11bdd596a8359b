import type { RE2JS } from 're2js';
import { requiredModule } from '../base/optional-module.ts';

/* JSON Schema has the patterns of ECMAScript, in which `\s` and `.` know more characters than in RE2. */

/** Each list begins and ends with a range, so that a hyphen beside it stays a hyphen. */
const CLASSES: Readonly<Record<string, string>> = {
  '\\s': ranges('9-d 20 a0 1680 2028-2029 202f 205f 3000 feff 2000-200a'),
  '\\S': ranges(
    '0-8 e-1f 21-9f a1-167f 1681-1fff 200b-2027 202a-202e 2030-205e 2060-2fff 3001-fefe ff00-10ffff',
  ),
};
const DOT = `[^${ranges('a d 2028-2029')}]`;
const PIECES = /\\.|\[(?:\\.|\[:\w{1,6}:\]|[^\]\\])*\]?|\./gs;
/** As `^[a-z]{1,255}$`. JavaScript runs it in linear time, while RE2 keeps a copy of the class for each repeat. */
const COUNTED_CLASS = /^\^(\.|\\\w|\\p\{\w+\}|\[(\\.|[^\]\\])+\])\{\d+(,\d+)?\}\$$/;

/** RE2 runs in linear time, and has no look-ahead. Returns `undefined` for a pattern that it cannot run. */
export function compiledPattern(pattern: string): RE2JS | undefined {
  // The library would take a named back-reference, and these escapes of Java and Python, for plain text.
  if (/\\(k<|[eGhHRVXZ])/.test(pattern.replaceAll('\\\\', ''))) return undefined;
  const regexes = requiredModule<typeof import('re2js')>('re2js').RE2JS;
  const dot = /\(\?[a-z]{0,3}s/.test(pattern) ? '.' : DOT;
  try {
    return regexes.compile(
      regexes.translateRegExp(pattern).replace(PIECES, piece => {
        if (piece === '.') return dot;
        if (piece in CLASSES) return `[${CLASSES[piece]}]`;
        return piece.replace(/\\./gs, each => CLASSES[each] ?? each);
      }),
    );
  } catch {
    return undefined;
  }
}

export type Pattern = Pick<RegExp, 'test'>;

/**
 * A pattern with an estimate of its memory. JavaScript's engine, which runs what RE2 cannot, can take exponential time,
 * so callers must set a limit.
 */
export function runnablePattern(source: string): [pattern: Pattern | undefined, bytes: number] {
  const native = nativePattern(source, 'u');
  const linear = native && COUNTED_CLASS.test(source) ? undefined : compiledPattern(source);
  const size = linear?.programSize() ?? 0;
  // In a program of up to 1,000 instructions, each has its own table of a Unicode class.
  if (linear) return [linear, size * 500 + (/\\p/i.test(source) ? Math.min(size, 1_000) * 12_000 : 0)];
  // Without the flag, JavaScript allows escapes such as `\-`, but takes those of Java and Python for plain letters.
  const isForeign = /\\[AeGhHpPQRVXzZ]/.test(source.replaceAll('\\\\', ''));
  return [native ?? (isForeign ? undefined : nativePattern(source, '')), 0];
}

function nativePattern(source: string, flags: string): Pattern | undefined {
  try {
    return new RegExp(source, flags);
  } catch {
    return undefined;
  }
}

function ranges(list: string): string {
  return list.replace(/(\w+) ?/g, '\\x{$1}');
}
