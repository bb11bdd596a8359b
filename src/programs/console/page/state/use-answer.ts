import { useEffect, useState } from 'preact/hooks';
import type { Problem } from '../../api.ts';
import { useFrame } from './frame.ts';
import { ask, type JsonRoute, problemOf, type RequestOf, type ResponseOf } from './requests.ts';

/** Before the first answer, `data` and `problem` are missing. After a failed refresh, both are there. */
export interface Answer<Data> {
  readonly data?: Data | undefined;
  readonly problem?: Problem | undefined;
  reload(): void;
}

/** The time between two requests of a view that follows the cluster. */
export const REFRESH_MS = 5000;

/** A changed request waits this long, so that typing a filter does not send one for each letter. */
const TYPING_MS = 100;

/**
 * Loads a route, and loads it again after every action and, while the page is visible, every `everyMs`. When `request`
 * changes, the old data stays until the new has come. The request `undefined` loads nothing.
 */
export function useAnswer<Route extends JsonRoute>(
  route: Route,
  request: RequestOf<Route> | undefined,
  everyMs?: number,
): Answer<ResponseOf<Route>> {
  type State = { key?: string; data?: ResponseOf<Route> | undefined; problem?: Problem };
  const [state, setState] = useState<State>({});
  const [attempt, setAttempt] = useState(0);
  const key = route + JSON.stringify(request);

  useEffect(() => {
    if (request === undefined) return;
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout>;
    const load = async (): Promise<void> => {
      try {
        const data = await ask(route, request, abort.signal);
        if (!abort.signal.aborted) setState({ key, data });
      } catch (error) {
        if (abort.signal.aborted) return;
        const problem = problemOf(error);
        const mayPass = problem.code === 'unreachable' || problem.code === 'too-many';
        setState(old => ({ key, problem, data: mayPass && old.key === key ? old.data : undefined }));
      }
      refreshLater();
    };
    const refreshLater = (): void => {
      if (everyMs === undefined || abort.signal.aborted) return;
      timer = setTimeout(() => (document.hidden ? refreshLater() : load()), everyMs);
    };
    timer = setTimeout(load, state.key === undefined || state.key === key ? 0 : TYPING_MS);
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [key, everyMs, attempt, useFrame().revision]);

  return {
    data: request === undefined ? undefined : state.data,
    problem: state.problem,
    reload() {
      setState(({ problem: _, ...rest }) => rest);
      setAttempt(attempt + 1);
    },
  };
}
