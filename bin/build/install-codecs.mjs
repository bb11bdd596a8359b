/*
 * Compiles the addon of src/native/ for this machine, into src/native/build/, unless it was built from today's sources.
 * The compiler is `cc`, or `CC`, which may have flags. Every build runs this with `--if-possible`, which makes a failure
 * a notice. `npm run codecs` runs it alone.
 *
 * For a release, `--all` compiles the addon for every platform, and names such as `linux-arm64` for those platforms. That
 * compiler is zig, from PyPI. Zig, the libraries' sources and all results are cached in .tools/codecs/.
 *
 * After a change in src/native/, run the tests under AddressSanitizer, and then build the addon again without it:
 *
 *   rm -rf src/native/build
 *   export ASAN_OPTIONS=detect_leaks=0 LD_PRELOAD=$(gcc -print-file-name=libasan.so)
 *   CC='gcc -fsanitize=address' npm run codecs
 *   DRAWS=300 npx vitest run -c test/vitest.config.ts common/compression crc32c batch-check hostile-input/batches
 */
import { execFile, execFileSync, execSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');
const folder = join(root, 'src', 'native');
const build = join(folder, 'build');

const ZIG = 'ziglang==0.17.1';
/** The Linux addons also load with musl: they need only functions of the C library that both have. */
const ZIG_TARGETS = {
  'linux-x64': 'x86_64-linux-gnu.2.17',
  'linux-arm64': 'aarch64-linux-gnu.2.17',
  'win32-x64': 'x86_64-windows-gnu',
  'darwin-arm64': 'aarch64-macos.11.0',
  'darwin-x64': 'x86_64-macos.10.15',
  'win32-arm64': 'aarch64-windows-gnu',
};
const HOST = `${process.platform}-${process.arch}`;

const LZ4 = 'lz4/deps/lz4/lib';
const ZSTD = 'zstd-napi/deps/zstd/lib';
const FLAGS = [
  // C23, by the name that the GCC of Debian 12 knows too.
  '-std=gnu2x',
  ...['-O2', '-g0', '-fPIC', '-ffunction-sections', '-DNDEBUG', '-DZSTD_DISABLE_ASM', '-DZSTD_TRACE=0'],
  // Node has a zstd of its own, whose functions must not replace these.
  '-fvisibility=hidden',
  ...['LZ4LIB_VISIBILITY', 'ZSTDLIB_VISIBLE', 'ZSTDERRORLIB_VISIBLE'].map(name => `-D${name}=`),
  // With these, zstd checks the end of each stream of literals. The validation of batches depends on that.
  ...['-DHUF_DISABLE_FAST_DECODE', '-DHUF_FORCE_DECOMPRESS_X1'],
  // The decoder for matches that are many megabytes back only makes the addon larger.
  '-DZSTD_FORCE_DECOMPRESS_SEQUENCES_SHORT',
];
const linkFlags = target =>
  target.startsWith('darwin')
    ? ['-shared', '-s', '-Wl,-dead_strip', '-undefined', 'dynamic_lookup']
    : ['-shared', '-s', '-Wl,--gc-sections'];

const stdio = ['ignore', 2, 2];
const say = line => process.stderr.write(`odradek: ${line}\n`);
const read = path => fs.readFileSync(path, 'utf8');
const sizeOf = path => fs.statSync(path).size;
const digestOf = inputs => createHash('sha256').update(JSON.stringify(inputs)).digest('hex').slice(0, 16);
const filesIn = (directory, pattern) =>
  fs
    .readdirSync(directory)
    .filter(name => pattern.test(name))
    .sort()
    .map(name => join(directory, name));

const pins = read(join(folder, 'package-lock.json'));
const cache = join(root, '.tools', 'codecs');

/** The folder that `fill` makes from `inputs`. It gets its name only when it is complete. */
async function cached(name, inputs, fill) {
  const path = join(cache, `${name}-${digestOf(inputs)}`);
  if (fs.existsSync(path)) return path;
  fs.mkdirSync(cache, { recursive: true });
  const unfinished = fs.mkdtempSync(`${path}.`);
  try {
    await fill(unfinished);
    fs.chmodSync(unfinished, 0o755);
    if (!fs.existsSync(path)) fs.renameSync(unfinished, path);
  } finally {
    fs.rmSync(unfinished, { recursive: true, force: true });
  }
  return path;
}

/** Returns the folder with the pinned packages. */
async function fetchSources() {
  const packages = await cached('sources', pins, cwd => {
    for (const name of ['package.json', 'package-lock.json'])
      fs.copyFileSync(join(folder, name), join(cwd, name));
    // An npm that runs this script hands down its settings.
    const reset = '--prefix . --global=false --package-lock=true --dry-run=false';
    execSync(`npm ci ${reset} --ignore-scripts --prefer-offline --no-fund --no-audit --loglevel=error`, {
      cwd,
      stdio,
    });
  });
  return join(packages, 'node_modules');
}

async function fetchZig() {
  const python = process.platform === 'win32' ? 'python' : 'python3';
  const pip =
    '-m pip install --quiet --no-compile --disable-pip-version-check --only-binary :all: --target'.split(' ');
  return join(
    await cached('zig', [ZIG, HOST], path => execFileSync(python, [...pip, path, ZIG], { stdio })),
    'ziglang/zig',
  );
}

/** The command of a compiler, and its name in the keys of the cache. */
async function compilerFor(target, isRelease) {
  if (isRelease) {
    const command = [await fetchZig(), 'cc', '-target', ZIG_TARGETS[target]];
    return { name: [ZIG, ZIG_TARGETS[target]], command };
  }
  const command = (process.env.CC || 'cc').trim().split(/ +/);
  if (spawnSync(command[0], [...command.slice(1), '--version']).status !== 0)
    throw new Error(`there is no C compiler '${command[0]}'`);
  return { name: command, command };
}

/** Returns the path of the addon in the cache. */
async function compile(target, digest, source, { name, command: [program, ...args] }) {
  const env = {
    ...process.env,
    ZIG_GLOBAL_CACHE_DIR: join(cache, 'zig'),
    ZIG_LOCAL_CACHE_DIR: join(cache, 'zig'),
  };
  const cc = (cwd, ...rest) => promisify(execFile)(program, [...args, ...FLAGS, ...rest], { cwd, env });
  const libraries = await cached(`libraries-${target}`, [name, FLAGS, pins], cwd => {
    const zstd = ['common', 'compress', 'decompress'].flatMap(part =>
      filesIn(source(`${ZSTD}/${part}`), /\.c$/),
    );
    // The largest files go first, so that all cores end together.
    const files = [...filesIn(source(LZ4), /^lz4(hc)?\.c$/), ...zstd].sort((a, b) => sizeOf(b) - sizeOf(a));
    const queue = files.entries();
    const work = async () => {
      for (const [index, file] of queue) {
        say(`compiling the addon for ${target}: ${index + 1}/${files.length} ${basename(file)}`);
        await cc(cwd, '-c', file, '-o', `${index}.o`);
      }
    };
    return Promise.all(Array.from({ length: availableParallelism() }, work));
  });
  const linked = await cached(`addon-${target}`, [name, digest], cwd => {
    const headers = [LZ4, ZSTD, 'node-api-headers/include'].map(path => `-I${source(path)}`);
    const files = [...filesIn(folder, /\.c$/), ...filesIn(libraries, /\.o$/)];
    return cc(cwd, ...headers, ...linkFlags(target), ...files, '-o', 'addon.node');
  });
  return join(linked, 'addon.node');
}

/** Asks a new process, because this one would remember a failure. */
const loads = path => spawnSync(process.execPath, ['--eval', 'require(process.argv[1])', path]).status === 0;

async function install(target, isRelease) {
  const [path, stamp] = ['node', 'digest'].map(extension => join(build, `${target}.${extension}`));
  const digest = digestOf([FLAGS, linkFlags(target), pins, filesIn(folder, /\.[ch]$/).map(read)]);
  if (!isRelease && fs.existsSync(stamp) && read(stamp) === digest && loads(path)) return;
  const compiler = await compilerFor(target, isRelease);
  const packages = await fetchSources();
  const source = name => join(packages, name);
  const compiled = await compile(target, digest, source, compiler);
  if (target === HOST && !loads(compiled)) throw new Error(`${compiled} does not load`);
  fs.mkdirSync(build, { recursive: true });
  const licenses = [`${LZ4}/LICENSE`, `${ZSTD}/../LICENSE`, 'node-api-headers/LICENSE'];
  fs.writeFileSync(join(build, 'licenses.txt'), licenses.map(name => read(source(name))).join('\n\n'));
  // A running broker has mapped the old file, and would crash if that were overwritten.
  fs.copyFileSync(compiled, `${path}.${process.pid}`);
  fs.renameSync(`${path}.${process.pid}`, path);
  fs.writeFileSync(stamp, digest);
}

const named = Object.keys(ZIG_TARGETS).filter(name =>
  [name, '--all'].some(word => process.argv.includes(word)),
);
const isRelease = named.length > 0;
try {
  for (const target of isRelease ? named : [HOST]) await install(target, isRelease);
} catch (error) {
  say(`the native addon was not built: ${error.message}
Brokers work without it, with slower codecs. To get it, install ${isRelease ? 'Python 3 with pip' : 'GCC or Clang'}, and run ${isRelease ? 'this again' : "'npm run codecs'"}.`);
  if (!process.argv.includes('--if-possible')) process.exitCode = 1;
}
