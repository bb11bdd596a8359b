import { expect, test } from 'vitest';
import { EntryPacer } from '../../../../../src/broker/coordinator/runtime/entry-pacer.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

test('work that is ready at one moment runs over several turns by its time, in its order', async () => {
  const runtime = new ManualRuntime();
  const pacer = new EntryPacer(runtime);
  const all = Array.from({ length: 30 }, (_, index) => index);
  const done: number[] = [];
  for (const index of all) {
    void pacer.admit().then(() => {
      runtime.nowMs++;
      done.push(index);
    });
  }
  await new Promise(resolve => setImmediate(resolve));
  const atOnce = done.length;
  expect(atOnce).toBeLessThan(3);
  runtime.turnOnce();
  await new Promise(resolve => setImmediate(resolve));
  expect(done).toHaveLength(atOnce + 8);
  await runtime.settle();
  expect(done).toEqual(all);
});
