import { cpSync, existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { projectRoot } from './project.ts';
import { runCommand } from '../processes/run-command.ts';

/** Makes `folder` a git repository with the project's files as they are now, and without those that git ignores. */
export async function freshClone(folder: string): Promise<void> {
  const git = (cwd: string, ...args: string[]) => runCommand('git', args, { cwd });
  const { stdout } = await git(projectRoot, 'ls-files', '-z', '--cached', '--others', '--exclude-standard');
  for (const name of stdout.split('\0')) {
    if (name === '' || !existsSync(join(projectRoot, name))) continue;
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    cpSync(join(projectRoot, name), join(folder, name));
  }
  await git(folder, 'init', '-q');
  await git(folder, 'add', '-A');
  await git(folder, '-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '-q', '-m', 'all');
}

/**
 * The environment of a user's shell. The variables of the npm and the vitest that run a test are about this project.
 * The certificates that npm needs for its registry belong to the machine.
 */
export function userEnvironment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(npm_|NODE_(?!EXTRA_CA_CERTS)|VITEST)/i.test(name),
  );
  return { ...Object.fromEntries(inherited), NO_COLOR: '1', CI: '1' };
}
