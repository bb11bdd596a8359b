import { expect, test } from 'vitest';
import { runDamage } from './damage/run-damage.ts';

test.each([1, 2])(
  'damage before a start or a truncation costs no record, and changes no transaction (seed %i)',
  { timeout: 300_000 },
  async seed => {
    const { violations, reached } = await runDamage(seed);
    expect(violations).toEqual([]);
    expect([...reached.keys()]).toEqual(
      expect.arrayContaining([
        'retention deleted records',
        'a stopped broker was damaged',
        'a damaged replica was truncated',
        'three killed brokers were damaged',
        'the last batch of a killed broker was moved',
        'a digit of the leader epochs was changed',
      ]),
    );
  },
);
