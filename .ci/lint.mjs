import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { NODE_OF_PACKAGES } from '../bin/build/release-node.mjs';
import { nodeFolder } from '../bin/build/release-parts.mjs';
import { root } from './command.mjs';

const LINTERS = join(root, '.tools', 'linters');

/**
 * Lints all code: TypeScript and JavaScript by `npm run lint`, then the shell scripts and the Python, Go, C and Java
 * programs of the tests and the examples. The versions of the linters are in `linters/`.
 *
 * @param {import('./steps.mjs').Run} run
 */
export async function lint(run) {
  await run('npm', ['run', 'lint']);

  const python = join(LINTERS, 'python');
  await run('python3', ['-m', 'venv', python]);
  const requirements = ['-r', '.ci/linters/requirements.txt'];
  await run(join(python, 'bin/pip'), ['install', '-q', '--disable-pip-version-check', ...requirements]);
  const scripts = ['.ci', 'bin', 'config/packages', 'docs'].flatMap(folder => filesIn(folder, '.sh'));
  await run(join(python, 'bin/shellcheck'), ['.ci/run', ...scripts]);
  await run(join(python, 'bin/ruff'), [
    'check',
    '--no-cache',
    '--select',
    'E4,E9,F',
    ...filesIn('test', '.py'),
    ...filesIn('docs', '.py'),
  ]);

  // gofmt names the files that it would change, and exits with 0 all the same.
  await run('sh', ['-c', 'files=$(gofmt -e -l test docs) && echo "$files" && test -z "$files"']);

  await lintC(run);

  const jars = join(LINTERS, 'java');
  await run('mvn', [
    '-q',
    '-B',
    '-f',
    '.ci/linters/pom.xml',
    `-DoutputDirectory=${jars}`,
    'dependency:copy-dependencies',
  ]);
  const checkstyle = [
    '-cp',
    `${jars}/*`,
    'com.puppycrawl.tools.checkstyle.Main',
    '-c',
    '.ci/linters/checkstyle.xml',
  ];
  await run('java', [...checkstyle, ...filesIn('test', '.java'), ...filesIn('docs', '.java')]);
}

/** The compiler is the linter. Unpacking the headers from Debian's packages is quicker than installing them. */
async function lintC(run) {
  const cwd = join(LINTERS, 'c');
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  const packages = readFileSync(join(root, 'test/bench/floor/packages.txt'), 'utf8').trim().split('\n');
  const download = () => run('apt-get', ['download', '-qq', ...packages], { cwd });
  // The download fails if the lists of packages are missing or old.
  await download().catch(() => run('apt-get', ['update', '-qq']).then(download));
  for (const file of readdirSync(cwd)) await run('dpkg-deb', ['-x', file, '.'], { cwd });
  const flags = [
    '-std=gnu23',
    '-Wall',
    '-Wextra',
    '-Werror',
    '-fsyntax-only',
    '-isystem',
    join(cwd, 'usr/include'),
  ];
  const nodeHeaders = [
    '-isystem',
    join(nodeFolder(NODE_OF_PACKAGES.version, process.arch), '../include/node'),
  ];
  await run('gcc', [
    ...flags,
    ...nodeHeaders,
    ...filesIn('test', '.c'),
    'src/native/addon.c',
    'src/native/batch-check.c',
    'src/native/crc32c.c',
    'src/native/xxhash32.c',
  ]);
}

function filesIn(folder, extension) {
  return readdirSync(join(root, folder), { recursive: true })
    .filter(name => name.endsWith(extension))
    .map(name => `${folder}/${name}`);
}
