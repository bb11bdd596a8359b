import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerLaunch } from '../processes/broker-process.ts';
import { odradek } from '../processes/odradek-process.ts';
import { preparedFolder } from '../downloads/prepared-folder.ts';
import { projectRoot, toolsDirectory } from './project.ts';
import { runCommand } from '../processes/run-command.ts';

/** The releases, oldest first. Each has a format of its own, which adds the stored data in its comment. */
export const RELEASES = [
  // Logs, transactions, classic groups and the metadata.
  { commit: 'e4659a3', format: 1 },
  // Users, ACLs, delegation tokens, and consumer, share and streams groups.
  { commit: '25694bf', format: 2 },
  // Remote segments, the tier's checkpoint files, and a backup that does not name its remote segments.
  { commit: '5e6163d', format: 3 },
  // Restore points, a store's owner, the files of self-healing, delays, back-offs and the registry's topic.
  { commit: 'a3649162', format: 4 },
  // The manifest of each partition, roll marks, and the keys of restored topics.
  { commit: 'f678fee8', format: 5 },
  // Mirrors.
  { commit: '834a8d88', format: 6 },
  // The drains of nodes.
  { commit: '2ce9b21c', format: 7 },
  // The start time of a drain.
  { commit: '3148c632', format: 8 },
] as const;

/** The only release whose nodes and programs must work with this version. Of the others, only the data must open. */
export const LAST_RELEASE = RELEASES.at(-1)!.commit;

/** The gate has time to build the last release. `RELEASES=earlier` repeats its checks with all others. */
export const GATE_RELEASES =
  process.env['RELEASES'] === 'earlier' ? RELEASES.slice(0, -1) : RELEASES.slice(-1);

/** Checks a release out into a folder of `.tools/` and builds it there, once. Returns the folder. */
export async function builtRelease(commit: string): Promise<string> {
  const folder = join(toolsDirectory, 'released', commit);
  await preparedFolder(folder, async () => {
    const archive = join(folder, 'release.tar');
    await runCommand('git', ['archive', '--format=tar', '-o', archive, commit], { cwd: projectRoot }).catch(
      cause => {
        throw new Error(
          `release ${commit} is not in this checkout; a shallow clone needs git fetch --unshallow`,
          { cause },
        );
      },
    );
    await runCommand('tar', ['-xf', archive, '-C', folder]);
    rmSync(archive);
    // The scripts of the first releases compile an optional addon for lz4, which takes longer than all the rest.
    await runCommand('npm', ['ci', '--ignore-scripts'], { cwd: folder, timeoutMs: 300_000 });
    // The output is the same without a type check, which would take two thirds of the time.
    const options = join(folder, 'tsconfig.json');
    writeFileSync(
      options,
      readFileSync(options, 'utf8').replace('"compilerOptions": {', '$& "noCheck": true,'),
    );
    const scripts = existsSync(join(folder, 'bin/build')) ? 'bin/build' : 'bin';
    await runCommand('node', [`${scripts}/ensure-built.mjs`], { cwd: folder, timeoutMs: 300_000 });
  });
  return folder;
}

/** Copies a built release into `parent` and compiles its addon there, once: other checks share the build without it. */
export function releaseWithCodecs(commit: string, parent: string): Promise<string> {
  return preparedFolder(join(parent, commit), async folder => {
    const built = await builtRelease(commit);
    const names = readdirSync(built).filter(name => !name.startsWith('.'));
    await runCommand('cp', ['-a', ...names, folder], { cwd: built, timeoutMs: 300_000 });
    symlinkSync(toolsDirectory, join(folder, '.tools'));
    await runCommand('npm', ['run', '--if-present', 'codecs'], { cwd: folder, timeoutMs: 900_000 });
  });
}

/** How a release is formatted and started. */
export async function releasedOdradek(commit: string): Promise<BrokerLaunch> {
  return odradek(await builtRelease(commit), `odradek-${commit}`);
}
