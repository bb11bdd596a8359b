/*
 * `npm run codecs` compiles the addons of config/codecs/, which make lz4, zstd and checksums faster. They are not
 * dependencies of the package, because that takes a minute. Does nothing if all load and were built from today's
 * sources. Fails if one does not load afterwards.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('../config/codecs', import.meta.url));

const ADDONS = {
  lz4: 'lz4',
  'zstd-napi': 'zstd-napi/binding',
  crc32c: './build/Release/crc32c.node',
  xxhash32: './build/Release/xxhash32.node',
};

/** With them zstd checks the end of each stream of literals, which saves the slower check in zstd-literals.ts. */
const CPPFLAGS = '-DHUF_DISABLE_FAST_DECODE -DHUF_FORCE_DECOMPRESS_X1';

/** Holds the digest of what the addons were built from. */
const stamp = join(folder, 'node_modules', '.built');
const sources = ['package-lock.json', 'binding.gyp', 'crc32c.c', 'xxhash32.c'];
const digest = sources
  .reduce(
    (hash, name) => hash.update(readFileSync(join(folder, name))),
    createHash('sha256').update(CPPFLAGS),
  )
  .digest('hex');

/** Asks a new process, because this one would remember a failure. */
function missing() {
  return Object.keys(ADDONS).filter(
    name =>
      spawnSync(process.execPath, ['--eval', `require('${ADDONS[name]}')`], { cwd: folder }).status !== 0,
  );
}

if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== digest || missing().length > 0) {
  process.stderr.write('odradek: installing the compiled codecs, which can take a minute\n');
  const flags = ['--global=false', '--include=optional', '--ignore-scripts=false', '--no-fund', '--no-audit'];
  const npm = process.platform === 'win32' ? 'npm.cmd' : 'npm';
  // Compile zstd-napi on all cores. By default it downloads its binary from outside the registry.
  const env = { JOBS: 'max', ...process.env, npm_config_build_from_source: 'zstd-napi' };
  env.CPPFLAGS = `${env.CPPFLAGS ?? ''} ${CPPFLAGS}`;
  const { status } = spawnSync(npm, ['ci', '--prefix', folder, ...flags], {
    cwd: folder,
    env,
    stdio: ['ignore', 2, 2],
  });
  const failed = missing();
  if (failed.length > 0) {
    process.stderr.write(`odradek: could not install ${failed.join(' and ')}. Brokers work without, with more CPU time.
Install Python 3, make and a C++ compiler, and run this again as the owner of ${folder}.\n`);
    process.exitCode = 1;
  } else if (status === 0) writeFileSync(stamp, digest);
  else process.exitCode = 1;
}
