import { expect, test } from 'vitest';
import { countTests, report } from '../../../.ci/report.mjs';

const summary = (counts: string) => ` Test Files  1 passed (1)\n      Tests  ${counts}\n`;

test.each([
  ['all tests pass', summary('35 passed (35)'), true, [35, 0]],
  ['some fail', summary('2 failed | 35 passed (37)'), false, [35, 2]],
  ['a skipped test fails', summary('35 passed | 1 skipped (36)'), true, [35, 1]],
  ['an error outside the tests fails', summary('35 passed (35)'), false, [35, 1]],
  ['two runs add up', summary('3 passed (3)') + summary('\u001b[32m4 passed\u001b[39m (4)'), true, [7, 0]],
  ['a step without tests passes as one', 'Checked 12 files\n', true, [1, 0]],
  ['a step without tests fails as one', 'error TS2322\n', false, [0, 1]],
])('counting: %s', (_, output, succeeded, expected) => {
  const { passed, failed } = countTests(output, succeeded);
  expect([passed, failed]).toEqual(expected);
});

test('the report names a skipped file and the command that repeats its step, and ends with the totals', () => {
  const output = ` ✓ test/a.check.ts (3 tests | 1 skipped) 2000ms\n${summary('2 passed | 1 skipped (3)')}`;
  const text = report(
    [
      { name: 'lint', output: '', seconds: 1, ...countTests('', true) },
      { name: 'oracle', output, seconds: 2, ...countTests(output, true) },
    ],
    1234,
    3,
  );
  expect(text).toContain('=== what failed in oracle\n ✓ test/a.check.ts (3 tests | 1 skipped)');
  expect(text).toContain('SEED=1234 .ci/run oracle\n');
  expect(text.trimEnd().split('\n').at(-1)).toBe('3 passed, 1 failed');
});
