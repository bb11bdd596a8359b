import { formatTime } from '../../../common/base/text/time-text.ts';
import { jsonLine } from '../../../common/client/consumer/json-line.ts';
import { shownText } from '../../decoding/decoded.ts';
import type {
  RecordProblem,
  SearchEvent,
  SearchHit,
  SearchStart,
  UnreadRange,
} from '../../search/search-events.ts';
import type { Routes } from '../api.ts';
import { parseJson } from '../input.ts';
import { ProblemError } from '../problem.ts';
import { searchRequest } from '../requests.ts';
import type { Call, Download } from '../route.ts';
import { gapNotes, noteOn, searchEvents } from './find-records.ts';
import { shownHeader } from './shown-record.ts';

/** Lines are sent in parts of about this many characters. */
const PART_CHARACTERS = 64 * 1024;
/** The first moment of the year 10000, ms. */
const TIME_MAX = 253_402_300_800_000;
/** A spreadsheet keeps so many digits of a number. */
const DIGITS_MAX = 15;

interface Format {
  readonly contentType: string;
  readonly head: string;
  /** Whether the lines have the decoded key and value, and not their bytes. */
  readonly decodes: boolean;
  line(hit: SearchHit): string;
  /** Ends a file that lacks something. A download has no other way to say so once it has begun. */
  lastLine(notes: readonly string[]): string;
}

const FORMATS: Readonly<Record<'jsonl' | 'csv', Format>> = {
  jsonl: {
    contentType: 'application/x-ndjson',
    head: '',
    decodes: false,
    line: ({ record }) => `${jsonLine(record)}\n`,
    lastLine: incomplete => `${JSON.stringify({ incomplete })}\n`,
  },
  csv: {
    contentType: 'text/csv; charset=utf-8',
    // Excel reads UTF-8 only behind a byte order mark.
    head: '\ufefftopic,partition,offset,timestamp,key,value,headers\r\n',
    decodes: true,
    line: csvLine,
    lastLine: notes =>
      notes.map(note => `${csvCell(`This export is incomplete. ${note}`)},,,,,,\r\n`).join(''),
  },
};

export async function exportRecords(
  call: Call,
  { search, format }: Routes['GET /api/export']['request'],
): Promise<Download> {
  const request = searchRequest(parseJson(search, 'search'), 'search');
  const events = searchEvents(call, request);
  const { unstableOffsets, waitingOffsets, unreadPartitions } = (await events.next()).value as SearchStart;
  const isIncomplete = unstableOffsets + waitingOffsets + unreadPartitions > 0;
  return {
    fileName: `${request.topic}${isIncomplete ? '-incomplete' : ''}.${format}`,
    contentType: FORMATS[format].contentType,
    body: partsOf(events, FORMATS[format], request.limit),
  };
}

/** Throws if the search is stopped early, so that the browser reports a failed download and not a short file. */
async function* partsOf(
  events: AsyncIterable<SearchEvent>,
  { head, decodes, line, lastLine }: Format,
  limit: number | undefined,
): AsyncGenerator<string> {
  let part = head;
  let undecoded = 0;
  let firstUndecoded: RecordProblem | undefined;
  for await (const event of events) {
    if (event.type === 'hit') {
      part += line(event);
      const reason = decodes ? (event.value.problem ?? event.key.problem) : undefined;
      if (reason !== undefined && undecoded++ === 0) firstUndecoded = { ...event.record, reason };
      if (part.length < PART_CHARACTERS) continue;
    } else if (event.type === 'end') {
      if (event.outcome === 'stopped' && event.hits !== limit) {
        throw new ProblemError('unreachable', 'The export was stopped before its end.');
      }
      const notes = [
        ...event.unread.map(unreadNote),
        ...gapNotes(event),
        ...noteOn(undecoded, 'could not be decoded, and this file has only text or hex', firstUndecoded),
      ];
      if (notes.length > 0) part += lastLine(notes);
    }
    yield part;
    part = '';
  }
}

function unreadNote({ partition, fromOffset, toOffset, reason }: UnreadRange): string {
  return `Partition ${partition} was not read${toOffset < 0 ? '' : ` from offset ${fromOffset} to ${toOffset}`}: ${reason}`;
}

function csvLine({ record, key, value }: SearchHit): string {
  const { topic, partition, offset, timestamp } = record;
  const headers = record.headers.map(header => ({
    key: header.key,
    value: shownHeader(header, Number.POSITIVE_INFINITY)?.text ?? null,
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
 * A spreadsheet that splits at semicolons or tabs ignores the quotes, so a cell can also begin behind one of those, or
 * behind a line end. The groups are that separator, and the cell up to the next one.
 */
const INNER_CELL = /([;\t\r\n][\s\p{Cc}"]*)([^;\t\r\n]*)/gu;
/** With any sign but `=`, a cell is harmless unless it calls a function, or names a program or another file. */
const HARMFUL = /^[=\uff1d]|^[+\-@\uff0b\uff0d\uff20].*[(|!\uff08]/su;

/**
 * Quotes a cell (RFC 4180). An apostrophe before it keeps a spreadsheet from running text as a formula, and from
 * changing the digits of a number. Inside a value only a {@link HARMFUL} cell gets one.
 */
export function csvCell(text: string): string {
  if (/^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text)) {
    const isKept = !/^-?0\d|e/i.test(text) && text.replace(/\D/g, '').length <= DIGITS_MAX;
    return `"${isKept ? '' : "'"}${text}"`;
  }
  const isFormula = /^[\s\p{Cc}]*[=+\-@\uff1d\uff0b\uff0d\uff20]/u.test(text);
  const guarded = text.replace(INNER_CELL, (whole, separator: string, cell: string) =>
    HARMFUL.test(cell) ? `${separator}'${cell}` : whole,
  );
  return `"${isFormula ? "'" : ''}${guarded.replaceAll('"', '""')}"`;
}
