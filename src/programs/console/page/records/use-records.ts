/* The records of a search, and those that arrive live, as they come in from the server. */
import { useEffect, useRef } from 'preact/hooks';
import type {
  LiveProgress,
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
const LIVE_MAX = 200;

/** Live records are shown at most this often, so that a busy topic leaves the page usable. */
const LIVE_PAINT_MS = 250;
/** The partitions deliver in turns, so live records that arrive within this time are sorted by their timestamps. */
const LIVE_BURST_MS = 3_000;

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
    remote: Math.max(earlier.remote, line.remote),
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

interface Arrivals {
  /** The newest first. */
  readonly records: readonly ShownRecord[];
  /** The number of all hits, also of those that were too many to keep. */
  readonly hits: number;
}

interface LiveState extends Arrivals {
  /** The server has begun to follow the topic. */
  readonly isConnected: boolean;
  /** The number of offsets that open transactions hold back. */
  readonly held: number;
  readonly progress?: LiveProgress;
  readonly problem?: Problem;
}

export interface Live extends LiveState {
  /** In a pause the page still follows the topic and counts, but its rows stand still. */
  readonly phase: 'off' | 'on' | 'paused';
  /** The arrivals up to now, or up to the pause. */
  readonly shown: Arrivals;
}

const NOT_LIVE: LiveState = { records: [], hits: 0, isConnected: false, held: 0 };

/** Collects the records after `cursor` from the first moment at which `isOn`, until `request` or `round` changes. */
export function useLive(
  request: SearchRequest,
  round: string,
  cursor: string | undefined,
  isOn: boolean,
): Live {
  const key = JSON.stringify(request) + round;
  const [state, setState] = useStateOf(key, NOT_LIVE);
  const lastOn = useRef<{ key: string; shown: Arrivals }>(undefined);
  if (isOn) lastOn.current = { key, shown: state };
  else if (lastOn.current?.key !== key) lastOn.current = undefined;
  const isFollowing = lastOn.current !== undefined;

  useEffect(() => {
    if (isFollowing && cursor !== undefined) return follow(request, cursor, setState);
    return undefined;
  }, [key, cursor, isFollowing]);
  return {
    ...state,
    phase: isOn ? 'on' : isFollowing ? 'paused' : 'off',
    shown: lastOn.current?.shown ?? NOT_LIVE,
  };
}

/** Calls `paint` with each new state. Returns the function that ends this. */
function follow(request: SearchRequest, cursor: string, paint: (state: LiveState) => void): () => void {
  const { order, fromTime, toTime, fromOffset, toOffset, latestPerKey, ...filter } = request;
  const abort = new AbortController();
  let now = NOT_LIVE;
  let painted = NOT_LIVE;
  let burst = { sinceMs: Number.NEGATIVE_INFINITY, records: [] as ShownRecord[], earlier: now.records };
  const add = (arrived: ShownRecord[]): void => {
    const sinceMs = performance.now();
    if (sinceMs - burst.sinceMs > LIVE_BURST_MS) burst = { sinceMs, records: [], earlier: now.records };
    burst.records = [...arrived.reverse(), ...burst.records]
      .sort((a, b) => Number(b.timestamp) - Number(a.timestamp))
      .slice(0, LIVE_MAX);
    const records = [...burst.records, ...burst.earlier].slice(0, LIVE_MAX);
    now = { ...now, records, hits: now.hits + arrived.length };
  };
  const fail = (problem: Problem): void => {
    now = { problem, ...now };
  };
  const painter = setInterval(() => {
    if (painted !== now) paint(now);
    painted = now;
  }, LIVE_PAINT_MS);
  stream('POST /api/live', { ...filter, fields: true, cursor }, abort.signal, lines => {
    if (!now.isConnected) now = { ...now, isConnected: true };
    const arrived = lines.flatMap(line => (line.type === 'record' ? [line.record] : []));
    if (arrived.length > 0) add(arrived);
    for (const line of lines) {
      if (line.type === 'skipped') now = { ...now, hits: now.hits + line.records };
      if (line.type === 'held') now = { ...now, held: line.offsets };
      if (line.type === 'progress') now = { ...now, progress: line };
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
}
