import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { waitForMachine } from '../../../.ci/machine.mjs';
import { runScheduled } from '../../../.ci/schedule.mjs';
import { STEPS } from '../../../.ci/steps.mjs';

type Step = (typeof STEPS)[number];

const step = (name: string, fields: Partial<Step> = {}) => ({ name, cores: 1, ...fields }) as Step;

/** The steps that run together, from the start to the end. The oldest ends first, and `*` marks the lowest priority. */
async function company(steps: readonly Step[], cores: number): Promise<string[]> {
  const running = new Map<string, () => void>();
  const seen: string[] = [];
  const done = runScheduled(
    steps,
    cores,
    ({ name }, isIdle) => new Promise(resolve => running.set(isIdle ? `${name}*` : name, resolve)),
  );
  while (running.size > 0) {
    seen.push([...running.keys()].join(' '));
    const [name, end] = [...running][0]!;
    running.delete(name);
    end();
    await nextTurn();
  }
  await done;
  return seen;
}

test('steps follow install, and run together while they fit the cores', async () => {
  const steps = [step('install'), step('a'), step('big', { cores: 2 }), step('b', { cores: 0.5 })];
  expect(await company(steps, 1)).toEqual(['install', 'a', 'big', 'b']);
  expect(await company(steps, 2)).toEqual(['install', 'a b', 'b', 'big']);
  expect(await company(steps, 8)).toEqual(['install', 'a big b', 'big b', 'b']);
});

test('a quiet step has any machine to itself', async () => {
  const steps = [step('a'), step('quiet', { isQuiet: true }), step('b')];
  expect(await company(steps, 64)).toEqual(['a b', 'b', 'quiet']);
});

test('two steps never hold the same thing', async () => {
  const steps = [step('a', { holds: ['x'] }), step('b', { holds: ['x'] }), step('c', { holds: ['y'] })];
  expect(await company(steps, 64)).toEqual(['a c', 'c b', 'b']);
});

test('a step gets the idle time of those that it names, and no other step starves it', async () => {
  const guest = step('guest', { beside: ['host'] });
  expect(await company([guest, step('host', { isQuiet: true }), step('a')], 2)).toEqual([
    'host guest*',
    'guest*',
    'a',
  ]);
  expect(await company([guest], 2)).toEqual(['guest']);
});

test.each([1, 2, 16])('every step runs on %i cores', async cores => {
  const names = (await company(STEPS, cores)).flatMap(line => line.replaceAll('*', '').split(' '));
  expect(new Set(names)).toEqual(new Set(STEPS.map(({ name }) => name)));
});

test('a step waits for its disk space and for a quiet machine, and says so', async () => {
  const said: string[] = [];
  const looks = [
    ...Array(60).fill({ busyShare: 0, freeGigabytes: 3 }),
    { busyShare: 0.9, freeGigabytes: 9 },
    { busyShare: 0.1, freeGigabytes: 9 },
  ];
  await waitForMachine(
    { isQuiet: true, gigabytes: 7 },
    text => said.push(text),
    async () => looks.shift(),
  );
  expect(looks).toEqual([]);
  expect(said).toEqual([
    expect.stringMatching(/needs 7 GB in .*, which has 3 GB free/),
    expect.stringContaining('its cores are 90 % busy'),
  ]);
});

test('a step does not wait for ever', async () => {
  const said: string[] = [];
  await waitForMachine(
    { isQuiet: true },
    text => said.push(text),
    async () => ({ busyShare: 1, freeGigabytes: 9 }),
  );
  expect(said.at(-1)).toContain('starts after 30 minutes of waiting');
});
