/*
 * JSON is stored, indented and shown in a row with different spaces, and a row leaves out the quotes of names. The
 * outline of JSON is the same for all these spaces. In it, a bracket, colon or comma outside of strings is a control
 * character, so it never matches one in a string.
 */

const PUNCTUATION = '{}[]:,';
/** A string, which may be cut off; punctuation with the spaces behind it; or other spaces. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\]:,][ \t\r\n]*|[ \t\r\n]+(?=([{}[\]:,])?)/gs;
const REST_OF_STRING = /^[^"\\]*(?:\\.[^"\\]*)*"/s;
const COLON = markOf(':');
const QUOTED_NAME = new RegExp(`"(\\w+)"${COLON}`, 'g');

function markOf(punctuation: string): string {
  return String.fromCharCode(1 + PUNCTUATION.indexOf(punctuation));
}

/** `json` may be a part of JSON that starts outside of a string. */
export function outlineOf(json: string): string {
  return json.replace(TOKEN, (token, nextPunctuation: string | undefined) => {
    if (PUNCTUATION.includes(token[0]!)) return markOf(token[0]!);
    return nextPunctuation === undefined ? token : '';
  });
}

/** The outlines of whole JSON, with and without the quotes of its names. */
export function shownOutlines(json: string): string[] {
  const outline = outlineOf(json);
  return [outline, outline.replace(QUOTED_NAME, `$1${COLON}`)];
}

/** The outlines of a text that may start inside or outside of a string, as far as they have punctuation. */
export function partOutlines(text: string): string[] {
  const rest = REST_OF_STRING.exec(text)?.[0] ?? text;
  return [outlineOf(text), rest + outlineOf(text.slice(rest.length))].filter(each => each !== text);
}
