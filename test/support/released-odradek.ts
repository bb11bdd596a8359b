import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerLaunch } from './broker-process.ts';
import { odradek } from './odradek-process.ts';
import { preparedFolder } from './prepared-folder.ts';
import { projectRoot, toolsDirectory } from './project.ts';
import { runCommand } from './run-command.ts';

/**
 * The first release: what it stored and what was written against it has to work with every later version. Its commit
 * must be in the history of the checkout.
 */
export const FIRST_RELEASE = 'e4659a3';

/** Whether this checkout can build the first release: a copy without git's history, or with a part of it, cannot. */
export function hasFirstRelease(): boolean {
  return spawnSync('git', ['cat-file', '-e', `${FIRST_RELEASE}^{tree}`], { cwd: projectRoot }).status === 0;
}

/** Checks a release out into a folder of `.tools/` and builds it there, once. Returns how it is started. */
export async function releasedOdradek(commit: string = FIRST_RELEASE): Promise<BrokerLaunch> {
  const folder = join(toolsDirectory, 'released', commit);
  await preparedFolder(folder, async () => {
    const archive = join(folder, 'release.tar');
    await runCommand('git', ['archive', '--format=tar', '-o', archive, commit], { cwd: projectRoot });
    await runCommand('tar', ['-xf', archive, '-C', folder]);
    rmSync(archive);
    await runCommand('npm', ['ci'], { cwd: folder, timeoutMs: 300_000 });
    await runCommand('node', ['bin/ensure-built.mjs'], { cwd: folder, timeoutMs: 120_000 });
  });
  return odradek(folder, `odradek-${commit}`);
}
