import { chmodSync, chownSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { NodeDisk } from '../../../../../../src/common/runtime/node/disk/node-disk.ts';

let directory: string;
const disk = new NodeDisk();
const isRoot = process.getuid!() === 0;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'odradek-disk-'));
});

afterEach(() => {
  rmSync(directory, { recursive: true });
});

describe('NodeDisk', () => {
  test('opens files in the modes for reading and writing', () => {
    const path = join(directory, 'a');
    const code = (mode: 'read' | 'existing' | 'create'): unknown => {
      try {
        disk.openSync(path, mode).closeSync();
        return 'opened';
      } catch (error) {
        return (error as { code: string }).code;
      }
    };
    expect([code('read'), code('existing')]).toEqual(['ENOENT', 'ENOENT']);
    expect([code('create'), code('create'), code('existing'), code('read')]).toEqual([
      'opened',
      'EEXIST',
      'opened',
      'opened',
    ]);
    disk.openSync(path, 'write').closeSync();
  });

  test('makes private files that only their owner may read', () => {
    const path = join(directory, 'secret');
    disk.openSync(path, 'create-private').closeSync();
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(() => disk.openSync(path, 'create-private')).toThrow(/EEXIST/);
  });

  test('gives other users only public files and directories, whatever the umask allows', async () => {
    const umask = process.umask(0);
    onTestFinished(() => void process.umask(umask));
    const at = (name: string): string => join(directory, `modes-${name}`);
    for (const mode of ['write', 'create', 'durable', 'create-public'] as const)
      await (await disk.open(at(mode), mode)).close();
    disk.replaceFileSync(at('replaced'), Buffer.alloc(1));
    disk.makeDirectorySync(at('parent/folder'));
    disk.makeDirectorySync(at('public'), 'public');
    await disk.makeDirectory(at('async'));
    const ofOthers = (name: string): number => statSync(at(name)).mode & 0o007;
    expect(['write', 'create', 'durable', 'replaced', 'parent/folder', 'async'].filter(ofOthers)).toEqual([]);
    expect(['create-public', 'public', 'parent'].map(ofOthers)).toEqual([4, 5, isRoot ? 1 : 0]);
  });

  test('closes a directory to other users, unless it is sticky', async () => {
    const path = mkdtempSync(join(directory, 'open-'));
    for (const [before, after] of [
      [0o755, 0o750],
      [0o2775, 0o2770],
      [0o1777, 0o1777],
    ] as const) {
      chmodSync(path, before);
      expect([await disk.closeToOthers(path), statSync(path).mode & 0o7777]).toEqual([true, after]);
    }
  });

  test('leaves a replaced file to the owner of its directory, and not the target of a link', () => {
    const path = mkdtempSync(join(directory, 'owned-'));
    if (isRoot) chownSync(path, 4321, 8765);
    const target = join(directory, 'target');
    disk.replaceFileSync(target, Buffer.alloc(1));
    symlinkSync(target, join(path, 'linked.tmp'));
    for (const name of ['plain', 'linked']) disk.replaceFileSync(join(path, name), Buffer.alloc(1));
    expect(statSync(join(path, 'plain'))).toMatchObject({ uid: statSync(path).uid, gid: statSync(path).gid });
    expect(statSync(target).uid).toBe(process.getuid!());
  });

  test('writes more chunks than one system call takes, empty ones among them, and reads them back', async () => {
    const file = disk.openSync(join(directory, 'a'), 'create');
    const chunks = Array.from({ length: 3000 }, (_, index) => Buffer.alloc(index % 7, index));
    const all = Buffer.concat(chunks);
    file.writeSync(chunks, 5);
    expect(file.sizeSync()).toBe(5 + all.length);
    const back = Buffer.alloc(all.length + 10);
    expect(file.readSync(back, 0, back.length, 5)).toBe(all.length);
    expect(back.subarray(0, all.length)).toEqual(all);

    await file.write(chunks, 20_000);
    back.fill(0);
    expect(await file.read(back, 3, all.length, 20_000)).toBe(all.length);
    expect(back.subarray(3, 3 + all.length)).toEqual(all);
    expect(await file.read(back, 0, 10, 1_000_000)).toBe(0);
    await file.write([], 0);
    file.writeSync([Buffer.alloc(0)], 0);
    file.truncateSync(7);
    expect(file.sizeSync()).toBe(7);
    file.syncSync();
    await file.sync();
    file.closeSync();
    await expect(file.write([Buffer.from('x')], 0)).rejects.toMatchObject({ code: 'EBADF' });
  });

  test('replaces a file and leaves no temporary one', () => {
    const path = join(directory, 'a');
    disk.replaceFileSync(path, Buffer.from('one'));
    disk.replaceFileSync(path, Buffer.from('two'));
    expect(disk.readFileSync(path).toString()).toBe('two');
    expect(disk.readDirectorySync(directory)).toEqual([{ name: 'a', isDirectory: false }]);
  });

  test('makes directories with their parents, and gives up where the system makes none', () => {
    disk.makeDirectorySync(join(directory, 'a/b/c'));
    disk.makeDirectorySync(join(directory, 'a/b/c'));
    expect(disk.statSync(join(directory, 'a/b/c'))).toMatchObject({ isDirectory: true });
    writeFileSync(join(directory, 'f'), '');
    expect(() => disk.makeDirectorySync(join(directory, 'f'))).toThrow('EEXIST');
    expect(() => disk.makeDirectorySync(join(directory, 'f/a'))).toThrow('ENOTDIR');
    if (process.platform === 'linux') expect(() => disk.makeDirectorySync('/proc/a/b')).toThrow("'/proc/a'");
  });

  test('says what is there, through links too', () => {
    disk.makeDirectorySync(join(directory, 'x/y'));
    writeFileSync(join(directory, 'x/f'), 'abc');
    symlinkSync(join(directory, 'x'), join(directory, 'link'));
    expect(disk.statSync(join(directory, 'x/f'))).toMatchObject({ isDirectory: false, size: 3 });
    expect(disk.statSync(join(directory, 'none'))).toBeUndefined();
    const names = disk.readDirectorySync(directory).sort((a, b) => (a.name < b.name ? -1 : 1));
    expect(names).toEqual([
      { name: 'link', isDirectory: true },
      { name: 'x', isDirectory: true },
    ]);
    const { totalBytes, usableBytes } = disk.spaceSync(directory);
    expect(totalBytes).toBeGreaterThan(usableBytes);
    expect(usableBytes).toBeGreaterThan(0);
  });

  test('removes files and trees, and minds nothing that is not there', async () => {
    disk.makeDirectorySync(join(directory, 'x/y'));
    disk.makeDirectorySync(join(directory, 'z/y'));
    writeFileSync(join(directory, 'f'), '');
    disk.renameSync(join(directory, 'f'), join(directory, 'g'));
    disk.removeFileSync(join(directory, 'f'));
    disk.removeFileSync(join(directory, 'g'));
    disk.removeTreeSync(join(directory, 'x'));
    disk.removeTreeSync(join(directory, 'x'));
    await disk.removeTree(join(directory, 'z'));
    disk.syncDirectorySync(directory);
    expect(disk.readDirectorySync(directory)).toEqual([]);
  });

  test('removes a link in a tree and not its target, and names that are not UTF-8', () => {
    const [tree, target] = [join(directory, 'tree'), join(directory, 'target')];
    disk.makeDirectorySync(tree);
    disk.makeDirectorySync(join(target, 'kept'));
    symlinkSync(target, join(tree, 'link'));
    writeFileSync(Buffer.from(`${tree}/\xff`, 'latin1'), '');
    disk.removeTreeSync(tree);
    expect(disk.readDirectorySync(directory).map(({ name }) => name)).toEqual(['target']);
    expect(statSync(join(target, 'kept')).isDirectory()).toBe(true);
  });
});
