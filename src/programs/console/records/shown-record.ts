import type { RecordHeader } from '../../../common/record/record.ts';
import type { Decoded } from '../../decoding/decoded.ts';
import { shownText } from '../../decoding/decoded.ts';
import { isBinaryHeader } from '../../../common/base/text/plain-text.ts';
import { headerNumber } from '../../search/header-numbers.ts';
import type { SearchHit } from '../../search/search-events.ts';
import type { TextFinder } from '../../search/text-finder.ts';
import type { ShownBytes, ShownRecord } from '../api.ts';
import { originOf } from './dead-letters.ts';

/** How much of a record is shown: the characters of its key and value, and its headers and their characters. */
export interface Extent {
  readonly characters: number;
  readonly headers: number;
  readonly headerCharacters: number;
}

export const IN_LIST: Extent = { characters: 2_000, headers: 20, headerCharacters: 500 };
export const WHOLE: Extent = { characters: 1024 * 1024, headers: 500, headerCharacters: 100_000 };

/** The characters that are shown before and after a match. The first must leave it in sight in a narrow row. */
const BEFORE_MATCH = 16;
const AFTER_MATCH = 240;

/** With `finder`, the key and the value tell where they have its text. */
export function shownRecord(
  { record, key, value }: SearchHit,
  extent: Extent,
  finder?: TextFinder,
): ShownRecord {
  const { topic, partition, offset, timestamp, headers } = record;
  const origin = originOf(record);
  return {
    topic,
    partition,
    offset: String(offset),
    timestamp: timestamp < 0 ? null : String(timestamp),
    key: record.key && shownBytes(record.key, key, extent.characters, finder),
    value: record.value && shownBytes(record.value, value, extent.characters, finder),
    headers: headers.slice(0, extent.headers).map(header => ({
      key: header.key.slice(0, extent.headerCharacters),
      value: shownHeader(header, extent.headerCharacters),
    })),
    moreHeaders: Math.max(0, headers.length - extent.headers),
    origin:
      origin === undefined
        ? null
        : {
            topic: origin.topic,
            partition: origin.partition ?? null,
            offset: origin.offset?.toString() ?? null,
          },
  };
}

function shownBytes(
  bytes: Buffer,
  decoded: Decoded,
  characters: number,
  finder: TextFinder | undefined,
): ShownBytes {
  const { format, json, schema = null, problem = null } = decoded;
  const text = shownText(decoded);
  const shown = {
    format,
    ...cutTo(text, characters),
    json: text === json,
    bytes: bytes.length,
    schema,
    problem,
  };
  const match = finder?.isIn(decoded) ? matchIn(text, finder) : undefined;
  return { ...shown, ...(match && { match }) };
}

function matchIn(shown: string, finder: TextFinder): ShownBytes['match'] {
  const parts = finder.splitAtMatch(shown);
  if (parts === undefined) return undefined;
  const [before, match, after] = parts;
  const lead = before.slice(-BEFORE_MATCH).replace(/^[\udc00-\udfff]/, '');
  return {
    before: lead === before ? before : `…${lead}`,
    text: cutTo(match, IN_LIST.characters).text,
    after: cutTo(after, AFTER_MATCH).text,
  };
}

/** A header's value is a number if it is known as one, text if it is UTF-8 without control characters, or else hex. */
export function shownHeader({ key, value: bytes }: RecordHeader, characters: number): ShownBytes | null {
  if (bytes === null) return null;
  const number = headerNumber({ key, value: bytes });
  const format = number !== undefined ? 'integer' : isBinaryHeader(bytes) ? 'hex' : 'text';
  const text = number ?? bytes.toString(format === 'hex' ? 'hex' : 'utf8');
  return {
    format,
    ...cutTo(text, characters),
    json: false,
    bytes: bytes.length,
    schema: null,
    problem: null,
  };
}

export function cutTo(text: string, characters: number): { text: string; cut: boolean } {
  if (text.length <= characters) return { text, cut: false };
  // The cut may fall between the two halves of a character.
  return { text: text.slice(0, characters).replace(/[\ud800-\udbff]$/, ''), cut: true };
}
