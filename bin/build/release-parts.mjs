/* The tools and the files from which a release is made. Downloads are pinned, and are kept in .tools/release/. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');

const CACHE = join(root, '.tools', 'release');
const NFPM_VERSION = 'v2.49.1';
/** The files that no program reads, and koffi's addon for musl. */
const UNREAD = /\.([cm]?ts|map|h|hh|cc|c)$|(^|\/)(readme|changelog)\.md$|\/musl_\w+\//i;

/** A fault that the maker of the release can correct. Its message says how. */
export class ReleaseError extends Error {}

export const read = path => fs.readFileSync(join(root, path));
export const sha256 = bytes => createHash('sha256').update(bytes).digest('hex');

/** The files below a folder. All paths are relative to `base`. */
export function filesIn(folder, base = root) {
  return fs.readdirSync(join(base, folder), { withFileTypes: true }).flatMap(entry => {
    const name = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesIn(name, base);
    return entry.isFile() ? [name] : [];
  });
}

/** Returns the standard output. */
export function run(file, args, cwd = root, variables = {}) {
  const env = { ...process.env, ...variables };
  return execFileSync(file, args, {
    cwd,
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 2],
    maxBuffer: 2 ** 26,
  });
}

/** The folder that `fill` makes. It gets its name only when it is complete. */
function cached(name, fill) {
  const path = join(CACHE, name);
  if (fs.existsSync(path)) return path;
  fs.mkdirSync(dirname(path), { recursive: true });
  const unfinished = fs.mkdtempSync(`${path}.`);
  try {
    fill(unfinished);
    if (!fs.existsSync(path)) fs.renameSync(unfinished, path);
  } finally {
    fs.rmSync(unfinished, { recursive: true, force: true });
  }
  return path;
}

/** The folder into which {@link fetchNode} puts the binary. */
export const nodeFolder = (version, arch) => join(CACHE, `node-linux-${arch}-${version}`, 'bin');

/** Returns the paths of Node's binary for Linux and of its license. A release takes them through release-node.mjs. */
export function fetchNode(version, arch) {
  const folder = cached(`node-linux-${arch}-${version}`, cwd => {
    const tarball = run('npm', ['pack', '--silent', `node-linux-${arch}@${version}`], cwd).trim();
    // The checks compile the addons of clients against the package's headers.
    run('tar', ['-xzf', tarball, '--strip-components=1'], cwd);
    fs.rmSync(join(cwd, tarball));
  });
  return { binary: join(nodeFolder(version, arch), 'node'), license: join(folder, 'LICENSE') };
}

/** Returns the path of the packager. Building it needs Go. */
export function fetchNfpm() {
  const program = `github.com/goreleaser/nfpm/v2/cmd/nfpm@${NFPM_VERSION}`;
  const folder = cached(`nfpm-${NFPM_VERSION}`, cwd => run('go', ['install', program], cwd, { GOBIN: cwd }));
  return join(folder, 'nfpm');
}

/** The files of package-lock.json's packages for Linux with glibc, without those for development. */
function dependencyFiles(arch) {
  const folder = cached(`packages-${arch}-${sha256(read('package-lock.json')).slice(0, 16)}`, cwd => {
    for (const name of ['package.json', 'package-lock.json']) fs.writeFileSync(join(cwd, name), read(name));
    const platform = ['--os=linux', `--cpu=${arch}`, '--libc=glibc'];
    const flags = ['--omit=dev', '--include=optional', '--ignore-scripts', '--no-audit', '--no-fund'];
    run('npm', ['ci', '--prefix', '.', '--prefer-offline', ...platform, ...flags], cwd);
    requireNativePackages(cwd, arch);
  });
  return filesIn('node_modules', folder).map(name => [name, join(folder, name)]);
}

/** npm leaves out an optional package that it cannot download, and reports success. */
function requireNativePackages(folder, arch) {
  const fits = (values, value) => values?.includes(value) ?? true;
  for (const [path, { dev, os, cpu, libc }] of Object.entries(
    JSON.parse(read('package-lock.json')).packages,
  )) {
    const isNeeded = !dev && fits(os, 'linux') && fits(cpu, arch) && fits(libc, 'glibc');
    if (isNeeded && !fs.existsSync(join(folder, path))) throw new Error(`npm has not installed ${path}`);
  }
}

/** The files that run on Linux with the processor `arch`, as pairs of a path in the installation and its contents. */
export function programFiles(arch) {
  const own = [
    ...[
      'package.json',
      'LICENSE',
      'bin/load-program.mjs',
      'config/packages/notices.txt',
      'dist/build.json',
      'dist/common/runtime/node/platform/tuning.js',
      'dist/programs/tools/odradek.js',
    ],
    ...filesIn('dist/bundle').filter(name => name.endsWith('.cjs')),
    ...filesIn('dist/programs/console/page'),
    ...filesIn('config').filter(name => !/^config\/(docker|helm|logrotate|packages)\//.test(name)),
    ...[`linux-${arch}.node`, 'licenses.txt'].map(name => `src/native/build/${name}`),
  ];
  return [...own.map(name => [name, join(root, name)]), ...dependencyFiles(arch)]
    .filter(([name]) => !UNREAD.test(name))
    .sort()
    .map(([name, path]) => [name, fs.readFileSync(path)]);
}
