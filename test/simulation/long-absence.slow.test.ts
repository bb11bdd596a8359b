import { describe, expect, test } from 'vitest';
import { mutants } from './mutants/index.ts';
import { runAbsence } from './run-absence.ts';

/** About one seed in seven shows the mutant. Each test ends at its first find. */
const SEEDS = Array.from({ length: 40 }, (_, index) => index + 1);
const OPTIONS = { timeout: 300_000 };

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
