/*
 * `npm run release [-- [--host] DIRECTORY]` writes the files of a release to release/: the package's tarball, one
 * executable for Linux on this machine's processor, and SHA256SUMS. The tarball has the addon for every platform; `--host`
 * builds only that of this machine. The executable is Node, from npm, with executable-main.cjs, the package and the
 * dependencies of package-lock.json in it.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { ensureBuilt } from './ensure-built.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** The Node in the executable. `--build-sea` needs 25.5 or later. */
const NODE_VERSION = '26.15.1';
/** As in kafka-server-start.sh. The executable takes no flags for Node. */
const NODE_FLAGS = ['--initial-old-space-size=128', '--max-semi-space-size=8'];

/** The parts of the package that run, and the files that no program reads. */
const RUNS = /^(package\.json|LICENSE|bin\/load-program\.mjs|dist\/.*)$/;
const ADDON = [`linux-${process.arch}.node`, 'licenses.txt'].map(name => `config/codecs/build/${name}`);
const UNREAD = /\.([cm]?ts|map|h|hh|cc|c)$|(^|\/)(readme|changelog)\.md$/i;

const readJson = path => JSON.parse(readFileSync(join(root, path), 'utf8'));
const sha256 = bytes => createHash('sha256').update(bytes).digest('hex');
const run = (file, args, cwd = root) =>
  execFileSync(file, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 2], maxBuffer: 2 ** 26 });

/** Returns the tarball's name and the paths of its files. */
function pack(output) {
  const answer = JSON.parse(run('npm', ['pack', '--json', '--pack-destination', output]));
  const [{ filename, files }] = Object.values(answer);
  return { tarball: filename, packed: files.map(({ path }) => path) };
}

/** Returns the folder of the npm package that has Node's binary. */
function fetchNode() {
  const name = `node-linux-${process.arch}`;
  const folder = join(root, '.tools', 'release-node', NODE_VERSION);
  const marker = join(folder, '.complete');
  if (!existsSync(marker)) {
    mkdirSync(folder, { recursive: true });
    const flags = ['--no-save', '--no-audit', '--no-fund', '--ignore-scripts', '--prefer-offline'];
    run('npm', ['install', '--prefix', folder, ...flags, `${name}@${NODE_VERSION}`]);
    writeFileSync(marker, '');
  }
  return join(folder, 'node_modules', name);
}

/** The files of the installed dependencies, without those for development. */
function dependencyFiles() {
  const filesOf = folder =>
    readdirSync(join(root, folder), { withFileTypes: true }).flatMap(entry => {
      if (entry.isFile()) return [`${folder}/${entry.name}`];
      return entry.isDirectory() && entry.name !== 'node_modules' ? filesOf(`${folder}/${entry.name}`) : [];
    });
  return Object.entries(readJson('package-lock.json').packages)
    .filter(([path, { dev, optional }]) => path !== '' && !dev && (!optional || existsSync(join(root, path))))
    .flatMap(([path]) => filesOf(path));
}

function buildExecutable(path, version, packed) {
  const node = fetchNode();
  const files = [...packed.filter(name => RUNS.test(name)), ...ADDON, ...dependencyFiles()]
    .filter(name => !UNREAD.test(name))
    .sort()
    .map(name => [name, readFileSync(join(root, name))]);
  files.push(['LICENSE-node', readFileSync(join(node, 'LICENSE'))]);
  const contents = gzipSync(Buffer.concat(files.map(([, bytes]) => bytes)));
  const sizes = files.map(([name, bytes]) => [name, bytes.length]);
  const folder = `${version}-${sha256(sha256(contents) + JSON.stringify(sizes)).slice(0, 16)}`;
  const work = mkdtempSync(join(tmpdir(), 'odradek-release-'));
  const parts = {
    files: contents,
    index: JSON.stringify({ folder, files: sizes }),
    'main.cjs': readFileSync(join(root, 'bin', 'executable-main.cjs')),
    'sea.json': JSON.stringify({
      main: 'main.cjs',
      output: path,
      assets: { files: 'files', index: 'index' },
      execArgv: NODE_FLAGS,
      disableExperimentalSEAWarning: true,
    }),
  };
  try {
    for (const [name, bytes] of Object.entries(parts)) writeFileSync(join(work, name), bytes);
    run(join(node, 'bin', 'node'), ['--build-sea', 'sea.json'], work);
  } finally {
    rmSync(work, { recursive: true });
  }
}

if (process.platform !== 'linux') {
  process.stderr.write("odradek: a release is made on Linux. 'npm pack' makes the tarball alone.\n");
  process.exit(1);
}
const { values, positionals } = parseArgs({ options: { host: { type: 'boolean' } }, allowPositionals: true });
ensureBuilt();
run(process.execPath, ['bin/install-codecs.mjs', ...(values.host ? [] : ['--all'])]);
const output = resolve(positionals[0] ?? join(root, 'release'));
mkdirSync(output, { recursive: true });
const { version } = readJson('package.json');
const { tarball, packed } = pack(output);
const executable = `odradek-${version}-linux-${process.arch}`;
buildExecutable(join(output, executable), version, packed);
const sums = [tarball, executable].map(name => `${sha256(readFileSync(join(output, name)))}  ${name}\n`);
writeFileSync(join(output, 'SHA256SUMS'), sums.join(''));
process.stdout.write(`In ${output}:\n${sums.join('')}`);
