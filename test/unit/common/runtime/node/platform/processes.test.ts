import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { processExists, readProc } from '../../../../../../src/common/runtime/node/platform/processes.ts';

test.runIf(process.platform === 'linux')('a process has ended before its parent has noticed it', async () => {
  const parent = spawn('sh', ['-c', 'sleep 60 & echo $!; exec sleep 60']);
  onTestFinished(() => void parent.kill());
  const pid = Number((await once(parent.stdout, 'data'))[0]);
  await expect.poll(() => readProc(`${parent.pid}/comm`)).toBe('sleep\n');
  expect(processExists(pid)).toBe(true);
  process.kill(pid);
  await expect.poll(() => readProc(`${pid}/status`)).toContain('zombie');
  expect(processExists(pid)).toBe(false);
});
