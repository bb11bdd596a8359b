import { expect, test } from 'vitest';
import { runOdradek } from '../../../../../src/programs/tools/odradek/odradek-command.ts';
import { toolContext } from '../../../../support/commands/tool-runner.ts';

const run = (words: string) =>
  runOdradek([...words.split(' '), '-b', '127.0.0.1:9'], '0', toolContext(), () => {});

test.each([
  'apply absent.yaml --dry-run=1',
  'apply absent.yaml --dryRun=True',
  'apply absent.yaml --dry-run=',
  'feature set metadata.version=33 --dry-run=yes',
  'consume orders -e=1',
])('%s is refused, and not taken for false', async words => {
  await expect(run(words)).rejects.toThrow('alone, or give it the value true or false');
});

test('a flag takes true and false', async () => {
  for (const value of [true, false])
    await expect(run(`apply absent.yaml --dry-run=${value}`)).rejects.toThrow('there is no such file');
});
