import { expect, onTestFinished, test } from 'vitest';
import { runCorruption } from './corruption/run-corruption.ts';
import { mutants } from './mutants/index.ts';

test.each([1, 2])(
  'corruption before a start or a truncation costs no record, and changes no transaction (seed %i)',
  { timeout: 300_000 },
  async seed => {
    const { violations, reached } = await runCorruption(seed);
    expect(violations).toEqual([]);
    expect([...reached.keys()]).toEqual(
      expect.arrayContaining([
        'retention deleted records',
        'a stopped broker was corrupted',
        'a corrupt replica was truncated',
        'valid batches were set aside',
        'three killed brokers were corrupted',
        'the last batch of a killed broker was moved',
        'a digit of the leader epochs was changed',
      ]),
    );
  },
);

test('a seed fails if the valid batches behind a torn one are destroyed', { timeout: 300_000 }, async () => {
  onTestFinished(mutants.get('truncated-tail-not-kept')!.apply());
  expect((await runCorruption(1)).violations).toMatchObject([{ invariant: 'S15' }]);
});
