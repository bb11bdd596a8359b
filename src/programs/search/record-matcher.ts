import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { Offset, Timestamp } from '../../common/base/int64.ts';
import { type Decoded, shownText } from '../decoding/decoded.ts';
import type { RecordDecoder } from '../decoding/decoders.ts';
import { parseExactJson } from '../../common/schemas/exact-json.ts';
import { JsonPicker } from '../decoding/json-picker.ts';
import { PARSED_BYTES_MAX } from '../../common/schemas/limits.ts';
import type { PartDecoder, RecordBytes } from '../decoding/part-decoder.ts';
import { isBinaryHeader } from '../../common/base/text/plain-text.ts';
import type { RecordHeader } from '../../common/record/record.ts';
import type { RecordCursor } from '../../common/record/record-cursor.ts';
import type { Expression, VariableName } from './expression.ts';
import { headerNumber } from './header-numbers.ts';
import { outlineOf, shownOutlines } from './json-outline.ts';
import type { SearchQuery } from './search-query.ts';
import { TextFinder } from './text-finder.ts';

/** True for a hit. The kinds of other records that count are explained in `SearchCounts`. */
export type Verdict = boolean | { readonly kind: 'undecodable' | 'inapplicable'; readonly reason: string };

interface WantedKey {
  readonly text: string;
  readonly bytes: Buffer;
  /** For a key that starts as a JSON object or array. */
  readonly outline: string | undefined;
}

const OPEN_BRACE = 0x7b;
const OPEN_BRACKET = 0x5b;
/** Matches quoted text that begins as an object or an array does. A log line such as `[INFO] ...` does not. */
const STARTS_AS_JSON = /^"(?:\s|\\[nrt]){0,100}(?:\{|\[(?:\s|\\[nrt]){0,100}(?:[[{]|\\"|-?[\d.]{1,30},))/;

/**
 * Decides whether the record under a cursor meets the conditions on key, headers, text and fields. The two methods
 * `mayHave...` look only at bytes, and allocate nothing for a record without headers.
 */
export class RecordMatcher {
  readonly text: TextFinder | undefined;
  private readonly decoder: RecordDecoder;
  private readonly key: WantedKey | undefined;
  private readonly headers: readonly { readonly key: string; readonly value: Buffer | undefined }[];
  private readonly expression: Expression | undefined;
  /** The parts that the expression reads, with a picker if it reads only some of their fields. */
  private readonly usedParts: readonly {
    readonly decoder: PartDecoder;
    readonly picker: JsonPicker | undefined;
  }[];
  private readonly uses: Readonly<Record<'headers' | 'partition' | 'offset' | 'timestamp', boolean>>;
  private readonly variables: Record<VariableName, unknown> = {
    key: null,
    value: null,
    headers: null,
    partition: null,
    offset: null,
    timestamp: null,
  };

  /** Rejects with `ToolError` if the expression is wrong. */
  static async of(query: SearchQuery, decoder: RecordDecoder): Promise<RecordMatcher> {
    const { where = '' } = query;
    const expression =
      where.trim() === '' ? undefined : await (await import('./expression.ts')).Expression.compile(where);
    return new RecordMatcher(query, decoder, expression);
  }

  private constructor(query: SearchQuery, decoder: RecordDecoder, expression: Expression | undefined) {
    const { text = '', key, headers = [] } = query;
    this.text = text === '' ? undefined : new TextFinder(text, query.ignoresCase === true);
    this.decoder = decoder;
    const outline = key !== undefined && /^[[{]/.test(key) ? outlineOf(key) : undefined;
    this.key = key === undefined ? undefined : { text: key, bytes: Buffer.from(key), outline };
    this.headers = headers.map(({ key, value }) => ({
      key,
      value: value === undefined ? undefined : Buffer.from(value),
    }));
    this.expression = expression;
    const uses = (name: VariableName): boolean => expression?.uses(name) === true;
    this.usedParts = [decoder.key, decoder.value]
      .filter(({ part }) => uses(part))
      .map(each => {
        const paths = expression!.pathsIn(each.part);
        return { decoder: each, picker: paths && new JsonPicker(paths) };
      });
    this.uses = {
      headers: uses('headers'),
      partition: uses('partition'),
      offset: uses('offset'),
      timestamp: uses('timestamp'),
    };
  }

  mayHaveKey(cursor: RecordCursor): boolean {
    if (this.key === undefined) return true;
    const { buffer, keyStart, keyLength } = cursor;
    if (keyLength < 0) return false;
    if (this.key.outline !== undefined || !this.isPlain(this.decoder.key, cursor, keyStart)) return true;
    const { bytes } = this.key;
    // A binary key is shown, and searched, in hex.
    if (keyLength * 2 === bytes.length) return true;
    if (keyLength !== bytes.length) return false;
    for (let at = keyLength - 1; at >= 0; at--) if (buffer[keyStart + at] !== bytes[at]) return false;
    return true;
  }

  /** Whether a record whose bytes do not have the text may have it when it is decoded. */
  mayHaveEncodedText(cursor: RecordCursor): boolean {
    return (
      (cursor.keyLength >= 0 && !this.isPlain(this.decoder.key, cursor, cursor.keyStart)) ||
      (cursor.valueLength >= 0 && !this.isPlain(this.decoder.value, cursor, cursor.valueStart))
    );
  }

  /** Checks a record that {@link mayHaveKey}. Throws `SchemaPending` and `RegistryAway`. */
  check(cursor: RecordCursor, partition: number, offset: Offset, timestamp: Timestamp): Verdict {
    if (this.headers.length > 0 && !this.hasHeaders(cursor)) return false;
    const byKey = this.key === undefined || this.hasKey(cursor, this.key);
    if (byKey === false) return false;
    const byText = this.text === undefined || this.hasText(cursor, this.text);
    if (byText === false) return false;
    const byFields =
      this.expression === undefined || this.evaluate(this.expression, cursor, partition, offset, timestamp);
    if (byFields !== true) return byFields;
    return byKey === true ? byText : byKey;
  }

  private isPlain(decoder: PartDecoder, cursor: RecordCursor, start: number): boolean {
    if (!decoder.isPlain(cursor.buffer[start])) return false;
    return cursor.headerCount === 0 || !decoder.readsHeaders || !decoder.hasIdHeader(cursor.headers());
  }

  private hasHeaders(cursor: RecordCursor): boolean {
    if (cursor.headerCount === 0) return false;
    const headers = cursor.headers();
    return this.headers.every(wanted =>
      headers.some(header => header.key === wanted.key && (!wanted.value || isShownAs(header, wanted.value))),
    );
  }

  private hasKey(cursor: RecordCursor, wanted: WantedKey): Verdict {
    const record = bytesOf(cursor);
    if (record.key?.equals(wanted.bytes)) return true;
    const key = this.decoder.key.decodeNow(record);
    if (shownText(key) === wanted.text) return true;
    return (
      (wanted.outline !== undefined && shownOutlines(key.json).includes(wanted.outline)) || undecodable(key)
    );
  }

  private hasText(cursor: RecordCursor, text: TextFinder): Verdict {
    const record = bytesOf(cursor);
    for (const { key, value } of record.headers ?? []) {
      if (text.isInBytes(value) || text.isInBytes(Buffer.from(key))) return true;
      if (value !== null && text.isInHexOf(value) && isBinaryHeader(value)) return true;
      if (headerNumber({ key, value }) === text.text) return true;
    }
    let verdict: Verdict = false;
    for (const decoder of [this.decoder.value, this.decoder.key]) {
      const bytes = record[decoder.part];
      if (bytes === null) continue;
      const isPlain = this.isPlain(
        decoder,
        cursor,
        decoder.part === 'key' ? cursor.keyStart : cursor.valueStart,
      );
      if (isPlain && text.isInBytes(bytes)) return true;
      const decoded = decoder.decodeNow(record);
      if (decoded.format === 'hex' && text.isInHexOf(bytes)) return true;
      if (isPlain) {
        if (decoded.format === 'json' && text.isIn(decoded)) return true;
        continue;
      }
      const isRaw = decoded.format === 'hex' || decoded.problem !== undefined;
      if ((isRaw && text.isInBytes(bytes)) || (decoded.problem === undefined && text.isIn(decoded)))
        return true;
      verdict ||= undecodable(decoded);
    }
    return verdict;
  }

  private evaluate(
    expression: Expression,
    cursor: RecordCursor,
    partition: number,
    offset: Offset,
    timestamp: Timestamp,
  ): Verdict {
    const { variables } = this;
    let unparsed: string | undefined;
    for (const { decoder, picker } of this.usedParts) {
      const { part } = decoder;
      let value = this.plainJson(decoder, picker, cursor);
      if (value === undefined) {
        const decoded = decoder.decodeNow(bytesOf(cursor));
        if (decoded.problem !== undefined) return undecodable(decoded);
        if (decoder.formatName === 'auto') unparsed ??= whyUnparsed(part, decoded);
        try {
          value = parseExactJson(decoded.json);
        } catch (error) {
          if (!(error instanceof MalformedError)) throw error;
          return { kind: 'undecodable', reason: `the ${part} cannot be read: ${error.message}` };
        }
      }
      variables[part] = value;
    }
    if (this.uses.headers) {
      variables.headers = new Map(
        cursor.headers().map(each => [each.key, headerNumber(each) ?? each.value?.toString() ?? null]),
      );
    }
    if (this.uses.partition) variables.partition = BigInt(partition);
    if (this.uses.offset) variables.offset = BigInt(offset);
    if (this.uses.timestamp) variables.timestamp = BigInt(timestamp);
    const result = expression.test(variables);
    const isDecided = result === true || (result === false && !expression.callsHas);
    if (unparsed !== undefined && !isDecided) return { kind: 'undecodable', reason: unparsed };
    if (typeof result === 'boolean') return result;
    return { kind: result.isTooCostly ? 'undecodable' : 'inapplicable', reason: result.reason };
  }

  /** Parses the usual case, a JSON object or array, only once. Returns `undefined` for all other cases. */
  private plainJson(decoder: PartDecoder, picker: JsonPicker | undefined, cursor: RecordCursor): unknown {
    const isKey = decoder.part === 'key';
    const start = isKey ? cursor.keyStart : cursor.valueStart;
    const length = isKey ? cursor.keyLength : cursor.valueLength;
    const first = cursor.buffer[start];
    if (length <= 0 || length > PARSED_BYTES_MAX || (first !== OPEN_BRACE && first !== OPEN_BRACKET))
      return undefined;
    if (decoder.formatName === 'text' || !this.isPlain(decoder, cursor, start)) return undefined;
    const picked = picker?.pick(cursor.buffer, start, start + length);
    if (picked !== undefined) return picked;
    const text = cursor.buffer.toString('utf8', start, start + length);
    // The replacement character may stand for bytes that are not UTF-8.
    if (text.includes('\ufffd')) return undefined;
    try {
      return parseExactJson(text);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      return undefined;
    }
  }
}

function bytesOf(cursor: RecordCursor): RecordBytes {
  return { key: cursor.key(), value: cursor.value(), headers: cursor.headers() };
}

/** Whether a header's value is `wanted`, or is shown as that number or hex. */
function isShownAs({ key, value }: RecordHeader, wanted: Buffer): boolean {
  if (value === null) return false;
  if (value.equals(wanted)) return true;
  const number = headerNumber({ key, value });
  if (number !== undefined && number === wanted.toString()) return true;
  return (
    value.length * 2 === wanted.length && value.toString('hex') === wanted.toString() && isBinaryHeader(value)
  );
}

function undecodable({ problem }: Decoded): Verdict {
  return problem !== undefined && { kind: 'undecodable', reason: problem };
}

/** Why bytes that `auto` could show only as hex or text may still have fields; `undefined` for ordinary text. */
function whyUnparsed(part: string, { format, json }: Decoded): string | undefined {
  if (format === 'hex') return `the ${part} is binary: name its format, or the schema registry`;
  const startsAsJson = format === 'text' && STARTS_AS_JSON.test(json);
  return startsAsJson
    ? `the ${part} starts as JSON, but is broken, too large or nested too deeply`
    : undefined;
}
