import { expect, test } from 'vitest';
import { runCase } from './run-case.ts';

test.for([
  ['pipelined reads of a coordinator share their round trips', 'pipelinedReads', 'round trips'],
  ['consumers that fill the link of a broker move no leader', 'fullLink', 'MB/s'],
  ['a distant command keeps batches in flight, and finishes a slow download', 'slowCommands', 'round trips'],
] as const)('%s', { timeout: 400_000 }, async ([, name, unit]) => {
  expect(await runCase(name)).toContain(unit);
});
