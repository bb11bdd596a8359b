import { expect, test } from 'vitest';
import { nextRolloutStep } from '../../../../../src/programs/nodes/container/rollout-step.ts';

/** Each word is a pod: `old` or `new`, with `-behind` if its node runs but is not in sync, or `-down` if it does not run. */
function stepFor(words: string): string {
  const step = nextRolloutStep(
    words.split(' ').map((word, index) => ({
      name: String(index),
      isOutdated: word.startsWith('old'),
      isRunning: !word.endsWith('down'),
      problem: word.split('-')[1],
    })),
  );
  if (step.kind === 'wait') return `wait for ${step.reasons.join(', ')}`;
  return step.kind === 'done' ? 'done' : `${step.kind} ${step.pod.name}`;
}

test.for([
  ['new new new', 'done'],
  ['new old old', 'evict 1'],
  ['new-behind old old', 'wait for 0: behind'],
  ['old old new-down', 'wait for 2: down'],
  ['new new new-behind', 'wait for 2: behind'],
  ['old old old-behind', 'evict 2'],
  ['old old-behind old-behind', 'wait for 1: behind, 2: behind'],
  ['old-behind old new-down', 'wait for 0: behind, 2: down'],
  ['old-behind old-down old-down', 'delete 1'],
] as const)('with the pods "%s" the next step is "%s"', ([pods, step]) => {
  expect(stepFor(pods)).toBe(step);
});
