import { expect, test } from 'vitest';
import { EntryPacer } from '../../../../../src/broker/coordinator/runtime/entry-pacer.ts';
import { ManualRuntime } from '../../../../support/manual-runtime.ts';

test('large answers that are ready at one moment leave over several turns, in their order', async () => {
  const runtime = new ManualRuntime();
  const turns = new EntryPacer(runtime, 20_000);
  let sent = '';
  for (const name of 'abcde') void turns.admit(10_000).then(() => (sent += name));
  for (const expected of ['ab', 'abcd', 'abcde']) {
    await new Promise(resolve => setImmediate(resolve));
    expect(sent).toBe(expected);
    runtime.turnOnce();
  }
});
