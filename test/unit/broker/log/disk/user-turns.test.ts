import { expect, test } from 'vitest';
import { readsFor } from '../../../../../src/broker/log/disk/file-in-lane.ts';
import { UserTurns } from '../../../../../src/broker/log/disk/user-turns.ts';
import type { BacklogKind } from '../../../../../src/broker/log/disk/volume-user.ts';
import { KIB, MIB, read, volume } from './paced-volume.ts';

type Items = readonly [kind: BacklogKind, name: string, items: readonly string[]];

/** Returns the items in the order of their turns. */
function orderOf(...users: readonly Items[]): string[] {
  const turns = new UserTurns<string>();
  for (const [kind, name, items] of users) for (const item of items) turns.add({ kind, name }, item);
  const order: string[] = [];
  for (; turns.next !== undefined; turns.shift()) order.push(turns.next);
  return order;
}

const userWith = (kind: BacklogKind, name: string, count: number): Items => [
  kind,
  name,
  Array.from({ length: count }, (_, index) => `${name}${index}`),
];

const namesIn = (order: readonly string[]): string => order.map(item => item[0]).join('');

test('the users of a kind take turns, and each keeps its order', () => {
  const order = orderOf(
    userWith('consumer', 'a', 4),
    userWith('consumer', 'b', 1),
    userWith('consumer', 'c', 2),
  );
  expect(order.join(' ')).toBe('a0 b0 c0 a1 c1 a2 a3');
});

test('a copy gets every second turn beside any number of consumers', () => {
  const consumers = [...'abc'].map(name => userWith('consumer', name, 2));
  expect(namesIn(orderOf(...consumers, userWith('copy', 'X', 4)))).toBe('aXbXcXaXbc');
});

test('urgent reads get three turns in a row, and keep no other kind from its turn', () => {
  const order = orderOf(userWith('consumer', 'c', 3), userWith('upkeep', 'k', 2), userWith('urgent', 'U', 7));
  expect(namesIn(order)).toBe('ckUUUckUUUcU');
});

test('an item of several users has one turn: the first of any of them', () => {
  const order = orderOf(
    userWith('consumer', 'a', 4),
    ['consumer', 'b', ['a3', 'a3']],
    ['copy', 'c', ['a2', 'a0']],
  );
  expect(order.join(' ')).toBe('a0 a2 a3 a1');
});

test.for([
  ['another file', 'live'],
  ['a file that the replay has asked for', 'old-11'],
] as const)('a reader of %s does not wait behind a replay of many partitions', async ([, name]) => {
  const { runtime, running, oldFile, drain } = volume();
  const names = Array.from({ length: 12 }, (_, index) => `old-${index}`);
  const files = new Map([...names, 'live'].map(each => [each, oldFile(each, MIB)]));
  for (const each of names)
    void read(readsFor({ kind: 'consumer', name: 'replay' }, files.get(each)!), 0, MIB);
  await runtime.settle();
  let isRead = false;
  void read(readsFor({ kind: 'consumer', name: 'live' }, files.get(name)!), 0, 64 * KIB).then(() => {
    isRead = true;
  });
  let transfers = 0;
  for (await runtime.settle(); !isRead; await runtime.settle(), transfers++) running.shift()!.end();
  // Four were in flight, and the replay had the next turn.
  expect(transfers).toBe(6);
  expect(await drain()).toHaveLength(name === 'live' ? 19 : 18);
});
