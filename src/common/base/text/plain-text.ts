import { isUtf8 } from 'node:buffer';

/** Control characters other than tab, line ends and the escape of coloured logs. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern is about control characters
const BINARY = /[^\t\n\r\u001b -\uffff]/;

/** The bytes as a string if they look like text; otherwise `undefined`. */
export function plainTextOf(bytes: Buffer): string | undefined {
  if (!isUtf8(bytes)) return undefined;
  const text = bytes.toString();
  return BINARY.test(text) ? undefined : text;
}

/** Whether a header's value is shown in hex: it is not UTF-8, or has control characters. */
export function isBinaryHeader(bytes: Buffer): boolean {
  return !isUtf8(bytes) || /[^\P{Cc}\t\r\n]/u.test(bytes.toString());
}
