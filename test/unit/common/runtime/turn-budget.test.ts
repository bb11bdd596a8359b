import { beforeEach, expect, test, vi } from 'vitest';
import { type CallShare, type LoopShare, TurnBudget } from '../../../../src/common/runtime/turn-budget.ts';

const STEP_MS = 1 / 16;

let nowMs: number;
let due: (() => void)[];
let turns: TurnBudget;
/** The time that each piece of work has taken in the present turn. */
let spent: Map<string, number>;
const monotonicMs = vi.fn(() => nowMs);

beforeEach(() => {
  [nowMs, due, spent] = [0, [], new Map()];
  monotonicMs.mockClear();
  turns = new TurnBudget({ clock: { monotonicMs }, timers: { soon: callback => void due.push(callback) } });
});

/** Runs one turn as Node does: promises settle between its callbacks. */
async function turn(): Promise<Record<string, number>> {
  spent.clear();
  for (const callback of due.splice(0)) {
    callback();
    await new Promise(resolve => setImmediate(resolve));
  }
  return Object.fromEntries(spent);
}

function step(name: string): void {
  nowMs += STEP_MS;
  spent.set(name, (spent.get(name) ?? 0) + STEP_MS);
}

async function loopForever(name: string, share: LoopShare): Promise<void> {
  for (;;) {
    if (share.isOver) await share.next();
    step(name);
  }
}

function callForever(name: string, share: CallShare): void {
  for (; !share.isOver; share.spend(STEP_MS)) step(name);
  share.wait(() => callForever(name, share));
}

test('all kinds of work together take 20 ms of a turn, and each continues in every turn', async () => {
  const { requests, operations, answers, loads, metrics, background } = turns;
  for (const [name, share] of Object.entries({ ...requests, operations })) callForever(name, share);
  for (const [name, share] of Object.entries({ answers, loads, metrics, background }))
    void loopForever(name, share);
  for (let count = 0; count < 5; count++) {
    const times = Object.values(await turn());
    expect(times).toHaveLength(7);
    expect(times.reduce((sum, ms) => sum + ms)).toBeLessThanOrEqual(20 + 7 * STEP_MS);
    expect(Math.min(...times)).toBeGreaterThan(0.5);
  }
});

test('background work on an idle node delays a request by no more than 2 ms', async () => {
  void loopForever('backup', turns.background);
  expect(await turn()).toEqual({ backup: 2 });
});

test('loops of one kind share its time, and alternate', async () => {
  for (const name of 'abc') void loopForever(name, turns.answers);
  for (const name of 'abcabc') expect(await turn()).toEqual({ [name]: 8 });
});

test('short loops that wait continue in one turn, in their order', async () => {
  for (const name of 'abcde') void turns.answers.next().then(() => step(name));
  expect(Object.keys(await turn()).join('')).toBe('abcde');
  await turn();
  expect(due).toEqual([]);
});

test('a short request costs no reading of the clock and no callback', () => {
  turns.requests.broker.spend(1);
  expect(turns.requests.broker.isOver).toBe(false);
  expect(monotonicMs).not.toHaveBeenCalled();
  expect(due).toEqual([]);
});

test('a loop runs for 1 ms at once, and then in the time of its share', async () => {
  void turns.background.each(Array.from({ length: 56 }), () => step('loop'));
  expect(nowMs).toBe(1);
  expect([await turn(), await turn()]).toEqual([{ loop: 2 }, { loop: 0.5 }]);
});
