import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  DescriptorCache,
  type DescriptorLimits,
} from '../../../../../src/broker/log/disk/descriptor-cache.ts';
import { DirectoryLane } from '../../../../../src/broker/log/disk/directory-lane.ts';
import { DirectoryLanes } from '../../../../../src/broker/log/disk/directory-lanes.ts';
import { DEFERRING, FAST } from '../../../../../src/broker/log/disk/disk-state.ts';
import { FileInLane } from '../../../../../src/broker/log/disk/file-in-lane.ts';
import { LogFile } from '../../../../../src/broker/log/segment/log-file.ts';
import { NodeDisk } from '../../../../../src/common/runtime/node/disk/node-disk.ts';
import type { DiskFile, OpenMode } from '../../../../../src/common/runtime/runtime.ts';
import { SimRandom } from '../../../../support/runtime/sim-random.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, bytesOf, closeManager, LOG_CONFIG, openManager } from '../log-fixture.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const RUNTIME = new ManualRuntime();

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-cache-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function newLane(): DirectoryLane {
  const { clock, timers } = RUNTIME;
  return new DirectoryLane(clock, timers, 2);
}

function openNow(cache: DescriptorCache, path: string, mode: OpenMode): FileInLane {
  return new FileInLane(cache, newLane(), path, mode);
}

/** Opens a file off the event loop, as on a slow disk. */
async function openAside(cache: DescriptorCache, path: string, mode: OpenMode): Promise<FileInLane> {
  const lane = newLane();
  lane.stateAt = () => DEFERRING;
  const file = new FileInLane(cache, lane, path, mode);
  lane.stateAt = () => FAST;
  await lane.changes.done(path);
  return file;
}

function textOf(file: DiskFile): string {
  const bytes = Buffer.alloc(file.sizeSync());
  file.readSync(bytes, 0, bytes.length, 0);
  return bytes.toString();
}

test('an open file stays the same file through parking, renames and removals that overlap', async () => {
  const random = new SimRandom(SEED);
  const folder = newFolder();
  const cache = new DescriptorCache(new NodeDisk(), { maxDescriptors: 3 });
  const texts = new Map<FileInLane, string>();
  const directory = () => join(folder, random.pick(['a', 'ab', 'b']));
  const name = () => join(directory(), random.pick(['x', 'xy', 'y', 'z']));
  const adopt = (file: FileInLane, text: string) => {
    file.writeSync([Buffer.from(text)], 0);
    texts.set(file, text);
  };
  const actions: ((step: number) => unknown)[] = [
    () => mkdirSync(directory()),
    step => adopt(openNow(cache, name(), 'create'), `file ${step}`),
    async step => adopt(await openAside(cache, name(), 'create'), `file ${step}`),
    () => cache.renameSync(name(), name()),
    () => cache.rename(name(), name()),
    () => cache.renameSync(directory(), directory()),
    () => cache.rename(directory(), directory()),
    () => cache.removeFileSync(name()),
    () => cache.removeTree(random.below(8) === 0 ? directory() : name()),
  ];
  let running: Promise<unknown>[] = [];
  let parkedMax = 0;
  for (let step = 0; step < 3000; step++) {
    // Many actions fail, because a name is missing or taken.
    running.push((async () => random.pick(actions)(step))().catch(() => {}));
    if (random.below(3) === 0) {
      await Promise.all(running);
      running = [];
    }
    parkedMax = Math.max(parkedMax, [...texts.keys()].filter(file => file.slot < 0).length);
    for (const [file, text] of texts) {
      if (random.below(3) === 0) expect(textOf(file), `seed ${SEED}, step ${step}`).toBe(text);
      if (random.below(60) === 0 && texts.delete(file)) file.closeSync();
    }
  }
  await Promise.all(running);
  for (const file of texts.keys()) await file.close();
  expect(parkedMax).toBeGreaterThan(0);
  expect(cache.files.atOrBelow(folder)).toEqual([]);
});

describe('a file keeps its descriptor if its path is in doubt', () => {
  function cacheOfOne() {
    const folder = newFolder();
    const at = (name: string) => join(folder, name);
    const disk = new NodeDisk();
    const cache = new DescriptorCache(disk, { maxDescriptors: 1 });
    mkdirSync(at('old'));
    for (const name of ['a', 'other']) writeFileSync(at(name), name);
    const expectText = (file: DiskFile, text: string) => {
      openNow(cache, at('other'), 'read').closeSync();
      expect(textOf(file)).toBe(text);
      file.closeSync();
    };
    return { at, disk, cache, expectText };
  }

  test('when it is renamed again before the end of a rename is known', async () => {
    const { at, disk, cache, expectText } = cacheOfOne();
    const file = openNow(cache, at('a'), 'read');
    vi.spyOn(disk, 'rename').mockImplementation(async (from, to) => renameSync(from, to));
    const renamed = cache.rename(at('a'), at('b'));
    cache.renameSync(at('b'), at('c'));
    await renamed;
    expectText(file, 'a');
  });

  test('when it moves into a directory that is being renamed', async () => {
    const { at, disk, cache, expectText } = cacheOfOne();
    const file = openNow(cache, at('a'), 'read');
    vi.spyOn(disk, 'rename').mockImplementation((from, to) =>
      Promise.resolve().then(() => renameSync(from, to)),
    );
    const renamed = cache.rename(at('old'), at('new'));
    cache.renameSync(at('a'), at('old/a'));
    await renamed;
    expectText(file, 'a');
  });

  test('when its path is renamed while it is being opened', async () => {
    const { at, disk, cache, expectText } = cacheOfOne();
    vi.spyOn(disk, 'open').mockImplementation(async (path, mode) => {
      cache.renameSync(at('a'), at('b'));
      writeFileSync(at('a'), 'the next a');
      return disk.openSync(path, mode);
    });
    expectText(await openAside(cache, at('a'), 'read'), 'the next a');
  });
});

test('a parked file that has vanished is an error, and is not created again', () => {
  const folder = newFolder();
  const cache = new DescriptorCache(new NodeDisk(), { maxDescriptors: 1 });
  const [first, second] = ['first', 'second'].map(name => openNow(cache, join(folder, name), 'write'));
  rmSync(first!.path);
  expect(() => first!.writeSync([Buffer.from('x')], 0)).toThrow('ENOENT');
  for (const file of [first, second]) file!.closeSync();
});

describe('the files of logs', () => {
  function filesWithin(limits: DescriptorLimits) {
    const runtime = new ManualRuntime();
    const { disk } = runtime;
    disk.makeDirectorySync('/i');
    const lanes = new DirectoryLanes(runtime, ['/i'], limits);
    const files = Array.from({ length: 12 }, (_, i) => new LogFile(lanes, `/i/${i}`, false));
    return { runtime, disk, files };
  }

  test('are closed if they were not used lately, and never while they are pinned', () => {
    const { disk, files } = filesWithin({ maxOpenFiles: 4 });
    const handle = files[0]!.pin();
    for (const file of files) file.open();
    expect(disk.maxOpenHandles).toBe(4);
    handle.writeSync([Buffer.from('x')], 0);
    files[0]!.close();
    expect(handle.sizeSync()).toBe(1);
    files[0]!.unpin();
    expect(() => handle.sizeSync()).toThrow(/EBADF/);
    for (const file of files) file.close();
    expect(disk.openHandles).toBe(0);
  });

  test('keep their descriptors during an operation, and are closed after it if they were parked before it', async () => {
    const { runtime, disk, files } = filesWithin({ maxDescriptors: 2 });
    const handles = files.map(file => file.pin());
    disk.hangs = () => true;
    const written = handles[0]!.write([Buffer.from('x')], 0);
    await runtime.settle();
    for (const handle of handles.slice(1)) handle.sizeSync();
    expect([(handles[0] as FileInLane).slot >= 0, disk.maxOpenHandles]).toEqual([true, 2]);
    disk.release();
    await written;
    for (const file of files) file.unpin();
    expect(files.filter(file => file.isOpen).length).toBe(disk.openHandles);
  });
});

describe('logs with fewer descriptors than partitions', () => {
  const PARTITIONS = 60;

  test.each(['synchronous', 'pooled'] as const)(
    'are written (%s), synced, rolled and read all at once',
    async writeMode => {
      const runtime = new ManualRuntime();
      const options = { maxOpenFiles: 4, maxDescriptors: 12, tailCacheBytes: 0, writeMode };
      const manager = await openManager(runtime, { ...LOG_CONFIG, flushMessages: 1 }, options);
      const logs = Array.from({ length: PARTITIONS }, (_, partition) =>
        manager.getOrCreateLog({ topic: 'wide', partition }),
      );
      const batches = logs.map((_, partition) => batchOf({ text: `of ${partition}` }));
      for (const [partition, log] of logs.entries()) log.appendAsLeader(batches[partition]!, 0);
      while (logs.some(log => log.logEndOffset === 0)) await runtime.settle();
      for (const log of logs) log.roll();
      const read = await Promise.all(logs.map(log => bytesOf(log.read(0, 1000, 'logEnd', true))));
      expect(read.map(String)).toEqual(
        logs.map((_, partition) => expect.stringContaining(`of ${partition}`)),
      );
      await closeManager({ runtime, manager });
      // The checkpoints of the log directory are not files of a log.
      expect(runtime.disk.maxOpenHandles).toBeLessThanOrEqual(options.maxDescriptors + 2);
    },
  );
});
