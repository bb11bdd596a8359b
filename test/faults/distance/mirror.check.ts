import { expect, test } from 'vitest';
import { runCase } from './run-case.ts';

test('over a full link of 80 ms, a live topic stays in step beside a backlog, and a failover tells the truth', async () => {
  expect(await runCase('mirrorFailover')).toContain('of the link');
}, 400_000);
