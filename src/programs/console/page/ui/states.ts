/* The states of a view in which it has no data to show: loading, empty, failed. */
import type { Problem } from '../../api.ts';
import type { Answer } from '../state/use-answer.ts';
import { html, type View } from './html.ts';
import { button, notice, prose } from './parts.ts';

export function loading(): View {
  return html`<div class="loading" role="status"><span class="unseen">Loading</span><i /><i /><i /></div>`;
}

/** Says that there is nothing, and how to get something. */
export function empty(title: string, text: View, action?: View): View {
  return html`<div class="empty"><b>${title}</b><p>${text}</p>${action}</div>`;
}

export function failure(problem: Problem, retry?: () => void): View {
  const isFinal = ['denied', 'unsupported', 'not-found', 'bad-request'].includes(problem.code);
  return notice(
    problem.code === 'unsupported' ? 'info' : 'bad',
    [
      prose(problem.message),
      problem.advice !== null && html`<div class="muted">${prose(problem.advice)}</div>`,
    ],
    retry !== undefined && !isFinal && button('Try again', retry),
  );
}

/** Shows the data of an answer, or why there is none. Data that could not be refreshed stays, below a warning. */
export function loaded<Data>(answer: Answer<Data>, show: (data: Data) => View): View {
  const { data, problem, reload } = answer;
  if (data === undefined) return problem === undefined ? loading() : failure(problem, reload);
  const warning = problem && prose(`These data are out of date. ${problem.message}`);
  return [warning && notice('warn', warning, button('Try again', reload)), show(data)];
}
