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

/** RE2 runs in linear time, and has no look-ahead. Returns `undefined` for a pattern that it cannot run. */
export function compiledPattern(pattern: string): RE2JS | undefined {
  // The library would take a named back-reference for plain text.
  if (pattern.includes('\\k<')) return undefined;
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

/** JavaScript's engine can take exponential time, so it runs only the patterns that RE2 cannot, within a time limit. */
export function backtrackingPattern(pattern: string): Pattern | undefined {
  // Without the flag, JavaScript allows escapes such as `\-`, but takes those of Java and Python for plain letters.
  for (const flags of /\\[AGhHpPQRzZ]/.test(pattern.replaceAll('\\\\', '')) ? ['u'] : ['u', '']) {
    try {
      return new RegExp(pattern, flags);
    } catch {
      // The pattern is not valid with these flags.
    }
  }
  return undefined;
}

function ranges(list: string): string {
  return list.replace(/(\w+) ?/g, '\\x{$1}');
}
