/** The first place where a text is not JSON. Lines and columns count from 1. */
export interface JsonProblem {
  readonly line: number;
  readonly column: number;
  readonly message: string;
}

const SPACE = /[ \t\r\n]*/y;
// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them in strings
const STRING = /"[^"\\\u0000-\u001f]*(?:\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})[^"\\\u0000-\u001f]*)*"/y;
const LITERAL = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

const BAD_STRING = 'this string lacks its closing quote, or has a wrong escape or a control character';

/** Finds the fault in a text that `JSON.parse` has refused: its own message often has no position. */
export function jsonProblem(text: string): JsonProblem {
  let at = 0;
  const take = (token: RegExp | string): boolean => {
    SPACE.lastIndex = at;
    at += SPACE.exec(text)![0].length;
    if (typeof token !== 'string') token.lastIndex = at;
    const found = typeof token === 'string' ? text.startsWith(token, at) && token : token.exec(text)?.[0];
    if (found) at += found.length;
    return Boolean(found);
  };
  const expected = firstMissing(take);
  take(SPACE);
  const lines = text.slice(0, at).split(/\r\n|\r|\n/);
  const found = at < text.length ? `'${String.fromCodePoint(text.codePointAt(at)!)}'` : 'the end';
  const isBadString = text[at] === '"' && !take(STRING);
  return {
    line: lines.length,
    column: lines.at(-1)!.length + 1,
    message: isBadString ? BAD_STRING : `expected ${expected}, and found ${found}`,
  };
}

/** Takes tokens as long as they are JSON, and returns the name of the token that must come next. */
function firstMissing(take: (token: RegExp | string) => boolean): string {
  /** The closing brackets of the open objects and arrays. */
  const open: string[] = [];
  for (;;) {
    if (open.at(-1) === '}') {
      if (!take(STRING)) return 'a name in double quotes';
      if (!take(':')) return "':'";
    }
    const closing = take('{') ? '}' : take('[') ? ']' : undefined;
    if (closing === undefined && !take(STRING) && !take(LITERAL)) return 'a value';
    if (closing !== undefined && !take(closing)) {
      open.push(closing);
      continue;
    }
    while (open.length > 0 && take(open.at(-1)!)) open.pop();
    if (open.length === 0) return 'the end';
    if (!take(',')) return `',' or '${open.at(-1)}'`;
  }
}
