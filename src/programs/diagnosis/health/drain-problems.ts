import { durationText } from '../../../common/base/text/time-text.ts';
import { nodesText } from '../stop-obstacles.ts';
import type { Suggest } from '../suggest.ts';
import { zonedTimeText } from '../told-time.ts';
import { type Problem, problem } from './problem.ts';
import { given, type Survey } from './survey.ts';

/** The nodes that any broker counts as drained, ascending. */
export function drainedNodesOf({ reports }: Survey): number[] {
  const ids = reports.flatMap(({ health }) => given(health)?.drainedNodes ?? []);
  return [...new Set(ids)].sort((a, b) => a - b);
}

/** The known start times of drains, the oldest first. */
export function drainTimesOf({ reports }: Survey): { nodeId: number; sinceMs: number; ageMs: number }[] {
  const times = reports.flatMap(({ health }) => given(health)?.drainTimes ?? []);
  return [...new Map(times.map(each => [each.nodeId, each])).values()]
    .map(({ nodeId, sinceMs, ageMs }) => ({ nodeId, sinceMs: Number(sinceMs), ageMs: Number(ageMs) }))
    .sort((a, b) => a.sinceMs - b.sinceMs);
}

export function* drainProblems(survey: Survey, suggest: Suggest): Iterable<Problem> {
  const ids = drainedNodesOf(survey);
  if (ids.length === 0) return;
  const since = drainTimesOf(survey).map(
    ({ nodeId, sinceMs, ageMs }) =>
      `, ${ids.length === 1 ? '' : `node ${nodeId} `}since ${zonedTimeText(sinceMs)} (${durationText(ageMs)} ago)`,
  );
  yield problem(
    'drained',
    `${nodesText('Node', ids)} ${ids.length === 1 ? 'is' : 'are'} drained for maintenance${since.join('')}`,
    'Clients are served by the other nodes. A restart of one of those may have to wait until the drain ends.',
    `When the maintenance is over, run: ${suggest('odradek node undrain', ids)}`,
  );
}
