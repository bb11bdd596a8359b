/*
 * Runs a program of dist/bundle/ with V8's code cache: functions that V8 compiled in an earlier run are read from a file
 * instead of being compiled again. (`module.enableCompileCache()` keeps only the functions that run while a module
 * loads. With it, the start of a node takes 90 ms more of CPU time.)
 *
 * Each command has its own cache, because a cache takes time in proportion to its size. A cache is written when the
 * command has ended without an error or the server has been running for a moment, and again when a file was missing in
 * it. Its name has V8's version tag, which stands for the version, the flags and the processor. It is kept beside the
 * program; if that directory cannot be written or is not trusted, in the user's own directory for caches. If neither can
 * be used, the program runs without a cache.
 *
 * A cache is code that runs with the user's rights. The file and its directory must both belong to the user or to root,
 * must not be writable by anybody else, and must not be symbolic links.
 *
 *   cache: CRC-32 of all that follows (4 bytes) | length of the index (4 bytes) | index | code of each file
 *   index: JSON, { name of a file: [CRC-32 of its source, length of its code] }
 *   The index and each code are padded to a multiple of 8 bytes: V8 copies code that is not aligned.
 */
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import vm from 'node:vm';
import { crc32 } from 'node:zlib';

// An `import` of node:fs would load its promises and streams too.
const fs = createRequire(import.meta.url)('node:fs');

/** How long a server runs before its cache is written, which then also has the code of its first requests. */
const SERVER_RUNS_MS = 2_000;
/** The most caches in one directory. The oldest belong to earlier versions and other flags. */
const MAX_CACHES = 100;

const HEADER_BYTES = 8;
const ALIGNMENT = 8;

/**
 * Runs the file `entry` in `directory`. It exports the promise `done`, which resolves when the command has ended or the
 * server has started.
 *
 * @param {string} directory
 * @param {string} entry
 * @param {string | undefined} command the first argument of the program
 */
export function loadProgram(directory, entry, command) {
  const [, name = 'odradek'] = /^-*([a-z][a-z-]{0,39})$/.exec(command ?? '') ?? [];
  const cache = new CodeCache(directory, name);
  const modules = new Map();
  const requirePackage = createRequire(join(directory, entry));
  const load = id => {
    if (!id.startsWith('./')) return requirePackage(id);
    const known = modules.get(id);
    if (known !== undefined) return known.exports;
    const module = { exports: {} };
    modules.set(id, module);
    const path = join(directory, id);
    cache.compile(id, path).runInThisContext()(module.exports, load, module, path, directory, importModule);
    return module.exports;
  };
  const saveAtExit = code => {
    if (code === 0) cache.save();
  };
  process.once('exit', saveAtExit);
  load(`./${entry}`).done.then(() => {
    const saveNow = () => {
      process.off('exit', saveAtExit);
      cache.save();
    };
    setTimeout(saveNow, SERVER_RUNS_MS).unref();
  });
}

/** Resolves packages from the same places as a file of the program does. */
const importModule = specifier => import(specifier);

class CodeCache {
  /**
   * The directories that may hold the cache. The user's own comes first: it has a cache if the other was not writable.
   */
  #directories;
  #name;
  /** The contents of the cache file, by the name of the source file. */
  #known = new Map();
  #scripts = new Map();
  #isComplete = true;

  constructor(directory, command) {
    this.#directories = [userDirectory(), directory].filter(each => each !== undefined);
    // Two versions of Node can have one version tag. V8 then accepts the cache of the other, and runs wrong code.
    const place = crc32(`${process.version} ${directory}`).toString(16);
    this.#name = `${command}-${cachedDataVersionTag().toString(16)}-${place}.cache`;
    for (const each of this.#directories) {
      const known = readCache(each, this.#name);
      if (known === undefined) continue;
      this.#known = known;
      // If the cache has to be rewritten, write it to the same directory.
      this.#directories = [each, ...this.#directories.filter(other => other !== each)];
      return;
    }
    this.#directories.reverse();
  }

  compile(id, path) {
    const source = fs.readFileSync(path);
    const checksum = crc32(source);
    const known = this.#known.get(id);
    const cachedData = known?.checksum === checksum ? known.code : undefined;
    // Keep the wrapper on the first line, so that stack traces have the line numbers of the file.
    const code = `(function (exports, require, module, __filename, __dirname, importModule) { 'use strict'; ${source}\n})`;
    const script = new vm.Script(code, { filename: path, cachedData });
    if (cachedData === undefined || script.cachedDataRejected) this.#isComplete = false;
    this.#scripts.set(id, { checksum, script });
    return script;
  }

  /** Writes the cache if a file was missing in it. Frees the memory that the cache takes. */
  save() {
    const codes = this.#known;
    const scripts = this.#scripts;
    this.#known = new Map();
    this.#scripts = new Map();
    if (this.#isComplete) return;
    this.#isComplete = true;
    for (const [id, { checksum, script }] of scripts) {
      codes.set(id, { checksum, code: script.createCachedData() });
    }
    const bytes = encodeCache(codes);
    this.#directories.some(directory => writeCache(directory, this.#name, bytes));
  }
}

function userDirectory() {
  try {
    return join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'odradek');
  } catch {
    // The user has no home.
    return undefined;
  }
}

/** Whether only the user and root can change a file or a directory. Windows has no such owners and modes. */
function isTrusted({ uid, mode }) {
  if (process.platform === 'win32') return true;
  return (mode & 0o022) === 0 && (uid === 0 || uid === process.geteuid());
}

function isTrustedDirectory(directory) {
  const stat = fs.lstatSync(directory, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && isTrusted(stat);
}

/** Checks the open file, so that it cannot be exchanged between the check and the read. */
function readTrustedFile(path) {
  // Without O_NONBLOCK, opening a named pipe would wait for a writer.
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
  const fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  try {
    const stat = fs.fstatSync(fd);
    return stat.isFile() && isTrusted(stat) ? fs.readFileSync(fd) : undefined;
  } finally {
    fs.closeSync(fd);
  }
}

function readCache(directory, name) {
  try {
    if (!isTrustedDirectory(directory)) return undefined;
    const bytes = readTrustedFile(join(directory, name));
    return bytes !== undefined && crc32(bytes.subarray(4)) === bytes.readUInt32LE(0)
      ? decodeCache(bytes)
      : undefined;
  } catch {
    // The cache does not exist or is not readable.
    return undefined;
  }
}

function decodeCache(bytes) {
  const indexEnd = HEADER_BYTES + bytes.readUInt32LE(4);
  const codes = new Map();
  let start = aligned(indexEnd);
  for (const [id, [checksum, length]] of JSON.parse(bytes.toString('utf8', HEADER_BYTES, indexEnd))) {
    codes.set(id, { checksum, code: bytes.subarray(start, start + length) });
    start = aligned(start + length);
  }
  return codes;
}

function encodeCache(codes) {
  const index = [...codes].map(([id, { checksum, code }]) => [id, [checksum, code.length]]);
  const indexBytes = Buffer.from(JSON.stringify(index));
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(indexBytes.length, 4);
  const parts = [header, indexBytes, ...[...codes.values()].map(({ code }) => code)];
  const bytes = Buffer.concat(
    parts.flatMap(part => [part, Buffer.alloc(aligned(part.length) - part.length)]),
  );
  bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0);
  return bytes;
}

function aligned(length) {
  return Math.ceil(length / ALIGNMENT) * ALIGNMENT;
}

/**
 * Returns whether the cache was written. It gets its name only when it is complete, because other processes may be
 * starting.
 */
function writeCache(directory, name, bytes) {
  const unfinished = join(directory, `${name}.${process.pid}`);
  try {
    if (directory === userDirectory()) fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
    if (!isTrustedDirectory(directory)) return false;
    fs.writeFileSync(unfinished, bytes, { flag: 'wx', mode: 0o644 });
    fs.renameSync(unfinished, join(directory, name));
    removeOldest(directory);
    return true;
  } catch {
    // The directory or its files cannot be written, or the disk is full.
    try {
      fs.unlinkSync(unfinished);
    } catch {}
    return false;
  }
}

function removeOldest(directory) {
  const caches = fs.readdirSync(directory).filter(name => name.includes('.cache'));
  if (caches.length <= MAX_CACHES) return;
  const byAge = caches
    .map(name => ({ path: join(directory, name), writtenMs: fs.statSync(join(directory, name)).mtimeMs }))
    .sort((a, b) => a.writtenMs - b.writtenMs);
  for (const { path } of byAge.slice(0, -MAX_CACHES)) fs.rmSync(path, { force: true });
}
