import { describe, expect, test } from 'vitest';
import { BACKLOG_BYTES_BESIDE_SYNCS, BULK_BYTES_MAX } from '../../../../../src/broker/log/disk/bulk-queue.ts';
import { DirectoryLanes } from '../../../../../src/broker/log/disk/directory-lanes.ts';
import type { FileInLane } from '../../../../../src/broker/log/disk/file-in-lane.ts';
import { PIECE_BYTES } from '../../../../../src/broker/log/disk/file-pacer.ts';
import type { DiskFile, Paging } from '../../../../../src/common/runtime/runtime.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const MIB = 2 ** 20;

interface Transfer {
  readonly path: string;
  readonly position: number;
  readonly length: number;
  end(error?: Error): void;
}

/** A directory whose volume does a transfer only when the test ends it. */
function volume() {
  const runtime = new ManualRuntime();
  const running: Transfer[] = [];
  const cached = new Set<string>();
  const transfer = ({ path }: DiskFile, position: number, length: number) =>
    new Promise<void>((resolve, reject) => {
      running.push({ path, position, length, end: error => (error ? reject(error) : resolve()) });
    });
  const paging: Paging = {
    stopReadAhead() {},
    cachedBytes({ path }, position, length) {
      let end = position - (position % PIECE_BYTES);
      while (cached.has(`${path} ${end}`)) end += PIECE_BYTES;
      return Math.max(0, Math.min(length, end - position));
    },
    load: (file, at, length) => transfer(file, at, length).then(() => void cached.add(`${file.path} ${at}`)),
    writeBack: transfer,
  };
  Object.assign(runtime.disk, { parallelOperations: 16, pagingAt: () => paging });
  runtime.disk.makeDirectorySync('/data');
  const lanes = new DirectoryLanes(runtime, ['/data']);
  const open = (name: string) => lanes.openSync(`/data/${name}.log`, 'write') as FileInLane;
  const oldFile = (name: string, bytes: number): FileInLane => {
    runtime.disk.replaceFileSync(`/data/${name}.log`, Buffer.alloc(bytes));
    return open(name);
  };
  /** Ends the transfers one by one, and returns them in the order of their start. */
  const drain = async (): Promise<Transfer[]> => {
    const done: Transfer[] = [];
    for (await runtime.settle(); running.length > 0; await runtime.settle()) {
      expect(running.reduce((sum, { length }) => sum + length, 0)).toBeLessThanOrEqual(BULK_BYTES_MAX);
      done.push(running.shift()!);
      done.at(-1)!.end();
    }
    return done;
  };
  return { runtime, running, lane: lanes.laneOf('/data'), open, oldFile, drain };
}

const rangesOf = (transfers: readonly Transfer[]) =>
  transfers.map(({ position, length }) => [position / MIB, length / MIB]);

test('beside syncs, a backlog keeps less in flight, in two transfers', async () => {
  const { runtime, running, lane, open, drain } = volume();
  lane.bulk.hasSyncs = () => true;
  const file = open('copy');
  file.writeSync([Buffer.alloc(MIB)], 0);
  void file.writeBack('backlog');
  await runtime.settle();
  expect(running.map(({ length }) => 2 * length)).toEqual(Array(2).fill(BACKLOG_BYTES_BESIDE_SYNCS));
  expect(rangesOf(await drain()).at(-1)).toEqual([0.75, 0.25]);
});

describe('write-back', () => {
  test('covers each written byte once, except for the end of the file', async () => {
    const { open, drain } = volume();
    const file = open('a');
    for (let at = 0; at < 5.5 * MIB; at += 100_000) file.writeSync([Buffer.alloc(100_000)], at);
    let end = 0;
    for (const { position, length } of await drain()) {
      expect(position).toBe(end);
      end += length;
    }
    expect(end).toBe(5.5 * MIB);
  });

  test('begins again at a truncation, and is left out after an fsync', async () => {
    const { runtime, open, drain } = volume();
    const file = open('a');
    file.writeSync([Buffer.alloc(8 * MIB)], 0);
    await runtime.settle();
    file.syncSync();
    expect(await drain()).toHaveLength(2);
    file.truncateSync(MIB);
    file.writeSync([Buffer.alloc(2 * MIB)], MIB);
    expect(rangesOf(await drain())).toEqual([
      [1, 1],
      [2, 1],
    ]);
  });

  test('of live records goes first, and leaves a copy each fourth turn', async () => {
    const { open, drain } = volume();
    const copies = ['c1', 'c2'].map(open);
    for (const copy of copies) copy.writeSync([Buffer.alloc(MIB)], 0);
    open('live').writeSync([Buffer.alloc(8 * MIB)], 0);
    const waits = copies.map(copy => copy.writeBack('backlog'));
    expect((await drain()).map(({ path }) => path[6]).join('')).toBe('lllclllcll');
    await Promise.all(waits);
  });

  test('that fails takes the directory offline, and no later fsync succeeds (S8)', async () => {
    const { runtime, running, lane, open } = volume();
    const failures: Error[] = [];
    lane.changes.onFailure = error => failures.push(error);
    const file = open('a');
    file.writeSync([Buffer.alloc(MIB)], 0);
    const waiting = file.writeBack('backlog');
    await runtime.settle();
    const error = Object.assign(new Error('EIO'), { code: 'EIO' });
    running[0]!.end(error);
    await waiting;
    expect(failures).toEqual([error]);
    expect(() => file.syncSync()).toThrow(error);
  });
});

describe('a read', () => {
  const read = (file: FileInLane, position: number, length: number) =>
    file.read(Buffer.alloc(length), 0, length, position);

  test('of old records loads them and the next ones once, and nothing behind the end of the file', async () => {
    const { oldFile, drain } = volume();
    const file = oldFile('a', 2.25 * MIB);
    const first = Promise.all([read(file, 0, MIB), read(file, 0, MIB)]);
    expect(rangesOf(await drain()).map(([start]) => start)).toEqual([0, 0.5, 1, 1.5]);
    expect(await first).toEqual([MIB, MIB]);
    const second = read(file, MIB, MIB);
    expect(rangesOf(await drain())).toEqual([[2, 0.5]]);
    expect(await second).toBe(MIB);
  });

  test('of cached or new records does not wait for those of old records', async () => {
    const { runtime, open, oldFile, drain } = volume();
    const [cachedFile, newFile] = [oldFile('cached', MIB), open('new')];
    await Promise.all([read(cachedFile, 0, MIB), drain()]);
    newFile.writeSync([Buffer.alloc(100_000)], 0);
    const done: string[] = [];
    for (const name of ['a', 'b', 'c']) void read(oldFile(name, 4 * MIB), 0, MIB).then(() => done.push(name));
    void read(cachedFile, 0, MIB).then(() => done.push('cached'));
    void read(newFile, 0, 100_000).then(() => done.push('new'));
    await runtime.settle();
    expect(done).toEqual(['cached', 'new']);
    await drain();
    expect(done.slice(2)).toEqual(['a', 'b', 'c']);
  });
});
