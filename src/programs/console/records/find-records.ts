import { add64, parseInt64 } from '../../../common/base/int64.ts';
import { readRecord, search } from '../../search/search.ts';
import type {
  RecordProblem,
  SearchCounts,
  SearchEnd,
  SearchEvent,
  SearchHit,
} from '../../search/search-events.ts';
import type { SearchQuery } from '../../search/search-query.ts';
import type {
  Formats,
  LiveLine,
  RecordPlace,
  Routes,
  SearchLine,
  SearchProgress,
  SearchRequest,
  ShownRecord,
  WithFields,
} from '../api.ts';
import { counted, ProblemError } from '../problem.ts';
import type { Call, Download } from '../route.ts';
import type { UserSession } from '../user-session.ts';
import { fieldsOf } from './record-fields.ts';
import { IN_LIST, shownRecord, WHOLE } from './shown-record.ts';

const HITS = 100;
const EARLIER_GAPS = 'Before the search was resumed, it passed records that it could not read or check.';
/** A live view gets at most so many records in a period, and a line in each period. */
const LIVE_RECORDS_MAX = 200;
const LIVE_PERIOD_MS = 1_000;

/** Runs a search on connections of its own. It ends when the browser has gone, or the session has ended. */
export async function* searchEvents(
  { session, signal }: Call,
  request: SearchRequest,
  more: Partial<SearchQuery> = {},
): AsyncGenerator<SearchEvent> {
  const {
    ignoreCase,
    header,
    uncommitted,
    fromTime,
    toTime,
    fromOffset,
    toOffset,
    order = 'newest',
    fields,
    ...same
  } = request;
  const [, key, value] = /^([^=]*)(?:=(.*))?$/s.exec(header ?? '')!;
  const query: SearchQuery = {
    ...same,
    order,
    ignoresCase: ignoreCase,
    headers: header === undefined ? undefined : [{ key: key!, value }],
    onlyCommitted: uncommitted !== true,
    fromTimeMs: fromTime,
    toTimeMs: toTime,
    fromOffset: parseInt64(fromOffset ?? ''),
    toOffset: parseInt64(toOffset ?? ''),
    ...more,
  };
  const decoders = await session.decoders(request.topic);
  yield* search(session.streamClient(signal), decoders, query, signal);
}

function listed(hit: SearchHit, { fields }: WithFields): ShownRecord {
  return { ...shownRecord(hit, IN_LIST), ...(fields && { fields: fieldsOf(hit) }) };
}

export async function* searchLines(call: Call, request: SearchRequest): AsyncGenerator<SearchLine> {
  let remote = 0;
  const progressOf = (counts: SearchCounts, cursor: string | undefined): SearchProgress => ({
    done: counts.readOffsets,
    total: counts.totalOffsets,
    remote,
    bytes: counts.readBytes,
    hits: counts.hits,
    undecodable: counts.undecodable,
    cursor: cursor ?? null,
  });
  for await (const event of searchEvents(call, { limit: HITS, ...request })) {
    if (event.type === 'hit') {
      yield { type: 'record', record: listed(event, request) };
    } else if (event.type === 'start') {
      remote = event.remoteOffsets;
      const counts = { done: 0, total: event.totalOffsets, remote, bytes: 0, hits: 0, undecodable: 0 };
      yield { type: 'progress', ...counts, cursor: request.cursor ?? null, liveCursor: event.followCursor };
    } else if (event.type === 'progress') {
      yield { type: 'progress', ...progressOf(event, event.cursor) };
    } else {
      yield {
        type: 'end',
        ...progressOf(event, event.cursor),
        outcome: event.outcome,
        unread: event.unread.map(({ partition, fromOffset, toOffset, reason }) => ({
          partition,
          from: String(fromOffset),
          to: String(add64(toOffset, 1)),
          reason,
        })),
        notes: [
          ...gapNotes(event),
          ...noteOn(event.inapplicable, 'did not fit the expression', event.firstInapplicable),
        ],
      };
    }
  }
}

/** Sentences on the records that may be hits and were not checked, besides the unread ranges. */
export function gapNotes({
  undecodable,
  firstUndecodable,
  hasEarlierGaps,
  unstableOffsets,
  waitingOffsets,
}: SearchEnd): string[] {
  const held = `An open transaction holds back ${counted(unstableOffsets, 'offset')}.`;
  return [
    ...noteOn(undecodable, 'could not be decoded', firstUndecodable),
    ...(waitingOffsets > 0
      ? [
          `Not read: ${counted(waitingOffsets, 'record')} waiting for delivery.delay.ms. Look again when the delay is over.`,
        ]
      : []),
    ...(hasEarlierGaps ? [EARLIER_GAPS] : []),
    ...(unstableOffsets > 0 ? [`${held} Only a search that includes open transactions reads that far.`] : []),
  ];
}

export function noteOn(count: number, what: string, first: RecordProblem | undefined): string[] {
  if (first === undefined) return [];
  return [
    `${counted(count, 'record')} ${what}, the first at offset ${first.offset} of partition ${first.partition}: ${first.reason}`,
  ];
}

export async function* liveLines(
  call: Call,
  request: Routes['POST /api/live']['request'],
): AsyncGenerator<LiveLine> {
  const { clock } = call.session.settings.runtime;
  let periodMs = Number.NEGATIVE_INFINITY;
  let records = 0;
  let heldOffsets = 0;
  for await (const event of searchEvents(call, request, { follows: true, order: 'oldest' })) {
    if (event.type === 'end' && event.unread.length > 0) {
      throw new ProblemError('unreachable', `The topic cannot be read any more: ${event.unread[0]!.reason}`);
    }
    if (event.type === 'progress' && event.unstableOffsets !== heldOffsets) {
      heldOffsets = event.unstableOffsets;
      yield { type: 'held', offsets: heldOffsets };
    }
    if (clock.monotonicMs() - periodMs >= LIVE_PERIOD_MS) {
      yield records > LIVE_RECORDS_MAX
        ? { type: 'skipped', records: records - LIVE_RECORDS_MAX }
        : { type: 'waiting' };
      periodMs = clock.monotonicMs();
      records = 0;
    }
    if (event.type === 'hit' && ++records <= LIVE_RECORDS_MAX)
      yield { type: 'record', record: listed(event, request) };
  }
}

/** Also finds a record that is not committed, and says so. Rejects with `not-found` if the offset has no record. */
export async function recordAt(
  { client, settings }: UserSession,
  place: RecordPlace & Formats,
  decoders = settings.decoders,
): Promise<SearchHit & { readonly isCommitted: boolean }> {
  const wanted = { ...place, offset: parseInt64(place.offset)! };
  // The look for a committed record comes last, so that a new record does not count as aborted.
  const hit = await readRecord(client, decoders, { ...wanted, onlyCommitted: false });
  if (hit !== undefined)
    return { ...hit, isCommitted: (await readRecord(client, decoders, wanted)) !== undefined };
  throw new ProblemError(
    'not-found',
    `Partition ${place.partition} of ${place.topic} has no record at offset ${place.offset}.`,
    'Retention or compaction may have removed it, or the offset belongs to a transaction marker.',
  );
}

export async function oneRecord(session: UserSession, request: RecordPlace & Formats): Promise<ShownRecord> {
  const hit = await recordAt(session, request, await session.decoders(request.topic));
  return { ...shownRecord(hit, WHOLE), ...(!hit.isCommitted && { isUncommitted: true }) };
}

export async function recordBytes(
  { session }: Call,
  { part, ...place }: Routes['GET /api/record-bytes']['request'],
): Promise<Download> {
  const body = (await recordAt(session, place)).record[part];
  if (body === null) throw new ProblemError('not-found', `The record has no ${part}.`);
  const fileName = `${place.topic}-${place.partition}-${place.offset}.${part}.bin`;
  return { fileName, contentType: 'application/octet-stream', body };
}
