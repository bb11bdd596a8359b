import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASE, VERSION } from '../../../src/common/base/version.ts';
import { preparedFolder } from '../../support/downloads/prepared-folder.ts';
import { projectRoot, toolsDirectory } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

const SOURCES = ['src', 'bin', 'config', 'package.json', 'package-lock.json'];

/**
 * Builds this checkout's package for this machine's processor, once for each state of the sources. Returns its path. With
 * another `version` of three numbers, the same code serves as an upgrade.
 */
export async function builtPackage(format: 'deb' | 'rpm', version = RELEASE): Promise<string> {
  const folder = await releasedFiles(`${format}-${version}`, [
    '--host',
    '--only',
    format,
    '--version',
    version,
  ]);
  const name = readdirSync(folder).find(each => each.endsWith(`.${format}`));
  if (name === undefined) throw new Error(`the release has no .${format} file`);
  return join(folder, name);
}

/** Builds the .deb of an earlier release with that release's own scripts, once. Returns its path. */
export async function releasedPackage(commit: string): Promise<string> {
  const folder = await preparedFolder(join(toolsDirectory, 'released', `${commit}-deb`), async path => {
    const checkout = join(path, 'checkout');
    await runCommand('git', ['clone', '--quiet', '--no-checkout', projectRoot, checkout]);
    const options = { cwd: checkout, timeoutMs: 800_000 };
    await runCommand('git', ['checkout', '--quiet', commit], options);
    // The compiler of the addon and the packager are large, and the same for both versions.
    symlinkSync(toolsDirectory, join(checkout, '.tools'));
    await runCommand('npm', ['ci', '--no-audit', '--no-fund'], options);
    await runCommand(
      'npm',
      ['run', 'release', '--', '--host', '--only', 'deb', join(path, 'files')],
      options,
    );
    rmSync(checkout, { recursive: true });
  });
  return join(folder, 'files', readdirSync(join(folder, 'files')).find(name => name.endsWith('.deb'))!);
}

/** The version that the package of {@link builtPackage} reports. */
export const reportedVersion = (version: string): string => VERSION.replace(RELEASE, version);

/** Returns the folder with the files of `npm run release -- FLAGS`, which are built once for each state of the sources. */
export async function releasedFiles(name: string, flags: readonly string[]): Promise<string> {
  const build = async (path: string) => {
    await runCommand(process.execPath, ['bin/build/release.mjs', ...flags, path], {
      cwd: projectRoot,
      timeoutMs: 800_000,
    });
  };
  return preparedFolder(join(projectRoot, 'release', 'checks', name), build, await digestOfSources());
}

async function digestOfSources(): Promise<string> {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...SOURCES];
  const { stdout } = await runCommand('git', args, { cwd: projectRoot });
  const hash = createHash('sha256').update(VERSION);
  for (const name of stdout.split('\0').filter(Boolean).sort()) {
    const path = join(projectRoot, name);
    if (existsSync(path)) hash.update(name).update(readFileSync(path));
  }
  return `-${hash.digest('hex').slice(0, 16)}`;
}
