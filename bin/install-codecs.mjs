/*
 * `npm run codecs` compiles the addons of config/codecs/, which make lz4, zstd and checksums faster. They are not
 * dependencies of the package, because that takes a minute. Does nothing if all load, and fails if one does not load
 * afterwards.
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('../config/codecs', import.meta.url));

const ADDONS = {
  lz4: 'lz4',
  'zstd-napi': 'zstd-napi/binding',
  crc32c: './build/Release/crc32c.node',
  xxhash32: './build/Release/xxhash32.node',
};

/** Asks a new process, because this one would remember a failure. */
function missing() {
  return Object.keys(ADDONS).filter(
    name =>
      spawnSync(process.execPath, ['--eval', `require('${ADDONS[name]}')`], { cwd: folder }).status !== 0,
  );
}

if (missing().length > 0) {
  process.stderr.write('odradek: installing the compiled codecs, which can take a minute\n');
  const flags = ['--global=false', '--include=optional', '--ignore-scripts=false', '--no-fund', '--no-audit'];
  const npm = process.platform === 'win32' ? 'npm.cmd' : 'npm';
  // Compile zstd-napi on all cores. By default it downloads its binary from outside the registry.
  const env = { JOBS: 'max', ...process.env, npm_config_build_from_source: 'zstd-napi' };
  // With these flags zstd checks the end of each stream of literals, which saves the slower check in zstd-literals.ts.
  env.CPPFLAGS = `${env.CPPFLAGS ?? ''} -DHUF_DISABLE_FAST_DECODE -DHUF_FORCE_DECOMPRESS_X1`;
  spawnSync(npm, ['ci', '--prefix', folder, ...flags], { cwd: folder, env, stdio: ['ignore', 2, 2] });
  const failed = missing();
  if (failed.length > 0) {
    process.stderr.write(`odradek: could not install ${failed.join(' and ')}. Brokers work without, with more CPU time.
Install Python 3, make and a C++ compiler, and run this again as the owner of ${folder}.\n`);
    process.exitCode = 1;
  }
}
