#!/usr/bin/env node
/*
 * Makes the project ready to run: installs its packages if they are missing or differ from package-lock.json, and
 * builds dist/ and the addon if they are missing or older than the sources. Needs nothing but Node and npm: without a C
 * compiler it leaves the addon out. `--dev` also installs the packages for tests. `--no-install` builds if TypeScript is
 * there, and otherwise leaves that to the first command.
 * `--no-build` only installs. `--rename` names an up-to-date build after the present commit, which may be a later one.
 */
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

// An `import` of a built-in module loads all of its exports, which would delay every command.
const require = createRequire(import.meta.url);
// biome-ignore-start lint/style/useNodejsImportProtocol: Node 12 must reach the check of its version.
const {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} = require('fs');
// biome-ignore-end lint/style/useNodejsImportProtocol: see above.

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');
const dist = join(root, 'dist');
/** The folder of the compiled addon, which is no source. */
const addons = `${join(root, 'src')}/native/build`;
const compilerDirectory = join(root, 'node_modules', 'typescript');
/** Written after a build without errors. */
const stamp = join(dist, '.built');

/** Holds the id of the process that installs or builds: nodes of a cluster may be started at once. */
const lock = join(root, '.building');
/** An older lock is of a killed build, whose process id may belong to another program by now. */
const BUILD_MS_MAX = 15 * 60_000;

/** The directory with the package's declarations for TypeScript programs that `require` it. */
const commonjs = join(dist, 'commonjs');

/** @param {{ dev?: boolean, install?: boolean, build?: boolean, rename?: boolean }} [options] */
export function ensureBuilt({ dev = false, install = true, build = true, rename = false } = {}) {
  const refusal = require('../node-version.cjs').unsupportedNode();
  if (refusal !== undefined) {
    say(refusal);
    process.exit(1);
  }
  const source = join(root, 'src');
  // An installed package brings dist/. Of src/ it has only the addon.
  const canBuild = ['src', 'tsconfig.json', 'package-lock.json'].every(name => existsSync(join(root, name)));
  if (!canBuild) return;
  if ((build && !isBuilt(source)) || (install && !isInstalled(dev)))
    exclusively(() => installAndBuild(source, dev, install));
  if (rename && isBuilt(source)) nameBuild();
}

function installAndBuild(source, dev, install) {
  if (install && !isInstalled(dev || !isBuilt(source))) {
    say('installing packages');
    // On Windows npm is a batch file, which only a shell can run.
    run('npm ci --no-fund --no-audit', [], { shell: true });
  }
  // `npm ci` has built dist/, unless scripts are turned off.
  if (isBuilt(source) || !(install || existsSync(compilerDirectory))) return;
  say('building');
  run(process.execPath, [compiler(), '-p', root]);
  removeLeftovers(source, dist);
  run(process.execPath, [join(root, 'bin', 'build', 'bundle.mjs')]);
  finishDeclarations(join('cluster', 'create-cluster.d.ts'));
  writeFileSync(join(commonjs, 'package.json'), '{ "type": "commonjs" }\n');
  run(process.execPath, [join(root, 'bin', 'build', 'install-codecs.mjs'), '--if-possible']);
  nameBuild();
  writeFileSync(stamp, '');
}

/** Not an import, which every command would pay for. */
function nameBuild() {
  run(process.execPath, [join(root, 'bin', 'build', 'build-name.mjs')]);
}

/** Calls `action` while holding the build lock. `npm ci`, which `action` may run, calls this program again. */
function exclusively(action) {
  if (process.env.ODRADEK_BUILDING !== undefined) return action();
  process.env.ODRADEK_BUILDING = '1';
  while (!takeLock()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  const release = () => rmSync(lock, { force: true });
  process.once('exit', release);
  try {
    action();
  } finally {
    process.off('exit', release);
    release();
    delete process.env.ODRADEK_BUILDING;
  }
}

function takeLock() {
  try {
    writeFileSync(lock, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    // If the directory is not writable, the build itself reports the error.
    if (error.code !== 'EEXIST') return true;
  }
  try {
    if (Date.now() - statSync(lock).mtimeMs > BUILD_MS_MAX) rmSync(lock);
    else process.kill(Number(readFileSync(lock, 'utf8')), 0);
  } catch (error) {
    // The process was killed, or has just finished.
    if (error.code !== 'EPERM') rmSync(lock, { force: true });
  }
  return false;
}

/**
 * Whether node_modules matches package-lock.json, according to npm's record there.
 * Packages for other platforms are missing.
 */
function isInstalled(withDev) {
  let installed;
  try {
    installed = JSON.parse(readFileSync(join(root, 'node_modules', '.package-lock.json'), 'utf8')).packages;
  } catch {
    return false;
  }
  const wanted = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;
  return Object.entries(wanted).every(([path, { version, optional, dev, devOptional, link }]) => {
    if (path === '' || optional || devOptional || link || (dev && !withDev)) return true;
    return path in installed && installed[path].version === version;
  });
}

function isBuilt(source) {
  const built = statSync(stamp, { throwIfNoEntry: false });
  if (built === undefined) return false;
  const others = ['tsconfig.json', 'bin/build/bundle.mjs'].map(path => statSync(join(root, path)).mtimeMs);
  return Math.max(newest(source), ...others) <= built.mtimeMs;
}

/** When a file under the directory, or one of its directories, was last changed. */
function newest(directory) {
  let latest = statSync(directory).mtimeMs;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    // Avoid `join`: it would take as long as the stat, and every command waits for this loop.
    const path = `${directory}/${entry.name}`;
    if (path === addons) continue;
    latest = Math.max(latest, entry.isDirectory() ? newest(path) : statSync(path).mtimeMs);
  }
  return latest;
}

/** Removes built files that no longer have a source. */
function removeLeftovers(source, built) {
  for (const entry of readdirSync(built, { withFileTypes: true })) {
    const path = join(built, entry.name);
    if (entry.isDirectory()) {
      if (existsSync(join(source, entry.name))) removeLeftovers(join(source, entry.name), path);
      else rmSync(path, { recursive: true });
      continue;
    }
    const name = entry.name.replace(/(?:\.d)?\.(c?)[jt]s(?:\.map)?$/, '.$1ts');
    if (name !== entry.name && !existsSync(join(source, name))) rmSync(path);
  }
}

/**
 * Makes the declarations in `file` and in all that it imports readable for users of the package. The compiler leaves
 * imports of `.ts` files in them, which older compilers do not find. And a program that `require`s the package may not
 * use the declarations of an ES module: it gets a copy below {@link commonjs}.
 */
function finishDeclarations(file, finished = new Set()) {
  if (finished.has(file)) return;
  finished.add(file);
  const path = join(dist, file);
  const text = readFileSync(path, 'utf8').replace(/((?:from |import\()'\.[^']*)\.ts'/g, "$1.js'");
  writeFileSync(path, text);
  mkdirSync(dirname(join(commonjs, file)), { recursive: true });
  copyFileSync(path, join(commonjs, file));
  for (const [, imported] of text.matchAll(/(?:from |import\()'(\.[^']*)\.js'/g)) {
    finishDeclarations(join(dirname(file), `${imported}.d.ts`), finished);
  }
}

function compiler() {
  const { bin } = JSON.parse(readFileSync(join(compilerDirectory, 'package.json'), 'utf8'));
  return join(compilerDirectory, bin.tsc);
}

function run(command, args, options) {
  const { spawnSync } = require('node:child_process');
  // Send their output to stderr: it is not the output of the command that the user ran.
  const { status, error } = spawnSync(command, args, { cwd: root, stdio: ['ignore', 2, 2], ...options });
  if (status === 0) return;
  say(`'${[command, ...args].join(' ')}' failed${error === undefined ? '' : `: ${error.message}`}`);
  process.exit(1);
}

function say(line) {
  process.stderr.write(`odradek: ${line}\n`);
}

if (process.argv[1] !== undefined && relative(process.argv[1], fileURLToPath(import.meta.url)) === '') {
  const has = flag => process.argv.includes(flag);
  ensureBuilt({
    dev: has('--dev'),
    install: !has('--no-install'),
    build: !has('--no-build'),
    rename: has('--rename'),
  });
}
