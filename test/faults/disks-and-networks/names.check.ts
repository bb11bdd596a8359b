import { beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../support/built-program.ts';
import { NAME_CASES } from './name-cases.ts';
import { Sandbox } from './sandbox.ts';

/*
 * The promises of "What the network must provide" in docs/operators/INSTALLING.md, on a site with its own name servers
 * and firewalls.
 */

let sandbox: Sandbox;

beforeAll(async () => {
  buildProgram();
  sandbox = await Sandbox.prepareNetwork();
  return () => sandbox.remove();
});

test.for(Object.keys(NAME_CASES))('%s', { concurrent: true }, async name => {
  expect((await sandbox.run('names', name)).problems.join('\n')).toBe('');
});
