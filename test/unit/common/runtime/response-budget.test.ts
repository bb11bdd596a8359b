import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { MemoryBudget } from '../../../../src/common/runtime/memory-budget.ts';

test('long lists of one kind are made in turn, and not while large answers fill the budget', async () => {
  const { responses } = new MemoryBudget();
  const begun: string[] = [];
  const begin = (kind: string) => responses.beginList(kind).finally(() => begun.push(kind));
  const [first] = [begin('topics'), begin('topics'), begin('groups')];
  await setImmediate();
  expect(begun).toEqual(['topics', 'groups']);
  responses.take(responses.limitBytes);
  responses.largeApis.add(3);
  (await first)();
  await setImmediate();
  expect(begun).toHaveLength(2);
  responses.release(1);
  await setImmediate();
  expect(begun).toEqual(['topics', 'groups', 'topics']);
});
