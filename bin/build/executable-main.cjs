/*
 * The first code of the executable that release.mjs makes: Node with the package as assets. Addons and worker threads
 * need real files, so the package is unpacked into the user's cache, and runs from there like any installation. Each
 * start restores the files that are missing or cut short, by a crash or by a program that cleans caches.
 *
 *   asset "index": JSON, { folder: the name in the cache, files: [[path, bytes], ...] }
 *   asset "files": gzip of the contents of all files, in that order
 */
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { homedir } = require('node:os');
const { dirname, join, resolve } = require('node:path');
const sea = require('node:sea');

/** The files are code that runs with the user's rights, so nobody else may be able to change them. */
function makePrivateDirectory(path) {
  fs.mkdirSync(path, { recursive: true, mode: 0o700 });
  const stat = fs.lstatSync(path);
  if (!stat.isDirectory() || (stat.mode & 0o022) !== 0 || ![0, process.geteuid()].includes(stat.uid)) {
    throw new Error(`${path} is a link, belongs to another user, or can be written by others`);
  }
}

function unpack() {
  const { folder, files } = JSON.parse(sea.getAsset('index', 'utf8'));
  const cache = resolve(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'odradek');
  const root = join(cache, folder);
  makePrivateDirectory(cache);
  makePrivateDirectory(root);
  let contents;
  let end = 0;
  for (const [name, bytes] of files) {
    end += bytes;
    const path = `${root}/${name}`;
    if (fs.statSync(path, { throwIfNoEntry: false })?.size === bytes) continue;
    contents ??= require('node:zlib').gunzipSync(sea.getRawAsset('files'));
    fs.mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    // A file gets its name only when it is complete, because other processes may be starting.
    const unfinished = `${path}.${crypto.randomUUID()}`;
    try {
      fs.writeFileSync(unfinished, contents.subarray(end - bytes, end), { mode: 0o644 });
      fs.renameSync(unfinished, path);
    } catch (error) {
      fs.rmSync(unfinished, { force: true });
      throw error;
    }
  }
  return root;
}

let entry;
try {
  entry = join(unpack(), 'dist/programs/tools/odradek.js');
} catch (error) {
  process.stderr.write(`odradek: cannot unpack its files: ${error.message}
Set XDG_CACHE_HOME to a directory that only this user can write, with 50 MB of free space.\n`);
  process.exit(1);
}
// The command starts nodes and the console by this path.
process.argv[1] = process.execPath;
createRequire(entry)(entry);
