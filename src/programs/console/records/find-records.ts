import { add64, parseInt64 } from '../../../common/base/int64.ts';
import { readRecord, search } from '../../search/search.ts';
import type {
  RecordProblem,
  SearchCounts,
  SearchEnd,
  SearchEvent,
  SearchHit,
  SearchProgress as Progress,
  UnreadRange,
} from '../../search/search-events.ts';
import type { SearchQuery } from '../../search/search-query.ts';
import { TextFinder } from '../../search/text-finder.ts';
import type {
  Formats,
  Gaps,
  LiveLine,
  LiveProgress,
  RecordFilter,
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
import { LIVE_HITS_MAX, NewestHits } from './newest-hits.ts';
import { fieldsOf } from './record-fields.ts';
import { IN_LIST, shownRecord, WHOLE } from './shown-record.ts';

const HITS = 100;
const EARLIER_GAPS = 'Before the search was resumed, it passed records that it could not read or check.';
/** A live view gets at most {@link LIVE_HITS_MAX} records in a period on average, and a line in each period. */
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

/** Returns the function that makes a line of each hit of `request`. */
function lineMaker({ text, ignoreCase = false, fields }: RecordFilter & WithFields) {
  let finder: TextFinder | undefined;
  return (hit: SearchHit): { type: 'record'; record: ShownRecord } => {
    // The search has checked the length of the text by now.
    if (text) finder ??= new TextFinder(text, ignoreCase);
    const record = { ...shownRecord(hit, IN_LIST, finder), ...(fields && { fields: fieldsOf(hit) }) };
    return { type: 'record', record };
  };
}

function shownRange({ partition, fromOffset, toOffset, reason }: UnreadRange): Gaps['unread'][number] {
  return { partition, from: String(fromOffset), to: String(add64(toOffset, 1)), reason };
}

export async function* searchLines(call: Call, request: SearchRequest): AsyncGenerator<SearchLine> {
  const lineOf = lineMaker(request);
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
      yield lineOf(event);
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
        unread: event.unread.map(shownRange),
        notes: [...gapNotes(event), ...misfitNote(event)],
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
  const held = `An open transaction holds back ${counted(unstableOffsets, 'offset')}, as of the start of the search.`;
  return [
    ...noteOn(undecodable, 'could not be decoded', firstUndecodable),
    ...(waitingOffsets > 0
      ? [
          `Not read: ${counted(waitingOffsets, 'record')} waiting for delivery.delay.ms. Look again when the delay is over.`,
        ]
      : []),
    ...(hasEarlierGaps ? [EARLIER_GAPS] : []),
    ...(unstableOffsets > 0 ? [`${held} Search again when it has ended, or include open transactions.`] : []),
  ];
}

function misfitNote({ inapplicable, firstInapplicable }: SearchCounts): string[] {
  return noteOn(inapplicable, 'did not fit the expression', firstInapplicable);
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
  const lineOf = lineMaker(request);
  const newest = new NewestHits();
  let recordsDueMs = Number.NEGATIVE_INFINITY;
  let waitingDueMs = Number.NEGATIVE_INFINITY;
  let heldOffsets = 0;
  let toldProgress = '';
  for await (const event of searchEvents(call, request, { follows: true, order: 'oldest' })) {
    if (event.type === 'hit') {
      newest.add(event);
      continue;
    }
    const nowMs = clock.monotonicMs();
    if (nowMs >= waitingDueMs) {
      waitingDueMs = nowMs + LIVE_PERIOD_MS;
      yield { type: 'waiting' };
    }
    if (nowMs < recordsDueMs && event.type !== 'end') continue;
    const { hits, skipped } = newest.take();
    recordsDueMs = nowMs + (LIVE_PERIOD_MS * hits.length) / LIVE_HITS_MAX;
    if (skipped > 0) yield { type: 'skipped', records: skipped };
    for (const hit of hits) yield lineOf(hit);
    if (event.type === 'end' && event.unread.length > 0) {
      throw new ProblemError('unreachable', `The topic cannot be read any more: ${event.unread[0]!.reason}`);
    }
    if (event.type !== 'progress') continue;
    if (event.unstableOffsets !== heldOffsets) yield { type: 'held', offsets: event.unstableOffsets };
    heldOffsets = event.unstableOffsets;
    const progress = liveProgress(event);
    if (JSON.stringify(progress) !== toldProgress) yield { type: 'progress', ...progress };
    toldProgress = JSON.stringify(progress);
  }
}

function liveProgress(event: Progress): LiveProgress {
  const { readOffsets, undecodable, firstUndecodable, unread, stalled, waitingOffsets } = event;
  const stallNotes = stalled.slice(0, 1).map(({ partition, reason }) => {
    const others = stalled.length > 1 ? ` and ${counted(stalled.length - 1, 'other')}` : '';
    return `Partition ${partition}${others} cannot be read now: ${reason}`;
  });
  return {
    done: readOffsets,
    isWhole: undecodable + unread.length + stalled.length + waitingOffsets === 0,
    unread: unread.map(shownRange),
    notes: [
      ...stallNotes,
      ...(waitingOffsets > 0
        ? [`Not read yet: ${counted(waitingOffsets, 'record')} waiting for delivery.delay.ms.`]
        : []),
      ...noteOn(undecodable, 'could not be decoded', firstUndecodable),
      ...misfitNote(event),
    ],
  };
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
