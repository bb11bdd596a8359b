import { describe, expect, test } from 'vitest';
import { BACKLOG_BYTES_BESIDE_SYNCS, MIB, rangesOf, read, volume } from './paced-volume.ts';

const COPY = { kind: 'copy', name: 'writes' } as const;

test('beside syncs, a backlog keeps less in flight, in two transfers', async () => {
  const { runtime, running, lane, open, drain } = volume();
  lane.bulk.hasSyncs = () => true;
  const file = open('copy');
  file.writeSync([Buffer.alloc(MIB)], 0);
  void file.writeBack(COPY);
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

  test('of live records goes first, and leaves a copy two of five turns', async () => {
    const { open, drain } = volume();
    const copies = ['c1', 'c2'].map(open);
    for (const copy of copies) copy.writeSync([Buffer.alloc(MIB)], 0);
    open('live').writeSync([Buffer.alloc(8 * MIB)], 0);
    const waits = copies.map(copy => copy.writeBack(COPY));
    expect((await drain()).map(({ path }) => path[6]).join('')).toBe('lllclcllll');
    await Promise.all(waits);
  });

  test('that fails takes the directory offline, and no later fsync succeeds (S8)', async () => {
    const { runtime, running, lane, open } = volume();
    const failures: Error[] = [];
    lane.changes.onFailure = error => failures.push(error);
    const file = open('a');
    file.writeSync([Buffer.alloc(MIB)], 0);
    const waiting = file.writeBack(COPY);
    await runtime.settle();
    const error = Object.assign(new Error('EIO'), { code: 'EIO' });
    running[0]!.end(error);
    await waiting;
    expect(failures).toEqual([error]);
    expect(() => file.syncSync()).toThrow(error);
  });
});

describe('a read', () => {
  test('of old records loads them and the next ones once, and nothing behind the end of the file', async () => {
    const { oldFile, drain } = volume();
    const file = oldFile('a', 2.25 * MIB);
    const first = Promise.all([read(file, 0, MIB), read(file, 0, MIB)]);
    expect(rangesOf(await drain()).map(([start]) => start)).toEqual([0, 0.5, 1, 1.5]);
    expect(await first).toEqual([MIB, MIB]);
    const second = read(file, MIB, MIB);
    expect(rangesOf(await drain())).toEqual([[2, 1]]);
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

test('each fetch of a cached range has its own check, since its pages may have been read anew', async () => {
  const { oldFile, paging, drain } = volume();
  const file = oldFile('a', 2 * MIB);
  paging.cache(file.path, 0, 2 * MIB);
  const stops = ['end', 'checksum'];
  const checkBatches = async () => ({ stop: stops.shift(), from: 0, to: MIB, nextOffset: 100 });
  Object.defineProperty(file.descriptorNow, 'checkBatches', { value: checkBatches });
  const range = { position: 0, length: MIB, maxBytes: MIB, expected: 0, startOffset: 0, maxOffset: 100 };
  for (const stop of [...stops]) {
    const checking = file.checkBatches({ ...range, minOneBatch: true, epochs: [] }, undefined);
    await drain();
    expect(await checking).toMatchObject({ stop });
  }
});
