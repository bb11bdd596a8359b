import { isUtf8 } from 'node:buffer';

/**
 * Decodes text by its byte-order mark, or else by guessing from its bytes. `doubtfulAt` is the position of the first
 * character that may be misread: bytes that are not UTF-8 could be in any legacy encoding.
 */
export function decodeText(bytes: Uint8Array): { text: string; doubtfulAt?: number } {
  const decode = (encoding: string): { text: string } => ({ text: new TextDecoder(encoding).decode(bytes) });
  const marked = utf16MarkOf(bytes);
  if (marked !== undefined) return decode(marked);
  const [first, second] = bytes;
  // A properties file starts with ASCII, so without a mark the position of the zero byte gives the byte order.
  if (first !== 0 && second === 0) return decode('utf-16le');
  if (first === 0 && second !== 0) return decode('utf-16be');
  if (isUtf8(bytes)) return decode('utf-8');
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
  const lines = text.match(/[^\n]*\n?/g) ?? [];
  const doubtful = lines.findIndex(line => !isUtf8(Buffer.from(line, 'latin1')));
  return { text, doubtfulAt: lines.slice(0, doubtful).join('').length };
}

/** The encoding that a UTF-16 byte-order mark at the start of `bytes` names; `undefined` without such a mark. */
export function utf16MarkOf([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : undefined;
}
