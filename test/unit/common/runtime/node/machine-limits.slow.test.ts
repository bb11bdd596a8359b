import { expect, test } from 'vitest';
import { runCommand } from '../../../../support/processes/run-command.ts';
import { builtUrl } from '../../../../support/checkout/built-program.ts';

const RUNTIME = builtUrl('common/runtime/node/node-runtime.js');
const MIB = 1024 * 1024;

/** The sizes of a runtime on a machine with 64 cores, in a cgroup whose parent has these files. */
async function sizesUnder(parent: Record<string, string>): Promise<unknown> {
  const files: Record<string, string> = { '/proc/self/cgroup': '0::/slice/node', '/proc/self/mountinfo': '' };
  for (const [name, text] of Object.entries(parent)) files[`/sys/fs/cgroup/slice/${name}`] = text;
  const program = `
    import fs from 'node:fs'; import module from 'node:module'; import os from 'node:os';
    const [files, read] = [${JSON.stringify(files)}, fs.readFileSync];
    fs.readFileSync = (path, ...rest) => files[path] ?? read(path, ...rest);
    os.availableParallelism = () => 64;
    module.syncBuiltinESMExports();
    const { memory, executor } = new (await import('${RUNTIME}')).NodeRuntime();
    process.stdout.write(JSON.stringify({ totalBytes: memory.totalBytes, threadsMax: executor.threadsMax }));`;
  return JSON.parse((await runCommand(process.execPath, ['--input-type=module', '-e', program])).stdout);
}

test.runIf(process.platform === 'linux')(
  'the limits of a parent cgroup size the budgets and the workers',
  async () => {
    const memory = { 'memory.max': String(900 * MIB) };
    expect(await sizesUnder(memory)).toEqual({
      totalBytes: Math.floor((900 - 128) * MIB * 0.6),
      threadsMax: 5,
    });
    expect(await sizesUnder({ ...memory, 'cpu.max': '200000 100000' })).toMatchObject({ threadsMax: 2 });
  },
);
