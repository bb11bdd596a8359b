import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { builtFile } from '../../support/checkout/built-program.ts';

const LOADER = join(projectRoot, 'bin/load-program.mjs');

let root: string;
/** A program of two files. */
let program: string;
/** The user's directory for caches. */
let home: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-load-'));
  program = join(root, 'program');
  home = join(root, 'home');
  mkdirSync(program, { mode: 0o755 });
  writeFileSync(
    join(program, 'main.cjs'),
    "exports.done = Promise.resolve(require('./part.cjs').speak());\n",
  );
  writePart('one');
  // Notes each file that is compiled, and whether V8 took its code from the cache.
  writeFileSync(
    join(root, 'notes.cjs'),
    `const vm = require('node:vm');
const { Script } = vm;
vm.Script = class extends Script {
  constructor(code, options) {
    super(code, options);
    const isCached = options.cachedData !== undefined && !this.cachedDataRejected;
    process.stderr.write(options.filename + (isCached ? ' cached' : ' compiled') + '\\n');
  }
};\n`,
  );
});

afterEach(() => {
  rmSync(root, { recursive: true });
});

function writePart(word: string): void {
  writeFileSync(join(program, 'part.cjs'), `exports.speak = () => console.log('${word}');\n`);
}

async function run(command = 'speak', exitCode = 0): Promise<{ output: string; files: string[] }> {
  const code = `process.exitCode = ${exitCode};
import(${JSON.stringify(LOADER)}).then(({ loadProgram }) =>
  loadProgram(${JSON.stringify(program)}, 'main.cjs', ${JSON.stringify(command)}));`;
  const { stdout, stderr } = await runCommand(
    process.execPath,
    ['--require', join(root, 'notes.cjs'), '-e', code],
    {
      env: { ...process.env, XDG_CACHE_HOME: home },
      timeoutMs: 60_000,
      allowedExitCodes: [exitCode],
    },
  );
  return {
    output: stdout.trim(),
    files: stderr
      .trim()
      .split('\n')
      .map(line => basename(line)),
  };
}

function caches(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).filter(name => name.includes('.cache')) : [];
}

const COMPILED = { output: 'one', files: ['main.cjs compiled', 'part.cjs compiled'] };
const CACHED = { output: 'one', files: ['main.cjs cached', 'part.cjs cached'] };

test('a command runs with the code that its last run has compiled', async () => {
  expect(await run()).toEqual(COMPILED);
  expect(await run()).toEqual(CACHED);
  expect(caches(program)).toHaveLength(1);
  expect(existsSync(home)).toBe(false);
  // Other commands need other functions.
  expect(await run('listen')).toEqual(COMPILED);
  expect(await run()).toEqual(CACHED);
});

test("the command runs without V8's fast API calls, which can abort the process", async () => {
  const tag = "require('node:v8').cachedDataVersionTag()";
  const probe = join(root, 'probe.cjs');
  writeFileSync(probe, `process.on('exit', () => require('node:fs').writeSync(2, String(${tag})));\n`);
  const tagWith = async (...flags: string[]) =>
    (await runCommand(process.execPath, [...flags, '--print', `String(${tag})`])).stdout.trim();
  const command = ['--require', probe, builtFile('programs/tools/odradek.js'), '--version'];
  const { stderr: output } = await runCommand(process.execPath, command);
  expect(output).toBe(await tagWith('--no-turbo-fast-api-calls'));
  expect(output).not.toBe(await tagWith());
});

test('code from the cache imports modules as new code does', async () => {
  writeFileSync(
    join(program, 'part.cjs'),
    "exports.speak = async () => console.log((await importModule('node:path')).posix.sep);\n",
  );
  expect((await run()).output).toBe('/');
  expect(await run()).toEqual({ output: '/', files: ['main.cjs cached', 'part.cjs cached'] });
  // The build has replaced all others, which would fail.
  const files = builtFile('bundle');
  const sources = readdirSync(files).filter(name => name.endsWith('.cjs'));
  expect(sources).toContain('odradek.cjs');
  expect(
    sources.filter(name =>
      /(?<!importModule : \(?id\)? => )\bimport\(/.test(readFileSync(join(files, name), 'utf8')),
    ),
  ).toEqual([]);
});

test('code of a file that has changed since is not used, even if its length is the same', async () => {
  await run();
  writePart('two');
  expect(await run()).toEqual({ output: 'two', files: ['main.cjs cached', 'part.cjs compiled'] });
  expect(await run()).toEqual({ output: 'two', files: ['main.cjs cached', 'part.cjs cached'] });
});

test('a corrupt cache is not used, and replaced', async () => {
  await run();
  const path = join(program, caches(program)[0]!);
  for (const corrupt of ['', 'short', 'x'.repeat(statSync(path).size)]) {
    writeFileSync(path, corrupt);
    expect(await run()).toEqual(COMPILED);
    expect(await run()).toEqual(CACHED);
  }
});

test('a command that fails leaves no cache: it has hardly run', async () => {
  await run('speak', 1);
  expect(caches(program)).toEqual([]);
});

test('where others could write a cache, none is read or written: it is in the directory of the user', async () => {
  await run();
  chmodSync(program, 0o777);
  expect(await run()).toEqual(COMPILED);
  expect(await run()).toEqual(CACHED);
  expect(caches(join(home, 'odradek'))).toHaveLength(1);
  expect(statSync(join(home, 'odradek')).mode & 0o777).toBe(0o700);

  chmodSync(join(home, 'odradek'), 0o777);
  expect(await run()).toEqual(COMPILED);
  expect(await run()).toEqual(COMPILED);
});

/** Each spoils the cache `file` in `directory`, or the directory. Only root can give a file away. */
const UNTRUSTED: Record<string, (directory: string, file: string) => void> = {
  'in a directory that a group can write': directory => chmodSync(directory, 0o775),
  'that a group can write': (_, file) => chmodSync(file, 0o664),
  'that is a link': (_, file) => {
    renameSync(file, join(root, 'elsewhere'));
    symlinkSync(join(root, 'elsewhere'), file);
  },
  ...(process.geteuid?.() === 0 && {
    'of another user': (_, file) => chownSync(file, 4711, 4711),
    'in a directory of another user': directory => chownSync(directory, 4711, 4711),
  }),
};

test.each(Object.keys(UNTRUSTED))('a cache %s is not used', async kind => {
  await run();
  UNTRUSTED[kind]!(program, join(program, caches(program)[0]!));
  expect(await run()).toEqual(COMPILED);
  expect(await run()).toEqual(CACHED);
});

test('a directory for caches that is a link is neither read nor written', async () => {
  chmodSync(program, 0o777);
  await run();
  renameSync(join(home, 'odradek'), join(root, 'elsewhere'));
  symlinkSync(join(root, 'elsewhere'), join(home, 'odradek'));
  expect(await run()).toEqual(COMPILED);
  await run('listen');
  expect(caches(join(root, 'elsewhere'))).toHaveLength(1);
});

test.each([0o755, 0o777])(
  'a named pipe in place of a cache does not hold up the start (mode %i)',
  async mode => {
    await run();
    const path = join(program, caches(program)[0]!);
    rmSync(path);
    await runCommand('mkfifo', [path], { timeoutMs: 60_000 });
    chmodSync(program, mode);
    expect(await run()).toEqual(COMPILED);
  },
);

test('a cache that is written under a generous umask is used', async () => {
  writeFileSync(join(program, 'part.cjs'), "exports.speak = () => (process.umask(0), console.log('one'));\n");
  await run();
  expect(statSync(join(program, caches(program)[0]!)).mode & 0o777).toBe(0o644);
  expect(await run()).toEqual(CACHED);
});

test('without any place for a cache a program runs as well', async () => {
  chmodSync(program, 0o777);
  writeFileSync(home, 'a file, where a directory would be');
  expect(await run()).toEqual(COMPILED);
  expect(await run()).toEqual(COMPILED);
});
