/* The records of a search, and those that arrive live, as they come in from the server. */
import { useEffect, useRef } from 'preact/hooks';
import type {
  Problem,
  RecordPlace,
  SearchLine,
  SearchProgress,
  SearchRequest,
  ShownRecord,
} from '../../api.ts';
import { NO_ANSWER, problemOf, stream } from '../state/requests.ts';
import { useStateOf } from '../state/use-state-of.ts';

/** Live, the page keeps only so many records. */
export const LIVE_MAX = 200;

/** Live records are shown at most this often, so that a busy topic leaves the page usable. */
const LIVE_PAINT_MS = 250;

export type SearchEnd = Extract<SearchLine, { type: 'end' }>;

export interface SearchState {
  readonly records: readonly ShownRecord[];
  /** `cancelled`: by the user. `failed`: see `problem`. `ended`: by the server, see `end`. */
  readonly phase: 'running' | 'cancelled' | 'failed' | 'ended';
  readonly progress?: SearchProgress | undefined;
  /** Stands for the ends of the partitions at the start of the search. */
  readonly liveCursor?: string | undefined;
  readonly end?: SearchEnd;
  readonly problem?: Problem;
}

const STARTING: SearchState = { records: [], phase: 'running' };

export interface Search extends SearchState {
  cancel(): void;
  /** Goes on from the last cursor, or begins again if there is none yet. */
  resume(): void;
}

/** Tells a record from the others of its topic. */
export function idOf({ partition, offset }: RecordPlace): string {
  return `${partition}-${offset}`;
}

/** Joins two lists, and leaves out those records of the second that the first has too. */
export function joined(first: readonly ShownRecord[], second: readonly ShownRecord[]): ShownRecord[] {
  const known = new Set(first.map(idOf));
  return [...first, ...second.filter(record => !known.has(idOf(record)))];
}

/** Runs a search, and runs it anew when `request` or `round` changes. Leaving the view cancels it. */
export function useSearch(request: SearchRequest, round: string): Search {
  const key = JSON.stringify(request) + round;
  const [state, setState] = useStateOf(key, STARTING);
  const running = useRef(new AbortController());

  const run = async (from: SearchState): Promise<void> => {
    running.current.abort();
    running.current = new AbortController();
    const { signal } = running.current;
    let now: SearchState = {
      records: from.records,
      progress: from.progress,
      liveCursor: from.liveCursor,
      phase: 'running',
    };
    setState(now);
    const cursor = from.progress?.cursor;
    try {
      await stream(
        'POST /api/search',
        { ...request, fields: true, ...(cursor && { cursor }) },
        signal,
        lines => {
          now = advanced(now, lines, from.progress);
          setState(now);
        },
      );
      if (!signal.aborted && now.phase === 'running')
        setState({ ...now, phase: 'failed', problem: NO_ANSWER });
    } catch (error) {
      if (!signal.aborted) setState({ ...now, phase: 'failed', problem: problemOf(error) });
    }
  };
  useEffect(() => {
    void run(STARTING);
    return () => running.current.abort();
  }, [key]);

  return {
    ...state,
    cancel() {
      running.current.abort();
      setState({ ...state, phase: 'cancelled' });
    },
    resume: () => void run(state),
  };
}

/** The server counts from 0 in a resumed search, and the page counts from its first start. */
function summed(earlier: SearchProgress | undefined, line: SearchProgress): SearchProgress {
  if (earlier === undefined) return line;
  return {
    ...line,
    done: earlier.done + line.done,
    total: earlier.done + line.total,
    bytes: earlier.bytes + line.bytes,
  };
}

function advanced(
  state: SearchState,
  lines: readonly SearchLine[],
  earlier: SearchProgress | undefined,
): SearchState {
  // A resumed search repeats the records that came after the last cursor.
  const found = lines.flatMap(line => (line.type === 'record' ? [line.record] : []));
  let next = found.length === 0 ? state : { ...state, records: joined(state.records, found) };
  for (const line of lines) {
    if (line.type === 'progress')
      next = { ...next, progress: summed(earlier, line), liveCursor: next.liveCursor ?? line.liveCursor };
    if (line.type === 'end') next = { ...next, phase: 'ended', progress: summed(earlier, line), end: line };
    if (line.type === 'error') next = { ...next, phase: 'failed', problem: line.error };
  }
  return next;
}

export interface Live {
  /** The newest first. */
  readonly records: readonly ShownRecord[];
  /** The server has begun to follow the topic. */
  readonly isConnected: boolean;
  /** The number of records that the server has left out, because they came too fast. */
  readonly skipped: number;
  /** The number of offsets that open transactions hold back. */
  readonly held: number;
  readonly problem?: Problem;
}

const NOT_LIVE: Live = { records: [], isConnected: false, skipped: 0, held: 0 };

/** Collects records after `cursor`, while there is one. They stay until `request` or `round` changes. */
export function useLive(request: SearchRequest, round: string, cursor: string | undefined): Live {
  const key = JSON.stringify(request) + round;
  const [live, setLive] = useStateOf(key, NOT_LIVE);
  const { order, fromTime, toTime, fromOffset, toOffset, latestPerKey, ...filter } = request;

  useEffect(() => {
    if (cursor === undefined) return;
    const abort = new AbortController();
    let now = NOT_LIVE;
    let painted = NOT_LIVE;
    let arrived: ShownRecord[] = [];
    const painter = setInterval(() => {
      if (arrived.length > 0) {
        // The partitions deliver in turns, so the records of one period are put in the order of their times.
        const newest = arrived.reverse().sort((a, b) => Number(b.timestamp) - Number(a.timestamp));
        now = { ...now, records: [...newest, ...now.records].slice(0, LIVE_MAX) };
        arrived = [];
      }
      if (painted !== now) setLive(now);
      painted = now;
    }, LIVE_PAINT_MS);
    const fail = (problem: Problem): void => {
      now = { problem, ...now };
    };
    stream('POST /api/live', { ...filter, fields: true, cursor }, abort.signal, lines => {
      if (!now.isConnected) now = { ...now, isConnected: true };
      for (const line of lines) {
        if (line.type === 'record') arrived.push(line.record);
        if (line.type === 'skipped') now = { ...now, skipped: now.skipped + line.records };
        if (line.type === 'held') now = { ...now, held: line.offsets };
        if (line.type === 'error') fail(line.error);
      }
    }).then(
      () => fail(NO_ANSWER),
      error => fail(problemOf(error)),
    );
    return () => {
      abort.abort();
      clearInterval(painter);
    };
  }, [key, cursor]);
  return live;
}
