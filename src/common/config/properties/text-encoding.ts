import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

export const NOT_UTF8 =
  'this line is not in UTF-8. Type it again, and save the file as UTF-8. If the whole file is in another encoding, ' +
  'such as LATIN1 or UTF-16LE, convert it: iconv -f ENCODING -t UTF-8 FILE';

/**
 * Decodes UTF-8, or the encoding that a byte-order mark names. Invalid bytes become U+FFFD, so use it only for a format
 * with comments, and check the values with {@link isMisread}.
 */
export function decodeText(bytes: Uint8Array): string {
  return legacyHookDecode(bytes, 'utf-8');
}

/** Whether decoded text has traces of another encoding: U+FFFD, or the zeros of UTF-16 without a byte-order mark. */
export function isMisread(text: string): boolean {
  return text.includes('\ufffd') || text.includes('\0');
}

/** As {@link decodeText}, but throws an error with the line and the remedy if any part is in another encoding. */
export function strictText(bytes: Uint8Array): string {
  const text = decodeText(bytes);
  // Valid UTF-8 may have U+FFFD as a character.
  if (isUtf8(bytes) ? !text.includes('\0') : !isMisread(text)) return text;
  throw new Error(`line ${text.split(/\r\n?|\n/).findIndex(isMisread) + 1}: ${NOT_UTF8}`);
}
