import { beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../support/checkout/built-program.ts';
import { NAME_CASES } from './name-cases.ts';
import { type CaseSandbox, sandboxForNames } from './sandbox.ts';

/*
 * The promises of "What the network must provide" in docs/operators/INSTALLING.md, on a site with its own name servers
 * and firewalls.
 */

let sandbox: CaseSandbox;

beforeAll(async () => {
  buildProgram();
  sandbox = await sandboxForNames();
  return () => sandbox.remove();
});

test.for(Object.keys(NAME_CASES))('%s', { concurrent: true }, async name => {
  expect((await sandbox.run('names', name)).problems.join('\n')).toBe('');
});
