import { expect, test } from 'vitest';
import { prefixedOutput } from '../../../../src/programs/nodes/node-supervisor.ts';
import type { ToolContext } from '../../../../src/programs/tools/frame/tool-context.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { testConfig } from '../../broker/controller/support/controller-harness.ts';
import { supervise } from '../../../../src/programs/tools/odradek/server/supervise.ts';

test('a stop does not wait for the next start of a node that has failed', async () => {
  const printed: string[] = [];
  const context: ToolContext = {
    // Its time stands still.
    runtime: new ManualRuntime(),
    workingDirectory: projectRoot,
    hostName: 'localhost',
    environment: {},
    terminal: false,
    programPath: 'none.js',
    print: line => printed.push(line),
    complain: () => {},
  };
  const node = { path: 'none.properties', overrides: [], config: testConfig() };
  const output = prefixedOutput(context, 'text');
  const supervisor = supervise(context, [node], { restartsAll: true, sharers: 1, output });
  await expect.poll(() => printed.join()).toContain('it is started again in 2 s');
  // Calls the listeners, and sends no signal.
  process.emit('SIGHUP', 'SIGHUP');
  expect(await supervisor.ended()).toBe(0);
});
