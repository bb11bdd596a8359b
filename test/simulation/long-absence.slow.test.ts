import { describe, expect, test } from 'vitest';
import { mutants } from './mutants/index.ts';
import { runAbsence } from './run-absence.ts';

const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];
const OPTIONS = { timeout: 120_000 };

describe('a long absence', () => {
  test('ends with a new copy and the same answers on all replicas', OPTIONS, async () => {
    for (const seed of SEEDS) {
      const { violations, reached } = await runAbsence(seed);
      expect(violations).toEqual([]);
      if (reached.has('a replica was copied anew')) return;
    }
    expect.unreachable('no replica was copied anew');
  });

  test('is found by the checkers if followers ignore removals', OPTIONS, async ({ onTestFinished }) => {
    const mutant = mutants.get('removals-ignored')!;
    onTestFinished(mutant.apply());
    for (const seed of SEEDS) {
      const [violation] = (await runAbsence(seed)).violations;
      if (violation !== undefined) return expect(mutant.caughtBy).toContain(violation.invariant);
    }
    expect.unreachable('no seed has failed');
  });
});
