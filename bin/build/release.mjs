/*
 * `npm run release [-- [OPTIONS] DIRECTORY]` writes the files of a release to release/: the tarball, with the addon for
 * every platform; an executable for Linux on this machine's processor; a .deb and an .rpm for x64 and for arm64; and
 * SHA256SUMS. The executable is Node with executable-main.cjs and the program in it.
 *
 *   --host             builds only for this machine's processor, and only its addon
 *   --node ARCHIVE     takes Node from an official archive, which has its SHASUMS256.txt beside it, and not from npm;
 *                      once for each processor of the packages, and once for the executable
 *   --only KIND,...    makes only these of tarball, executable, deb and rpm
 *   --version VERSION  gives the .deb and the .rpm another version, to try an upgrade
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { heapFlags } from '../../src/common/runtime/node/platform/tuning.ts';
import { ensureBuilt } from './ensure-built.mjs';
import { installedFiles } from './installed-files.mjs';
import { buildLinuxPackages } from './linux-packages.mjs';
import { NODE_OF_PACKAGES, releaseNode } from './release-node.mjs';
import { ReleaseError, read, root, run, sha256 } from './release-parts.mjs';

const KINDS = ['tarball', 'executable', 'deb', 'rpm'];

function fail(message) {
  process.stderr.write(`odradek: ${message}\n`);
  process.exit(1);
}

/** Returns the name of the tarball. */
function pack(output) {
  const [{ filename }] = Object.values(
    JSON.parse(run('npm', ['pack', '--json', '--pack-destination', output])),
  );
  return filename;
}

/** Returns the name of the executable. */
function buildExecutable(output, version, node) {
  const name = `odradek-${version}-linux-${process.arch}`;
  const files = installedFiles(process.arch, version, node);
  const contents = gzipSync(Buffer.concat(files.map(([, bytes]) => bytes)));
  const sizes = files.map(([path, bytes]) => [path, bytes.length]);
  const folder = `${version}-${sha256(sha256(contents) + JSON.stringify(sizes)).slice(0, 16)}`;
  const work = mkdtempSync(join(tmpdir(), 'odradek-release-'));
  const parts = {
    files: contents,
    index: JSON.stringify({ folder, files: sizes }),
    'main.cjs': read('bin/build/executable-main.cjs'),
    'sea.json': JSON.stringify({
      main: 'main.cjs',
      output: join(output, name),
      assets: { files: 'files', index: 'index' },
      // The executable takes no flags for Node.
      execArgv: ['--disable-sigusr1', ...heapFlags(1, '')],
      disableExperimentalSEAWarning: true,
    }),
  };
  try {
    for (const [part, bytes] of Object.entries(parts)) writeFileSync(join(work, part), bytes);
    writeFileSync(join(work, 'node'), node.binary, { mode: 0o755 });
    run(join(work, 'node'), ['--build-sea', 'sea.json'], work);
  } finally {
    rmSync(work, { recursive: true });
  }
  return name;
}

process.on('uncaughtException', error => fail(error instanceof ReleaseError ? error.message : error.stack));
if (process.platform !== 'linux') fail("a release is made on Linux. 'npm pack' makes the tarball alone.");
const { values, positionals } = parseArgs({
  options: {
    host: { type: 'boolean' },
    node: { type: 'string', multiple: true, default: [] },
    only: { type: 'string' },
    version: { type: 'string' },
  },
  allowPositionals: true,
});
const kinds = values.only?.split(',') ?? KINDS;
if (!kinds.every(kind => KINDS.includes(kind))) fail(`--only takes a list of ${KINDS.join(', ')}.`);
const formats = kinds.filter(kind => kind === 'deb' || kind === 'rpm');
if (
  values.version !== undefined &&
  (formats.length < kinds.length || !/^\d+\.\d+\.\d+$/.test(values.version))
)
  fail('--version takes three numbers, as in 1.2.3, and needs --only with deb, rpm or both.');
const { version = JSON.parse(read('package.json')).version } = values;
const processors = values.host ? [process.arch] : ['x64', 'arm64'];
const nodeOfExecutable =
  kinds.includes('executable') && releaseNode(NODE_OF_PACKAGES, process.arch, values.node);
const targets = (formats.length > 0 ? processors : []).map(arch => ({
  arch,
  node: releaseNode(NODE_OF_PACKAGES, arch, values.node),
}));

ensureBuilt({ rename: true });
const addons =
  kinds.includes('tarball') && !values.host ? ['--all'] : processors.map(arch => `linux-${arch}`);
run(process.execPath, ['bin/build/install-codecs.mjs', ...addons]);
const output = resolve(positionals[0] ?? join(root, 'release'));
mkdirSync(output, { recursive: true });
const names = kinds.includes('tarball') ? [pack(output)] : [];
if (nodeOfExecutable) names.push(buildExecutable(output, version, nodeOfExecutable));
for (const { arch, node } of targets)
  names.push(...buildLinuxPackages({ output, version, arch, formats, node }));
const sums = names.map(name => `${sha256(readFileSync(join(output, name)))}  ${name}\n`).join('');
writeFileSync(join(output, 'SHA256SUMS'), sums);
process.stdout.write(`In ${output}:\n${sums}`);
