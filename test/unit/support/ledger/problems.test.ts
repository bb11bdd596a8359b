import { expect, test } from 'vitest';
import { findingsOf } from '../../../support/ledger/findings.ts';
import { describeFindings, problemsOf } from '../../../support/ledger/problems.ts';

test('a problem counts its records, and quotes five of them', () => {
  const written = Array.from({ length: 7 }, (_, offset) => ({
    partition: 2,
    offset,
    key: 'k',
    value: `${offset}`,
  }));
  expect(problemsOf(written, [])).toEqual([
    'lost records: 7 (k=0 at 2/0; k=1 at 2/1; k=2 at 2/2; k=3 at 2/3; k=4 at 2/4)',
  ]);
});

test('a long value is compared in full, and quoted in part', () => {
  const start = 'x'.repeat(80);
  expect(problemsOf([{ value: `${start}a` }], [{ value: `${start}b` }])).toEqual([
    `lost records: 1 (${start})`,
    `records that were never written: 1 (${start})`,
  ]);
});

test('evidence stands beside both records of a contradiction', () => {
  const findings = findingsOf(
    [{ value: 'a' }],
    [0, 1].map(offset => ({ offset, value: 'a' })),
  );
  expect(describeFindings(findings, ({ offset }) => `batch ${offset}`)).toEqual([
    'repeated records: 1 (a at 1 [batch 1] repeats a at 0 [batch 0])',
  ]);
});

test('a comparison without an acknowledged write is a problem, unless the policy allows it', () => {
  expect(problemsOf([], [])).toEqual(['none of 0 writes was acknowledged, so no loss could be found']);
  expect(problemsOf([{ value: 'a', outcome: 'unknown' }], [{ value: 'a' }])).toEqual([
    'none of 1 writes was acknowledged, so no loss could be found',
  ]);
  expect(problemsOf([], [], { mayBeEmpty: true })).toEqual([]);
  expect(problemsOf([], [{ value: 'a' }], { mayBeEmpty: true })).toEqual([
    'records that were never written: 1 (a)',
  ]);
});
