import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerLaunch } from './broker-process.ts';
import { odradek } from './odradek-process.ts';
import { preparedFolder } from './prepared-folder.ts';
import { projectRoot, toolsDirectory } from './project.ts';
import { runCommand } from './run-command.ts';

/**
 * The releases that CONTRIBUTING.md names, and some commits between them that introduced a data format, oldest first. Add
 * only releases. Their data and their programs must work with every later version. Format 2 adds users, ACLs, delegation tokens, and consumer, share and streams groups. Format 3
 * adds remote segments, the tier's checkpoint files and the backup. Format 4 adds the mark of a directory store, and the
 * entry of a partition whose first backup has failed; its backups are the last that do not name their remote segments.
 * Format 5 adds restore points, pins, notes of deletions, and the claims and tokens of a store's owner. Format 6 adds
 * the files of self-healing, the checksums of checkpoints, delays, the back-off of share groups, and the registry's
 * topic. Format 7 adds the manifest of each partition. Format 8 adds the keys and markers of restored topics, the binding
 * of a topic to a context of the registry, and cluster ids of any text. Format 9 adds the directories of removed
 * replicas that wait, and the manifest's record of losses. Format 10 adds the roll marks that name their file.
 * Format 11 adds mirrors. Format 12 adds the drains of nodes. Format 13 adds the start time of a drain.
 */
export const RELEASES = [
  { commit: 'e4659a3', format: 1 },
  { commit: '25694bf', format: 2 },
  { commit: '58d5279', format: 3 },
  { commit: '5e6163d', format: 4 },
  { commit: '594e4e1', format: 5 },
  { commit: '9d02922a', format: 6 },
  { commit: 'a3649162', format: 6 },
  { commit: 'e1552f2f', format: 7 },
  { commit: 'e2469f43', format: 8 },
  { commit: '58374b60', format: 8 },
  { commit: 'f9a3af87', format: 9 },
  { commit: 'f678fee8', format: 10 },
  { commit: '2f8e3df4', format: 11 },
  { commit: '834a8d88', format: 11 },
  { commit: '2ce9b21c', format: 12 },
  { commit: '3148c632', format: 13 },
] as const;

/** The releases without tiered storage. test/interop/tiered-storage/ checks the later ones. */
export const EARLY_RELEASES = RELEASES.filter(({ format }) => format <= 2);

/** The gate has time to build one release. `RELEASE_FORMAT=1` repeats its checks with the first one. */
export const GATE_RELEASES = EARLY_RELEASES.filter(
  ({ format }) => format === Number(process.env['RELEASE_FORMAT'] ?? 2),
);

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
