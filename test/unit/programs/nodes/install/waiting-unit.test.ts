import { expect, test } from 'vitest';
import type { Administration } from '../../../../../src/common/runtime/administration.ts';
import { stopWaitingUnit } from '../../../../../src/programs/nodes/install/waiting-unit.ts';

/** A systemd that refuses to stop the unit. */
function refusing(errorOutput: string, mainPid: number): Administration {
  const run: Administration['run'] = async (_program, [verb]) =>
    verb === 'stop'
      ? { exitCode: 5, output: '', errorOutput }
      : { exitCode: 0, output: `${mainPid}\n`, errorOutput: '' };
  return { run } as Administration;
}

test('a waiting unit that has just finished and removed itself counts as stopped', async () => {
  const admin = refusing('Unit odradek-install.service not loaded.', 0);
  await expect(stopWaitingUnit(admin)).resolves.toBeUndefined();
});

test('a waiting unit that still runs fails the installation', async () => {
  await expect(stopWaitingUnit(refusing('Connection timed out', 412))).rejects.toThrow(
    'Connection timed out',
  );
});
