/* Marks the records that this session has sent before, so that nobody sends them twice by mistake. */
import { useEffect, useState } from 'preact/hooks';
import type { Problem, ResentRecord } from '../../api.ts';
import { ask, problemOf } from '../state/requests.ts';
import { counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { notice, prose } from '../ui/parts.ts';
import { failure } from '../ui/states.ts';
import { type Chosen, placesOf } from './letter-routes.ts';

const KINDS = {
  written: { words: 'Sent before', tick: 'Send them once more' },
  unconfirmed: {
    words: 'Perhaps sent before, because no broker has answered',
    tick: 'Send them all the same',
  },
} as const;

type Kind = keyof typeof KINDS;

export interface EarlierSends {
  /** By way, partition and offset; `undefined` until the server has told them. */
  readonly records?: ReadonlyMap<string, ResentRecord>;
  /** The kinds that the user wants to send again. */
  readonly repeated: readonly Kind[];
}

function keyOf(way: string, { partition, offset }: Pick<Chosen, 'partition' | 'offset'>): string {
  return `${way} ${partition} ${offset}`;
}

/** Asks the server once, so the records that the dialog itself sends are not among them. */
export function useEarlierSends(topic: string, way: string, known: EarlierSends = { repeated: [] }) {
  const [state, setState] = useState(known);
  const [problem, setProblem] = useState<Problem>();
  const load = (): void => {
    setProblem(undefined);
    ask('GET /api/resent', { topic }).then(
      ({ records }) =>
        setState({ ...state, records: new Map(records.map(each => [keyOf(each.way, each), each])) }),
      error => setProblem(problemOf(error)),
    );
  };
  useEffect(() => {
    if (state.records === undefined) load();
  }, []);
  const markOf = (record: Chosen): ResentRecord | undefined => state.records?.get(keyOf(way, record));
  const kindOf = (record: Chosen): Kind | undefined => {
    const mark = markOf(record);
    return mark && (mark.isWritten ? 'written' : 'unconfirmed');
  };
  const kindView = (kind: Kind, records: readonly Chosen[], isFixed: boolean): View => {
    const isRepeated = state.repeated.includes(kind);
    const toggle = (): void =>
      setState({
        ...state,
        repeated: isRepeated ? state.repeated.filter(each => each !== kind) : [...state.repeated, kind],
      });
    const topics = [...new Set(records.map(record => markOf(record)!.to))].join(', ');
    return notice('warn', [
      prose(
        `${KINDS[kind].words}: ${counted(records.length, 'record')}, to ${topics}.${isRepeated ? '' : ' Left out:'}`,
      ),
      placesOf(records),
      html`<label class="check"><input type="checkbox" checked=${isRepeated} disabled=${isFixed}
        onChange=${toggle} />${KINDS[kind].tick}</label>`,
    ]);
  };
  return {
    state,
    isMarked: (record: Chosen): boolean => markOf(record) !== undefined,
    leavesOut(record: Chosen): boolean {
      const kind = kindOf(record);
      return kind !== undefined && !state.repeated.includes(kind);
    },
    view: (records: readonly Chosen[], isFixed: boolean): View => [
      problem && failure(problem, load),
      Array.from(Map.groupBy(records, kindOf), ([kind, own]) => kind && kindView(kind, own, isFixed)),
    ],
  };
}
