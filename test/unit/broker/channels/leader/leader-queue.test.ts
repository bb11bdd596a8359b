import { expect, test } from 'vitest';
import { LeaderQueue } from '../../../../../src/broker/channels/leader/leader-queue.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

/** A queue of items such as `a1x`: kind `a`, key `1`, and any suffix. A request is full with three of them. */
function setUp() {
  const runtime = new ManualRuntime();
  const sent: string[] = [];
  const answers: (() => void)[] = [];
  const queue = new LeaderQueue<{ name: string }>(runtime.timers, {
    partitionsMax: 3,
    kindOf: ({ name }) => name[0]!,
    keyOf: ({ name }) => name[1],
    send: (leader, items) => {
      sent.push(`${leader}: ${items.map(({ name }) => name).join(' ')}`);
      return new Promise(resolve => answers.push(resolve));
    },
  });
  const add = (leader: number, names: string): void => {
    for (const name of names.split(' ')) queue.add(leader, { name });
  };
  return { runtime, sent, answers, add };
}

test('the items of a turn share a request for each leader and kind', () => {
  const { runtime, sent, add } = setUp();
  add(2, 'a1 b1 a2');
  add(3, 'a3');
  expect(sent).toEqual([]);
  runtime.turnOnce();
  expect(sent).toEqual(['2: a1 a2', '2: b1', '3: a3']);
});

test('items with the same key leave in their order, in separate requests', () => {
  const { runtime, sent, add } = setUp();
  add(2, 'a1x a1y a2x a1z');
  runtime.turn();
  expect(sent).toEqual(['2: a1x a2x', '2: a1y', '2: a1z']);
});

test('a full request ends the turn, and then another kind comes first', () => {
  const { runtime, sent, add } = setUp();
  add(2, 'a1 a2 a3 a4 b1');
  runtime.turnOnce();
  expect(sent).toEqual(['2: a1 a2 a3']);
  runtime.turnOnce();
  expect(sent).toEqual(['2: a1 a2 a3', '2: b1', '2: a4']);
});

test('a silent leader gets five requests and delays no other leader; its first answer releases the rest', async () => {
  const { runtime, sent, answers, add } = setUp();
  for (let key = 1; key <= 7; key++) {
    add(2, `a${key}`);
    await runtime.settle();
  }
  add(3, 'a8');
  await runtime.settle();
  expect(sent.slice(4)).toEqual(['2: a5', '3: a8']);
  answers[0]!();
  await runtime.settle();
  expect(sent.slice(6)).toEqual(['2: a6 a7']);
});
