import { distinct, type ToldHealing } from '../why/explanation.ts';
import { type Problem, problem } from './problem.ts';

/** One problem for each node id that two processes claim. Several controllers may report the same claim. */
export function* identityProblems(healing: readonly ToldHealing[]): Iterable<Problem> {
  const open = healing.filter(({ act, state }) => act === 'identity' && state !== 'done');
  for (const [nodeId, entries] of Map.groupBy(open, ({ subject }) => subject)) {
    const refused = distinct(entries.map(({ details }) => details['refusedAddress']));
    yield problem(
      'duplicate-id',
      `Two processes claim the node id ${nodeId}. ` +
        (refused.length > 0
          ? `The one that connects from ${refused.join(', ')} is refused`
          : 'The one at the address of the node was replaced, and leads nothing'),
      'Only one of them is a member of the cluster. Clients cannot use the node while its address leads to the other one.',
      entries[0]!.advice ?? '',
    );
  }
}
