import { nodesText } from '../stop-obstacles.ts';
import type { Suggest } from '../suggest.ts';
import { type Problem, problem } from './problem.ts';
import { given, type Survey } from './survey.ts';

/** The nodes that any broker counts as drained, ascending. */
export function drainedNodesOf({ reports }: Survey): number[] {
  const ids = reports.flatMap(({ health }) => given(health)?.drainedNodes ?? []);
  return [...new Set(ids)].sort((a, b) => a - b);
}

export function* drainProblems(survey: Survey, suggest: Suggest): Iterable<Problem> {
  const ids = drainedNodesOf(survey);
  if (ids.length === 0) return;
  yield problem(
    'drained',
    `${nodesText('Node', ids)} ${ids.length === 1 ? 'is' : 'are'} drained for maintenance`,
    'Clients are served by the other nodes, which may have to wait for their own restart.',
    `When the maintenance is over, run: ${suggest('odradek node undrain', ids)}`,
  );
}
