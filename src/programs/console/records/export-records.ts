import { formatTime } from '../../../common/base/text/time-text.ts';
import { jsonLine } from '../../../common/client/consumer/json-line.ts';
import { shownText } from '../../decoding/decoded.ts';
import type { SearchEvent, SearchHit } from '../../search/search-events.ts';
import type { Routes } from '../api.ts';
import { parseJson } from '../input.ts';
import { ProblemError } from '../problem.ts';
import { searchRequest } from '../requests.ts';
import type { Call, Download } from '../route.ts';
import { searchEvents } from './find-records.ts';
import { shownHeader } from './shown-record.ts';

/** Lines are sent in parts of about this many characters. */
const PART_CHARACTERS = 64 * 1024;
/** The first moment of the year 10000, ms. */
const TIME_MAX = 253_402_300_800_000;

interface Format {
  readonly contentType: string;
  readonly head: string;
  line(hit: SearchHit): string;
}

const FORMATS: Readonly<Record<'jsonl' | 'csv', Format>> = {
  jsonl: { contentType: 'application/x-ndjson', head: '', line: ({ record }) => `${jsonLine(record)}\n` },
  csv: {
    contentType: 'text/csv; charset=utf-8',
    head: 'topic,partition,offset,timestamp,key,value,headers\r\n',
    line: csvLine,
  },
};

export async function exportRecords(
  call: Call,
  { search, format }: Routes['GET /api/export']['request'],
): Promise<Download> {
  const request = searchRequest(parseJson(search, 'search'), 'search');
  return {
    fileName: `${request.topic}.${format}`,
    contentType: FORMATS[format].contentType,
    body: partsOf(searchEvents(call, request), FORMATS[format], request.limit),
  };
}

/** Throws unless the file has every hit, so that the browser reports a failed download and not a short file. */
async function* partsOf(
  events: AsyncIterable<SearchEvent>,
  { head, line }: Format,
  limit: number | undefined,
): AsyncGenerator<string> {
  let part = head;
  for await (const event of events) {
    if (event.type === 'hit') part += line(event);
    if (event.type === 'hit' && part.length < PART_CHARACTERS) continue;
    yield part;
    part = '';
    if (event.type !== 'end') continue;
    const isCutShort = event.outcome === 'stopped' && event.hits !== limit;
    if (isCutShort || event.unread.length > 0 || event.undecodable > 0) {
      throw new ProblemError('unreachable', 'The export is incomplete.');
    }
  }
}

function csvLine({ record, key, value }: SearchHit): string {
  const { topic, partition, offset, timestamp } = record;
  const headers = record.headers.map(header => ({
    key: header.key,
    value: header.value && shownHeader(header.value, Number.POSITIVE_INFINITY).text,
  }));
  const cells = [
    csvCell(topic),
    partition,
    offset,
    timestamp >= 0 && timestamp < TIME_MAX ? formatTime(Number(timestamp)) : '',
    record.key === null ? '' : csvCell(shownText(key)),
    record.value === null ? '' : csvCell(shownText(value)),
    headers.length === 0 ? '' : csvCell(JSON.stringify(headers)),
  ];
  return `${cells.join(',')}\r\n`;
}

/**
 * Quotes a cell. An apostrophe keeps a spreadsheet from running text as a formula. A spreadsheet that splits at
 * semicolons or tabs ignores the quotes, so a cell can also begin behind one of those, or behind a line end.
 */
export function csvCell(text: string): string {
  const isFormula = /^[\t\r\n]|^[\s\p{Cc}]*[=+\-@\uff1d\uff0b\uff0d\uff20]/u.test(text);
  const guarded = text.replace(
    /([;\t\r\n][\s\p{Cc}"]*)([=+\-@\uff1d\uff0b\uff0d\uff20]?)/gu,
    (whole, separator: string, sign: string) => (sign === '' ? whole : `${separator}'${sign}`),
  );
  return `"${isFormula ? "'" : ''}${guarded.replaceAll('"', '""')}"`;
}
