import { expect, test } from 'vitest';
import type { Attempt } from '../../../../../src/programs/console/actions/attempt.ts';
import { CHANGE_MS, ChangeMemory } from '../../../../../src/programs/console/actions/change-memory.ts';
import { ProblemError } from '../../../../../src/programs/console/problem.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const FORGOTTEN = { problem: { code: 'stale-preview' } };
const UNSETTLED = { problem: { unsettled: true } };
const SILENCE = new ProblemError('unreachable', 'No answer.');

function memoryWithCounter() {
  const runtime = new ManualRuntime();
  const memory = new ChangeMemory(runtime);
  let runs = 0;
  const count = (id: string | undefined, request = {}) => memory.once(id, request, async () => ++runs);
  return { runtime, memory, count };
}

test('a change with an id runs once, and one without runs each time', async () => {
  const { memory, count } = memoryWithCounter();
  const id = memory.issueId();
  expect([...(await Promise.all([count(id), count(id)])), await count(id)]).toEqual([1, 1, 1]);
  expect([await count(undefined), await count(undefined)]).toEqual([2, 3]);
  await expect(count(id, { other: true })).rejects.toThrow('the same request as before');
});

test('an id that is too old, displaced or foreign is refused, and repeats do not keep a result', async () => {
  const { runtime, memory, count } = memoryWithCounter();
  const [old, displaced] = [memory.issueId(), memory.issueId()];
  await count(old);
  runtime.nowMs += CHANGE_MS - 1;
  await count(displaced);
  expect(await count(old)).toBe(1);
  runtime.nowMs += 1;
  await expect(count(old)).rejects.toMatchObject(FORGOTTEN);
  await expect(count(new ChangeMemory(runtime).issueId())).rejects.toMatchObject(FORGOTTEN);
  for (let issued = 0; issued < 128; issued++) memory.issueId();
  await expect(count(displaced)).rejects.toMatchObject(FORGOTTEN);
  expect(await count(undefined)).toBe(3);
});

test('a failed change begins anew only if it has had no effect', async () => {
  const { memory } = memoryWithCounter();
  const id = memory.issueId();
  let runs = 0;
  const fail = async (attempt: Attempt): Promise<never> => {
    attempt.mayHaveEffect = ++runs === 2;
    throw new Error(`run ${runs}`);
  };
  for (const message of ['run 1', 'run 2', 'run 2'])
    await expect(memory.once(id, {}, fail)).rejects.toThrow(message);
});

test('a paused change goes on where it was, and only the latest four are kept', async () => {
  const { memory } = memoryWithCounter();
  let runs = 0;
  const work = async (attempt: Attempt): Promise<number> => {
    const run = ++runs;
    await attempt.pause(SILENCE.problem);
    return run;
  };
  const ids = Array.from({ length: 5 }, () => memory.issueId());
  for (const id of ids) await expect(memory.once(id, {}, work)).rejects.toMatchObject(UNSETTLED);
  await expect(memory.once(ids[0], {}, work)).rejects.toMatchObject(FORGOTTEN);
  expect(await memory.once(ids[1], {}, work)).toBe(2);
});
