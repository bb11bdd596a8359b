import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { VERSION } from '../../src/common/base/version.ts';
import { preparedFolder } from '../support/prepared-folder.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';

const SOURCES = ['src', 'bin', 'config', 'package.json', 'package-lock.json'];

/**
 * Builds this checkout's package for this machine's processor, once for each state of the sources. Returns its path. With
 * another `version`, which `odradek --version` then prints, the same code serves as an upgrade.
 */
export async function builtPackage(format: 'deb' | 'rpm', version = VERSION): Promise<string> {
  const build = async (path: string) => {
    const args = ['bin/release.mjs', '--host', '--only', format, '--version', version, path];
    await runCommand(process.execPath, args, { cwd: projectRoot, timeoutMs: 800_000 });
  };
  const place = join(projectRoot, 'release', 'checks', `${format}-${version}`);
  const folder = await preparedFolder(place, build, await digestOfSources());
  const name = readdirSync(folder).find(each => each.endsWith(`.${format}`));
  if (name === undefined) throw new Error(`the release has no .${format} file`);
  return join(folder, name);
}

async function digestOfSources(): Promise<string> {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...SOURCES];
  const { stdout } = await runCommand('git', args, { cwd: projectRoot });
  const hash = createHash('sha256');
  for (const name of stdout.split('\0').filter(Boolean).sort()) {
    const path = join(projectRoot, name);
    if (existsSync(path)) hash.update(name).update(readFileSync(path));
  }
  return `-${hash.digest('hex').slice(0, 16)}`;
}
