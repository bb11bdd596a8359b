import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Progress } from '../../../.ci/progress.mjs';
import { temporaryFolder } from '../../support/processes/broker-target.ts';

test('a run resumes only on the unchanged commit, with its seed, and repeats the failed steps', () => {
  const folder = temporaryFolder('progress');
  onTestFinished(folder.remove);
  let commit: string | undefined = 'a';
  const open = (seed: number) => new Progress(join(folder.path, 'passed.json'), () => commit, seed);
  const first = open(1);
  for (const [name, failed] of Object.entries({ install: 0, test: 0, oracle: 1 }))
    first.note({ name, failed });
  commit = undefined;
  first.note({ name: 'stress', failed: 0 });
  expect(open(1).passed).toEqual([]);
  commit = 'b';
  expect(open(1).passed).toEqual([]);
  commit = 'a';
  expect(open(2).passed).toEqual([]);
  expect(open(1).passed).toMatchObject([{ name: 'test' }]);
});
