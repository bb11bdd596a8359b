import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

const NEWLINE = 0x0a;
const RETURN = 0x0d;
const UTF8_MARK = Buffer.from('\ufeff');

/**
 * Yields the lines of an input in batches, as they arrive, without their line ends. The last line needs no line end. A
 * UTF-8 byte-order mark at the start is dropped; all other bytes stay unchanged.
 */
export async function* linesOf(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer[], void, undefined> {
  let rest: Buffer[] = [];
  let isStart = true;
  const whole = (parts: readonly Buffer[]): Buffer => {
    const bytes = Buffer.concat(parts);
    const hasMark = isStart && bytes.subarray(0, UTF8_MARK.length).equals(UTF8_MARK);
    isStart = false;
    return hasMark ? bytes.subarray(UTF8_MARK.length) : bytes;
  };
  for await (const chunk of input) {
    const end = chunk.lastIndexOf(NEWLINE);
    if (end < 0) {
      rest.push(chunk);
      continue;
    }
    const bytes = whole([...rest, chunk.subarray(0, end)]);
    rest = [chunk.subarray(end + 1)];
    yield splitBytes(bytes, '\n').map(withoutReturn);
  }
  const last = whole(rest);
  if (last.length > 0) yield [withoutReturn(last)];
}

function withoutReturn(line: Buffer): Buffer {
  return line.at(-1) === RETURN ? line.subarray(0, -1) : line;
}

/** Converts an input that starts with a UTF-16 byte-order mark to UTF-8. Any other input stays as it is. */
export async function* asUtf8(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let start: Buffer | undefined = Buffer.alloc(0);
  for await (let chunk of input) {
    if (start !== undefined) {
      chunk = start = Buffer.concat([start, chunk]);
      if (start.length < 2) continue;
      const encoding = getBOMEncoding(start);
      decoder = encoding?.startsWith('utf-16') ? new TextDecoder(encoding) : undefined;
      start = undefined;
    }
    yield decoder === undefined ? chunk : Buffer.from(decoder.decode(chunk, { stream: true }));
  }
  yield start ?? Buffer.from(decoder?.decode() ?? '');
}

/** The bytes before and after the first `separator`; `undefined` if there is none. */
export function cutBytes(bytes: Buffer, separator: string): [Buffer, Buffer] | undefined {
  const at = bytes.indexOf(separator);
  return at < 0 ? undefined : [bytes.subarray(0, at), bytes.subarray(at + Buffer.byteLength(separator))];
}

/** The parts of `bytes` between the separators. An empty separator separates nothing. */
export function splitBytes(bytes: Buffer, separator: string): Buffer[] {
  const parts: Buffer[] = [];
  for (let rest = bytes; ;) {
    const halves = separator === '' ? undefined : cutBytes(rest, separator);
    parts.push(halves?.[0] ?? rest);
    if (halves === undefined) return parts;
    rest = halves[1];
  }
}
