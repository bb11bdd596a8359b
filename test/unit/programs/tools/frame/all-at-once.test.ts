import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { allAtOnce, changeAll } from '../../../../../src/programs/tools/frame/all-at-once.ts';
import { toolContext } from '../../../../support/commands/tool-runner.ts';

/** Later items end first. */
function run(failing: readonly number[]) {
  const lines: string[] = [];
  const context = {
    ...toolContext(),
    print: (line: string) => void lines.push(line),
    complain: (line: string) => void lines.push(`! ${line}`),
  };
  const begun: number[] = [];
  const done = allAtOnce(context, [1, 2, 3, 4], async (item, own) => {
    begun.push(item);
    own.print(`begin ${item}`);
    for (let turn = item; turn < 5; turn++) await nextTurn();
    if (failing.includes(item)) throw new Error(`item ${item}`);
    own.complain(`end ${item}`);
    return item * 10;
  });
  return { lines, begun, done };
}

test('all items begin at once, and their lines and results keep the order', async () => {
  const { lines, begun, done } = run([]);
  expect(begun).toEqual([1, 2, 3, 4]);
  expect(await done).toEqual([10, 20, 30, 40]);
  expect(lines).toEqual([1, 2, 3, 4].flatMap(item => [`begin ${item}`, `! end ${item}`]));
});

test('after a failed change, each name is reported as changed, failed or not attempted', async () => {
  const lines: string[] = [];
  const take = (line: string) => void lines.push(line);
  const names = Array.from({ length: 52 }, (_, index) => `t${index}`);
  const done = changeAll(
    { ...toolContext(), print: take, complain: take },
    [...names, 't5'],
    async (name, own) => {
      await nextTurn();
      if (name === 't0' || name === 't2') throw new Error(`no ${name}`);
      own.print(name);
    },
  );
  await expect(done).rejects.toThrow('no t0');
  expect(lines).toEqual([
    't1',
    ...names.slice(3, 50),
    't2: no t2',
    'Not attempted after the failure: t50, t51',
  ]);
});

test('the output ends with the first item that fails', async () => {
  const { lines, done } = run([2, 4]);
  await expect(done).rejects.toThrow('item 2');
  expect(lines).toEqual(['begin 1', '! end 1', 'begin 2']);
});
