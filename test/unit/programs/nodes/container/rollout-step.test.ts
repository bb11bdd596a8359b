import { expect, test } from 'vitest';
import { nextRolloutStep } from '../../../../../src/programs/nodes/container/rollout-step.ts';

/**
 * Each word is a pod: `old` or `new`, with `-behind` if its node runs but is not in sync, or `-down` if it does not run.
 * `needed` are the pods that the stop rule holds; without it, the cluster cannot be asked.
 */
async function stepFor(words: string, needed?: readonly number[]): Promise<string> {
  const pods = words.split(' ').map((word, index) => ({
    name: String(index),
    isOutdated: word.startsWith('old'),
    isRunning: !word.endsWith('down'),
    problem: word.split('-')[1],
  }));
  const judge = needed && (({ name }: { name: string }) => (needed.includes(Number(name)) ? ['needed'] : []));
  const step = await nextRolloutStep(pods, async () => judge);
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
] as const)('if the cluster cannot be asked, the step for "%s" is "%s"', async ([pods, step]) => {
  expect(await stepFor(pods)).toBe(step);
});

test.for([
  ['new old old', [], 'evict 1'],
  ['new old old', [1], 'wait for 1: needed'],
  ['new-behind old old', [], 'wait for 0: behind'],
  ['old old-behind old-behind', [0], 'delete 1'],
  ['old old-behind old-behind', [0, 1], 'delete 2'],
  ['old old-behind old-behind', [1, 2], 'wait for 1: needed, 2: needed'],
] as const)('for "%s", if the stop rule holds %j, the step is "%s"', async ([pods, needed, step]) => {
  expect(await stepFor(pods, needed)).toBe(step);
});
