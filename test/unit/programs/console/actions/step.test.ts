import { expect, test } from 'vitest';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { Attempt } from '../../../../../src/programs/console/actions/attempt.ts';
import { type Step, takeStep } from '../../../../../src/programs/console/actions/step.ts';

const failing = (code: number) => () => Promise.reject(new KafkaError(code, 'cannot delete orders'));
const denied = failing(Errors.TOPIC_AUTHORIZATION_FAILED);
const silent = failing(Errors.REQUEST_TIMED_OUT);

/** Takes a step whose first request gets no answer, and gives the outcome of the user's second try. */
async function afterLostAnswer(step: Step): Promise<unknown> {
  const attempt = new Attempt({ mayPause: true });
  const runs = [silent];
  const work = () => takeStep({} as never, attempt, { ...step, run: () => (runs.pop() ?? step.run)() });
  await expect(attempt.answer(work)).rejects.toMatchObject({ problem: { unsettled: true } });
  return await attempt.answer(work);
}

test('a change whose answer was lost is not repeated if the cluster shows it', async () => {
  await expect(afterLostAnswer({ run: denied, isDone: async () => true })).resolves.toBeUndefined();
});

const session = { afterChange: async () => {} } as never;
const repeated = { run: failing(Errors.INVALID_PARTITIONS), errorOfRepeat: Errors.INVALID_PARTITIONS };

test('the error of a repeat counts as success only if the cluster shows the change', async () => {
  const take = (isDone: () => Promise<boolean>) =>
    takeStep(session, new Attempt({ mayPause: false }), { ...repeated, isDone });
  await expect(take(async () => true)).resolves.toBeUndefined();
  await expect(take(async () => false)).rejects.toMatchObject({ code: Errors.INVALID_PARTITIONS });
  await expect(take(denied)).rejects.toThrow('The first attempt may have taken effect');
  await expect(take(silent)).rejects.toMatchObject({ code: Errors.REQUEST_TIMED_OUT });
});

test('if the look after the error of a repeat gets no answer, the next try looks again', async () => {
  const attempt = new Attempt({ mayPause: true });
  const looks = [async () => true, silent];
  const work = () => takeStep(session, attempt, { ...repeated, isDone: () => looks.pop()!() });
  await expect(attempt.answer(work)).rejects.toMatchObject({ problem: { unsettled: true } });
  await expect(attempt.answer(work)).resolves.toBeUndefined();
  expect(looks).toEqual([]);
});

test.each([
  ['look', { run: async () => 'again', isDone: denied, isRepeatable: true }],
  ['repeat', { run: denied, isDone: async () => false, isRepeatable: true }],
])(
  'after a lost answer, a user who may no longer %s is told that the outcome is unknown',
  async (_, step) => {
    await expect(afterLostAnswer(step)).rejects.toThrow('The first attempt may have taken effect');
  },
);
