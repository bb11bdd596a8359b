import { describe, expect, test } from 'vitest';
import { runCommand } from '../../support/processes/run-command.ts';
import { builtFile } from '../../support/checkout/built-program.ts';

const PACKAGE = builtFile('cluster/create-cluster.js');

const PROGRAM = `
const { createCluster } = await import(process.argv[1]);
const [one, other] = await Promise.all([createCluster(), createCluster({ brokers: 1 })]);
if (one.clusterId === other.clusterId) throw new Error('two clusters are one');
await one.brokers[0].kill();
await one.brokers[0].restart();
await one.close();
await other.close();
`;

describe('the package in a process of its user', () => {
  test('runs two clusters at once, prints nothing, and lets the process end when both are closed', async () => {
    const args = ['--input-type=module', '--eval', PROGRAM, PACKAGE];
    // A handle that is left open lets this run into its time limit.
    const result = await runCommand(process.execPath, args, { timeoutMs: 100_000 });
    expect(result).toEqual({ exitCode: 0, stdout: '', stderr: '' });
  });
});
