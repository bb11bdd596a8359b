/*
 * Names a build after its commit, in dist/build.json. The name follows the version and a plus sign, as in
 * 0.4.0+1800.g1a2b3c4d: the number of commits up to this one, which orders the packages, and the commit's hash.
 *
 * The number is 0 where the history is missing: in a shallow clone, and without a repository, where ODRADEK_COMMIT may
 * give the hash. `.changed` follows if the sources differ from the commit.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const SOURCES = ['src', 'bin', 'config', 'package.json', 'package-lock.json', 'tsconfig.json'];
const HASH_DIGITS = 8;

/** The name of a build of the project in `root`. */
export function buildNameOf(root, env = process.env) {
  const git = (...args) =>
    execFileSync('git', ['--no-optional-locks', ...args], {
      cwd: root,
      encoding: 'utf8',
      stdio: 'pipe',
    }).trim();
  try {
    // Without this test, git would answer for a repository around the project.
    if (existsSync(join(root, '.git'))) {
      const count =
        git('rev-parse', '--is-shallow-repository') === 'true' ? 0 : git('rev-list', '--count', 'HEAD');
      const changed = git('status', '--porcelain', '--', ...SOURCES) === '' ? '' : '.changed';
      return `${count}.g${git('rev-parse', 'HEAD').slice(0, HASH_DIGITS)}${changed}`;
    }
  } catch {
    // git is not installed, or does not trust the repository's owner.
  }
  const hash = env.ODRADEK_COMMIT ?? '';
  return /^[\da-f]{7,64}$/.test(hash) ? `0.g${hash.slice(0, HASH_DIGITS)}` : '0.unknown';
}

if (relative(process.argv[1] ?? '', fileURLToPath(import.meta.url)) === '') {
  const root = fileURLToPath(new URL('../..', import.meta.url));
  const path = join(root, 'dist', 'build.json');
  // Other processes may be reading the file.
  writeFileSync(`${path}.${process.pid}`, `${JSON.stringify({ build: buildNameOf(root) })}\n`);
  renameSync(`${path}.${process.pid}`, path);
}
