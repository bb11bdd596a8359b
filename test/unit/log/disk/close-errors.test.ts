import { mkdtempSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { LogManagerOptions } from '../../../../src/log/directories/log-manager.ts';
import { DirectoryLanes } from '../../../../src/log/disk/directory-lanes.ts';
import { FileHandleCache, LogFile } from '../../../../src/log/segment/file-handle-cache.ts';
import { NodeDisk } from '../../../../src/runtime/node/node-disk.ts';
import { ManualRuntime } from '../../../support/manual-runtime.ts';
import { MemoryFile } from '../../../support/memory-disk.ts';
import { batchOf, closeManager, LOG_CONFIG, openManager } from '../log-fixture.ts';

afterEach(() => vi.restoreAllMocks());

/** Makes the next close of a `.log` file below `directory` report a lost write, as NFS does. */
function failNextClose(directory: string, code = 'EIO'): void {
  const { closeSync } = MemoryFile.prototype;
  const spy = vi.spyOn(MemoryFile.prototype, 'closeSync').mockImplementation(function (this: MemoryFile) {
    closeSync.call(this);
    if (!this.path.startsWith(directory) || !this.path.endsWith('.log')) return;
    spy.mockRestore();
    throw Object.assign(new Error(`${code}: close`), { code });
  });
}

async function twoDirectories(options: Partial<LogManagerOptions>) {
  const runtime = new ManualRuntime();
  const manager = await openManager(runtime, LOG_CONFIG, { logDirs: ['/a', '/b'], ...options });
  const [bad, good] = ['/a', '/b'].map((logDir, partition) =>
    manager.getOrCreateLog({ topic: 't', partition }, undefined, undefined, logDir),
  );
  bad!.appendAsLeader(batchOf(), 0);
  await runtime.settle();
  return { runtime, manager, bad: bad!, good: good! };
}

describe('an error of close() takes the directory of that file offline, and no other', () => {
  test.each([
    ['evicted', 'EIO', { maxOpenFiles: 1 }],
    ['evicted', 'ENOSPC', { maxOpenFiles: 1 }],
    ['parked', 'EIO', { maxDescriptors: 1 }],
    ['parked', 'EDQUOT', { maxDescriptors: 1 }],
  ])('when the file is %s (%s)', async (_, code, options) => {
    const { runtime, manager, bad, good } = await twoDirectories(options);
    failNextClose('/a', code);
    good.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    expect(manager.onlineLogDirs).toEqual(['/b']);
    expect([good.logEndOffset, bad.isOffline, manager.hasFullLogDirs]).toEqual([1, true, false]);
  });

  test('before another append of the same turn is acknowledged there', async () => {
    const { runtime, bad, good } = await twoDirectories({ maxOpenFiles: 1 });
    failNextClose('/a');
    for (const log of [good, bad]) log.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    expect([good.logEndOffset, bad.logEndOffset]).toEqual([1, 1]);
  });

  test('when the broker stops: the next start recovers that directory', async () => {
    const { runtime, manager } = await twoDirectories({});
    failNextClose('/a');
    await closeManager({ runtime, manager });
    expect(manager.onlineLogDirs).toEqual(['/b']);
    const markers = runtime.disk.paths().filter(path => path.includes('cleanshutdown'));
    expect(markers).toEqual(['/b/.kafka_cleanshutdown']);
  });
});

test('a cache over a plain disk reports an error of close() to its owner', () => {
  const { disk } = new ManualRuntime();
  disk.makeDirectorySync('/a');
  const errors: Error[] = [];
  const handles = new FileHandleCache(disk, 1, error => errors.push(error));
  new LogFile(handles, '/a/0.log', false).open();
  failNextClose('/a');
  expect(() => new LogFile(handles, '/a/1.log', false).open()).toThrow('EIO');
  expect(errors).toHaveLength(1);
});

describe.each([
  ['evicted', 1, undefined],
  ['parked', 8, 1],
])('a file that another program replaces while it is %s', (_, maxOpenFiles, maxDescriptors) => {
  function closedFile() {
    const folder = mkdtempSync(join(tmpdir(), 'odradek-replaced-'));
    const disk = new NodeDisk();
    const lanes = new DirectoryLanes({ ...new ManualRuntime(), disk }, [folder], maxDescriptors);
    const handles = new FileHandleCache(lanes, maxOpenFiles);
    const [file, other] = ['0.log', '1.log'].map(name => new LogFile(handles, join(folder, name), false));
    onTestFinished(() => {
      for (const each of [file, other]) each!.close();
      lanes.close();
      rmSync(folder, { recursive: true });
    });
    const write = () => file!.open().writeSync([Buffer.from('x')], 0);
    write();
    other!.open();
    write();
    other!.open().sizeSync();
    const isOnExt4 = statfsSync(folder).type === 0xef53;
    // Some file systems do not identify their files.
    const isNoticed = isOnExt4 || file!.open().identity !== undefined;
    other!.open().sizeSync();
    return { path: file!.path, write, isNoticed };
  }

  test('is not written', () => {
    const { path, write, isNoticed } = closedFile();
    writeFileSync(`${path}.new`, 'y');
    renameSync(`${path}.new`, path);
    if (isNoticed) expect(write).toThrow(/ESTALE.*replaced/);
  });
});
