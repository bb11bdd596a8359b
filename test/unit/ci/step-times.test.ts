import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { StepTimes } from '../../../.ci/step-times.mjs';
import { temporaryFolder } from '../../support/processes/broker-target.ts';

test('the usual time changes only on request, to the median of the latest passes', () => {
  const folder = temporaryFolder('step-times');
  onTestFinished(folder.remove);
  const [results, usual] = [join(folder.path, 'new', 'results'), join(folder.path, 'usual')];
  writeFileSync(usual, JSON.stringify({ test: 1, lint: 40, removed: 5 }));
  const times = new StepTimes(results, usual);
  const names = ['test', 'lint', 'oracle'];
  const listed = () => times.list(names).replace(/ +/g, ' ');
  for (const seconds of [900, 900, 900, 100, 500, 120, 110, 130])
    times.record({ name: 'test', seconds, passed: 9, failed: 0 }, 7);
  times.record({ name: 'oracle', seconds: 3, passed: 0, failed: 1 }, 7);
  expect(readFileSync(results, 'utf8')).toContain(
    '"name":"oracle","seconds":3,"passed":0,"failed":1,"seed":7',
  );
  expect(listed()).toBe('test 1 s\nlint 40 s\noracle unknown\n');
  times.save(names);
  expect(listed()).toBe('test 120 s\nlint 40 s\noracle unknown\n');
  expect(readFileSync(usual, 'utf8')).not.toContain('removed');
});
