import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { sortedByKey } from '../../../../../src/broker/tiered/store/key-order.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

test('a long list is sorted over several turns', async () => {
  const runtime = new ManualRuntime();
  const keys = Array.from({ length: 9_001 }, () => String(runtime.random.below(1_000_000)));
  const objects = keys.map(key => ({ key, sizeInBytes: 0 }));
  const sorting = sortedByKey(objects, runtime.turns.background);
  expect(await Promise.race([sorting, setImmediate('waits')])).toBe('waits');
  await runtime.settle();
  expect((await sorting).map(({ key }) => key)).toEqual(keys.sort());
});
